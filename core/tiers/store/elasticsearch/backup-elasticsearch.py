#!/usr/bin/python3 -B
"""backup-elasticsearch.py FUNCTION: what backup-store.sh asks. As root.

A dump has for each index a line with its name, settings, mappings and aliases, then its documents as _bulk takes them, then an empty line.
A data stream's index also names its `stream`. The last entry has no documents, only the `definitions` of templates, pipelines and policies.
Not by its own snapshots, which need a file system or a bucket that all nodes share.
"""

import base64
import hashlib
import json
import re
import sys
import urllib.error
import urllib.request
from fnmatch import fnmatchcase
from urllib.parse import quote

from store import BESIDE, FACTS, IN_SCRATCH, LAST_LINE, NODE, NOT_WHOLE, Sum, main, name_copy, peer_password, wait_for

KEEP_ALIVE = "15m"
PREFIX = f"restored-{BESIDE}-" if BESIDE else ""
# Beginnings of settings that are of that very index, or of the nodes that it was on.
NOT_COPIED = ("uuid", "history.uuid", "version.", "creation_date", "provided_name", "resize.", "shrink.", "verified_", "routing.allocation.", "blocks.read_only_allow_delete")
# Until documents are loaded and compared, whatever the index or a template says.
MEANWHILE = {"index.default_pipeline": "_none", "index.final_pipeline": "_none"}
EXCLUDE_VECTORS = "index.mapping.exclude_source_vectors"
FIRST_INDEX_VERSION_OF_9 = 9_000_000


class Number(str):
    """As it was written: as a keyword 1.10 is not 1.1, and a float would lose digits."""


def parse(text):
    return json.loads(text, parse_float=Number)


def written(value):
    if isinstance(value, dict):
        return "{" + ",".join(f"{json.dumps(key)}:{written(each)}" for key, each in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(written, value)) + "]"
    return value if isinstance(value, Number) else json.dumps(value)


def ask(method, path, body=None, seconds=600):
    password = peer_password()
    login = f"peer-{hashlib.sha256(password.encode()).hexdigest()[:8]}:{password}"
    headers = {"Authorization": f"Basic {base64.b64encode(login.encode()).decode()}", "Content-Type": "application/json"}
    url = f"http://{'127.0.0.1' if IN_SCRATCH else NODE}:{FACTS['PORT']}/{path}"
    request = urllib.request.Request(url, written(body).encode() if isinstance(body, dict) else body, headers, method=method)
    try:
        said = parse(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=seconds).read())
    except urllib.error.HTTPError as error:
        sys.exit(f"{method} {path}: {error.read(300).decode(errors='replace')}")
    if said.get("timed_out") or said.get("_shards", {}).get("failed"):
        sys.exit(f"{method} {path}: some shards failed or timed out. Find the cause with: ha-cluster verify")
    return said


def cluster_state(path):
    """Elasticsearch 9 answers from the node's own copy, which is outdated if the node has no master."""
    ask("GET", "_cluster/health?master_timeout=1s", seconds=5)
    return ask("GET", f"_cluster/{path}?flat_settings=true&master_timeout=1s", seconds=5)


def scratch_answers():
    ask("GET", "_cluster/health?wait_for_status=yellow", seconds=5)


def writer():
    """Any node takes writes. One has to lead a restore, whoever becomes the master meanwhile."""
    print(min(each["name"] for each in cluster_state("state/nodes")["nodes"].values()))


def state(wanted=None):
    key = "cluster.metadata.ha_cluster"
    if wanted is None:
        print(cluster_state("settings")["persistent"].get(key, "open"))
    else:
        ask("PUT", "_cluster/settings", {"persistent": {key: wanted}})


def data(_=None):
    print(cluster_state("state/version")["cluster_uuid"])


def is_copy(index):
    """With an alias it has been put into service."""
    return "hidden" in index["attributes"] and not index.get("aliases") and re.match("restored-[0-9a-f]{8}-", index["name"])


