"""Reads and writes Patroni's keys in etcd, with the addresses and certificates in Patroni's configuration file."""

import json
import ssl
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlencode, urlsplit

import yaml
from patroni_rules import Cluster

CONFIG_FILE = "/etc/patroni/config.yml"
CONFIG = yaml.safe_load(Path(CONFIG_FILE).read_text())
NAME: str = CONFIG["name"]
ADDRESS: str = CONFIG["postgresql"]["connect_address"].partition(":")[0]
# Protocol tokens: the prefixes of the keys in which each server reports to the others.
READY, SILENT = "ha-cluster-ready-", "ha-cluster-silent-"
TIMEOUT_SECONDS = 1


class Key(NamedTuple):
    value: str
    revision: int


class Etcd:
    """A client for one thread. It starts with this server's member, and moves on to the next when one fails."""

    def __init__(self) -> None:
        etcd = CONFIG["etcd"]
        hosts = sorted(etcd["hosts"].split(","), key=lambda host: not host.startswith(f"{ADDRESS}:"))
        self.members: list[HTTPConnection]
        if etcd["protocol"] == "https":
            context = ssl.create_default_context(cafile=etcd["cacert"])
            context.load_cert_chain(etcd["cert"], etcd["key"])
            self.members = [HTTPSConnection(host, timeout=TIMEOUT_SECONDS, context=context) for host in hosts]
        else:
            self.members = [HTTPConnection(host, timeout=TIMEOUT_SECONDS) for host in hosts]

    def request(self, method: str, key: str, **parameters: str | int) -> Any:
        """Returns etcd's node, or None if the key is missing or a condition fails. Raises OSError on other failures."""
        member = self.members[0]
        try:
            member.request(method, f"/v2/keys/service/{CONFIG['scope']}/{key}?{urlencode(parameters)}")
            response = member.getresponse()
            body = response.read()
            if response.status not in (200, 201, 404, 412):
                raise HTTPException(body)
            return json.loads(body).get("node")
        except (OSError, HTTPException, ValueError) as error:
            member.close()
            self.members.append(self.members.pop(0))
            raise OSError(f"etcd on {member.host}: {error}") from error

    def read_keys(self) -> dict[str, Key]:
        """Reads all keys at once, through a quorum."""
        folder = self.request("GET", "", recursive="true", quorum="true") or {}
        nodes = [leaf for node in folder.get("nodes", []) for leaf in node.get("nodes", [node]) if "value" in leaf]
        return {node["key"].split("/", 3)[3]: Key(node["value"], node["modifiedIndex"]) for node in nodes}


def parse_json(keys: dict[str, Key], name: str) -> Any:
    return json.loads(keys[name].value or "{}") if name in keys else {}


def parse_cluster(keys: dict[str, Key]) -> Cluster:
    config, sync, leader = parse_json(keys, "config"), parse_json(keys, "sync"), keys.get("leader")
    return Cluster(
        is_paused=bool(config.get("pause")),
        is_strict_quorum=config.get("synchronous_mode") == "quorum" and config.get("synchronous_mode_strict") is True,
        leader=leader.value if leader else None,
        renewal=leader.revision if leader else 0,
        last_primary=sync.get("leader"),
        voters=frozenset(filter(None, (sync.get("sync_standby") or "").split(","))),
        quorum=sync.get("quorum") or 0,
        ready=frozenset(name.removeprefix(READY) for name in keys if name.startswith(READY)),
        silent_since={name.removeprefix(SILENT): int(keys[name].value) for name in keys if name.startswith(SILENT)},
    )


def parse_addresses(keys: dict[str, Key]) -> dict[str, str]:
    """Returns the address of each server whose Patroni has recently been running."""
    urls = {name: parse_json(keys, name).get("conn_url") for name in keys if name.startswith("members/")}
    return {name.removeprefix("members/"): str(urlsplit(url).hostname) for name, url in urls.items() if url}