def copies():
    return list(ask("GET", f"{PREFIX}*/_alias?expand_wildcards=all"))


def beside():
    name_copy(f"hidden indices {PREFIX}*", copies())


def as_copy(index):
    """No search of the application's is to find a document twice, and nothing is to delete the copy, or to keep it from that."""
    settings = {key: value for key, value in index["settings"].items() if not key.startswith(("index.blocks.", "index.lifecycle."))}
    return {**index, "name": PREFIX + index["name"], "aliases": {}, "settings": {**settings, "index.hidden": True}}


def own_indices():
    there = ask("GET", "_resolve/index/*?expand_wildcards=all")["indices"]
    own = [each for each in there if not each.get("data_stream", each["name"]).startswith((".", "ilm-history-"))]
    return [each for each in own if each["name"] != "ha_cluster_drill" and not is_copy(each)]


def has_source(mappings):
    source = mappings.get("_source", {})
    return source.keys() <= {"enabled"} and source.get("enabled", True)


def indices():
    """The application's that can be made anew of their documents, and the names of its others."""
    own = own_indices()
    described = ask("GET", "*,-.*?expand_wildcards=open,hidden&flat_settings=true")

    def is_whole(each):
        if "data_stream" in each or "closed" in each["attributes"] or each["name"] not in described:
            return False
        settings = described[each["name"]]["settings"]
        modes = {str(settings.get(f"index.{key}", "stored")).lower() for key in ("mode", "mapping.source.mode")}
        return has_source(described[each["name"]]["mappings"]) and modes <= {"stored", "standard", "lookup", "vectordb_document"}

    whole = {each["name"]: described[each["name"]] for each in own if is_whole(each)}
    return whole, {each.get("data_stream", each["name"]) for each in own if each["name"] not in whole}


def stream_indices():
    """The data streams' indices whose documents can be read, each with its stream's name."""
    candidates = {each["name"]: each["data_stream"] for each in own_indices() if "data_stream" in each and "closed" not in each["attributes"]}
    return {name: stream for name, stream in candidates.items() if has_source(ask("GET", f"{quote(name)}/_mapping")[name]["mappings"])}


def omits():
    print("\n".join(sorted({each["name"] for each in own_indices()} - indices()[0].keys() - stream_indices().keys())))


def definitions():
    """The bodies to PUT for what the application has defined, each after what it can refer to."""
    metadata = ask("GET", "_cluster/state/metadata?filter_path=metadata.index_lifecycle,metadata.ingest").get("metadata", {})
    found = {
        "_ilm/policy": {name: {"policy": each["policy"]} for name, each in metadata.get("index_lifecycle", {}).get("policies", {}).items()},
        "_ingest/pipeline": {each["id"]: each["config"] for each in metadata.get("ingest", {}).get("pipeline", [])},
        "_template": ask("GET", "_template"),
        **{f"_{kind}": {each["name"]: each[kind] for each in ask("GET", f"_{kind}")[f"{kind}s"]} for kind in ("component_template", "index_template")},
    }
    return {
        f"{kind}/{quote(name, safe='')}": {key: value for key, value in body.items() if not key.startswith(("created_date", "modified_date"))}
        for kind, bodies in found.items()
        for name, body in bodies.items()
        if not name.startswith(".") and not body.get("policy", body).get("_meta", {}).get("managed")
    }


def define(bodies):
    """One that conflicts with a newer one must not cost the documents."""
    for path, body in bodies.items():
        try:
            ask("PUT", path, body)
        except SystemExit as error:
            print(f"WARNING: a definition was not restored: {error}")


def documents(name):
    """Of one moment, after all that was acknowledged."""
    ask("POST", f"{quote(name)}/_refresh")
    point = ask("POST", f"{quote(name)}/_pit?keep_alive={KEEP_ALIVE}")["id"]
    search = {"pit": {"id": point, "keep_alive": KEEP_ALIVE}, "sort": "_shard_doc", "version": True, "track_total_hits": False, "size": 1}
    search["_source"] = {"exclude_vectors": False}
    settings = ask("GET", f"{quote(name)}/_settings?flat_settings=true")[name]["settings"]
    most = min(int(settings.get("index.max_result_window", 1000)), 1000)
    while hits := ask("POST", "_search?allow_partial_search_results=false", search)["hits"]["hits"]:
        page = []
        for hit in hits:
            routing = {"routing": hit["_routing"]} if "_routing" in hit else {}
            action = {"index": {"_id": hit["_id"], "version": hit["_version"], "version_type": "external", **routing}}
            page.append(f"{written(action)}\n{written(hit['_source'])}\n".encode())
        yield from page
        # A page is in the node's heap as a whole.
        search.update(search_after=hits[-1]["sort"], size=min(most, len(page) * 4, 16_000_000 // max(map(len, page)) + 1))
    ask("DELETE", "_pit", {"id": point})


def dump(_):
    for name, at_first in sorted(indices()[0].items()):
        its = documents(name)
        # Mappings after the moment: they then have the fields of all its documents. Aliases move, so those of all indices are of one.
        first = next(its, b"")
        described = ask("GET", f"{quote(name)}?flat_settings=true")[name]
        sys.stdout.buffer.write(f"{written({'name': name, **described, 'aliases': at_first['aliases']})}\n".encode() + first)
        sys.stdout.buffer.writelines(its)
        sys.stdout.buffer.write(b"\n")
    # An index without mappings holds any stream's documents, whatever its mode.
    holder = {"settings": {"index.hidden": True, "index.version.created": "0"}, "mappings": {"enabled": False}, "aliases": {}}
    for name, stream in sorted(stream_indices().items()):
        # A stream that is created again reuses its indices' names.
        created = ask("GET", f"{quote(name)}/_settings")[name]["settings"]["index"]["creation_date"]
        sys.stdout.buffer.write(f"{written({'name': name.lstrip('.') + '-' + created, 'stream': stream, **holder})}\n".encode())
        sys.stdout.buffer.writelines(documents(name))
        sys.stdout.buffer.write(b"\n")
    sys.stdout.buffer.write(f"{written({'definitions': definitions()})}\n\n".encode())


def next_line():
    line = sys.stdin.buffer.readline()
    return line if line.endswith(b"\n") else sys.exit(NOT_WHOLE)


def dumped(on_definitions=len):
    """A restore leaves a live data stream as it is, and a copy changes no definitions."""
    live = set() if BESIDE else {each.get("data_stream") for each in own_indices()}
    for index in map(parse, iter(next_line, LAST_LINE)):
        its = (action + next_line() for action in iter(next_line, b"\n"))
        if "definitions" in index:
            on_definitions({} if BESIDE else index["definitions"])
        elif index.get("stream", "") not in live:
            yield as_copy(index) if BESIDE else index, its
        for _ in its:
            pass


def read():
    staying = indices()[1]
    templates = [each["index_template"] for each in ask("GET", "_index_template")["index_templates"]]
    for index, _ in dumped():
        applying = [each for each in templates if any(fnmatchcase(index["name"], pattern) for pattern in each["index_patterns"])]
        if "data_stream" in max(applying, key=lambda each: each.get("priority", 0), default={}):
            sys.exit(f"cannot restore the index {index['name']}, because it matches a data stream template. Delete that template")
        for name in staying & {index["name"], *index["aliases"]}:
            sys.exit(f"the restore would replace {name}, which cannot be backed up first. Open it if it is a closed index, or delete it")


def dismiss():
    """What was begun goes on without its client."""
    ask("POST", "_tasks/_cancel?nodes=_local&actions=*reindex,*byquery")
    wait_for(lambda: not ask("GET", "_tasks?nodes=_local&actions=indices:data/write/*")["nodes"], "Elasticsearch is still running write tasks after 60 s. Run the restore again when they have finished")


def drop(_):
    """Not what no backup could bring back."""
    for name in copies() if BESIDE else indices()[0]:
        ask("PUT", f"{quote(name)}/_settings", {"index.blocks.read_only": None})
        ask("DELETE", quote(name))


def create(name, described):
    """Of templates that match, the highest alone counts: no other is to give a copy aliases, by which it would get applications' writes."""
    template = "_index_template/ha-cluster-copy"
    if BESIDE:
        ask("PUT", template, {"index_patterns": name, "priority": 2**62})
    ask("PUT", f"{quote(name)}?wait_for_active_shards=1", described)
    if BESIDE:
        ask("DELETE", template)


def need_room():
    """On every node, which at half of that takes no more writes."""
    for node in ask("GET", "_nodes/stats/fs")["nodes"].values():
        disk = node["fs"]["total"]
        if disk["available_in_bytes"] < min(disk["total_in_bytes"] / 10, 200 << 30):
            sys.exit(f"{node['name']} has no room for a copy on its disk. Enlarge it, in a cloud with a larger stores.elasticsearch.flavor")


def excludes_vectors(settings):
    """Whether the index keeps vectors out of its stored _source, which is the default for one that Elasticsearch 9 created."""
    return settings.get(EXCLUDE_VECTORS, str(int(settings["index.version.created"]) >= FIRST_INDEX_VERSION_OF_9)).lower() == "true"


def vector_fields(mapping, path=""):
    if mapping.get("type") in ("dense_vector", "sparse_vector", "rank_vectors"):
        yield path
    for name, field in mapping.get("properties", {}).items():
        yield from vector_fields(field, f"{path}{name}.")


def leaves(value, path=""):
    if isinstance(value, (dict, list)):
        for key, each in value.items() if isinstance(value, dict) else enumerate(value):
            for position, field, leaf in leaves(each, f"{path}{key}." if isinstance(value, dict) else path):
                yield f"{key}.{position}", field, leaf
    elif value is not None:
        yield "", path, value


def create_sum(index):
    """Elasticsearch rewrites a _source from which it excludes vectors: keys move, 1.10 becomes 1.1, and a vector is rounded
    anew each time it is indexed. No checksum tolerates rounding, so only the sign of each dimension counts."""
    vectors = tuple(vector_fields(index["mappings"]))

    def normalize(document):
        action, source = document.splitlines()
        values = (f"{position}{leaf > 0 if field.startswith(vectors) and not isinstance(leaf, str) else leaf!r}" for position, field, leaf in leaves(json.loads(source)))
        return action + json.dumps(sorted(values)).encode()

    return Sum(normalize) if vectors and excludes_vectors(index["settings"]) else Sum()


def load():
    is_version_8 = any(node["version"].startswith("8.") for node in ask("GET", "_nodes?filter_path=nodes.*.version")["nodes"].values())
    for index, its in dumped(define):
        name, wanted = index["name"], create_sum(index)
        settings = {key: value for key, value in index["settings"].items() if not key.removeprefix("index.").startswith(NOT_COPIED)}
        # An index from 8.19 keeps its exact vectors in _source, as it does in a rolling upgrade.
        if not is_version_8 and not excludes_vectors(index["settings"]):
            settings[EXCLUDE_VECTORS] = "false"
        later = {key: settings.pop(key, None) for key in [*MEANWHILE, *(key for key in settings if key.startswith(("index.blocks.", "index.lifecycle.name")))]}
        create(name, {"settings": {**settings, **MEANWHILE}, "mappings": index["mappings"], "aliases": index["aliases"]})
        for batch in wanted.batches(its):
            if BESIDE:
                need_room()
            if refused := ask("POST", f"{quote(name)}/_bulk?wait_for_active_shards=1&filter_path=items.*.error", b"".join(batch)):
                sys.exit(f"{name}: {refused['items'][0]['index']['error']['reason']}")
        wanted.compare(name, documents(name))
        ask("PUT", f"{quote(name)}/_settings", later)
        if "stream" in index:
            print(f"{name} has documents of the data stream {index['stream']}. Copy them there with _reindex and op_type create")


main(globals(), ValueError)
