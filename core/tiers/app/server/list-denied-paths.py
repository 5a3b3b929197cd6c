#!/usr/bin/python3
"""Lists what the .htaccess files of a static site keep from the public.

    list-denied-paths.py nginx FOLDER  prints the directives that refuse those URLs
    list-denied-paths.py json FOLDER   prints the URLs. One that ends with a slash stands for a whole folder

nginx can't evaluate a password or an address in such a file, so whatever needs one is refused to everybody.
"""

import fnmatch
import json
import os
import re
import shlex
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

REFUSAL = re.compile(r"40[134]|410|gone", re.IGNORECASE)
REWRITE_REFUSAL = re.compile(r"[\[,](f|forbidden|g|gone|r(edirect)?=(40[134]|410))[,\]]", re.IGNORECASE)
REWRITE_END = re.compile(r"[\[,](l|last|end)[,\]]", re.IGNORECASE)


@dataclass
class Access:
    """The access directives of a folder, or of one <Files> section."""

    names: str = ""  # a pattern for the names of the files
    directives: list[list[str]] = field(default_factory=list)


@dataclass
class Htaccess:
    url: str  # of its folder
    sections: list[Access]
    redirects: list[str] = field(default_factory=list)  # patterns for refused URLs
    rewrites: list[list[str]] = field(default_factory=list)


def matches(pattern: str, text: str) -> bool:
    """Ignores case, and takes a pattern that Python cannot read for a match. Either can only refuse more."""
    try:
        return re.search(pattern.replace("(?i)", ""), text, re.IGNORECASE) is not None
    except re.error:
        return True


def read_directives(path: Path) -> Iterator[list[str]]:
    for line in re.sub(r"\\\n", "", path.read_text("utf-8-sig", "surrogateescape")).splitlines():
        words = shlex.shlex(re.sub(r"^\s*(#.*|(<.*)>\s*)$", r"\2", line), posix=True)
        words.whitespace_split, words.commenters, words.escape = True, "", ""
        try:
            directive = list(words)
        except ValueError:
            directive = line.split()
        if directive:
            yield [directive[0].lower(), *directive[1:]]


def applies_to_get(section: list[str]) -> bool:
    match section:
        case ["<limit", *methods]:
            return "GET" in methods
        case ["<limitexcept", *methods]:
            return "GET" not in methods
    return section[0] not in {"<if", "<elseif", "<else"}


def read_htaccess(path: Path, url: str) -> Htaccess:
    result = Htaccess(url, [Access()])
    stack = [(result.sections[0], True)]
    for directive in read_directives(path):
        access, applies = stack[-1]
        match directive:
            case [tag, *_] if tag.startswith("</"):
                stack = stack[:-1] or stack
            case ["<filesmatch", pattern] | ["<files", "~", pattern]:
                result.sections.append(Access(pattern))
                stack.append((result.sections[-1], applies))
            case ["<files", wildcard]:
                result.sections.append(Access(f"^{fnmatch.translate(wildcard)}"))
                stack.append((result.sections[-1], applies))
            case [tag, *_] if tag.startswith("<"):
                stack.append((access, applies and applies_to_get(directive)))
            case _ if not applies:
                pass
            case ["require" | "order" | "allow" | "deny" | "satisfy", *_]:
                access.directives.append([word.lower() for word in directive])
            case ["redirectmatch", status, pattern] if REFUSAL.fullmatch(status):
                result.redirects.append(pattern)
            case ["redirect", status, prefix] if REFUSAL.fullmatch(status):
                result.redirects.append(f"^{re.escape(prefix.rstrip('/'))}(/|$)")
            case ["rewritecond" | "rewriterule", _, _, *_]:
                result.rewrites.append(directive)
    return result


def is_denied_by_access(sections: list[Access]) -> bool:
    """As in Apache, the last section with `Require` decides, and so does the last one with the older directives."""
    is_granted, is_allowed, needs_both = True, True, True
    for section in sections:
        lines = [" ".join(each).replace(", ", ",") for each in section.directives]
        if required := [each for each in lines if each.startswith("require ")]:
            others = [each for each in required if not each.startswith(("require not ", "require all granted"))]
            is_granted = not others
        if any(each.startswith(("order ", "allow ", "deny ", "satisfy ")) for each in lines):
            allows, denies = "allow from all" in lines, "deny from all" in lines
            is_allowed = (allows and not denies) if "order allow,deny" in lines else (allows or not denies)
            needs_both = "satisfy any" not in lines
    return not ((is_granted and is_allowed) if needs_both else (is_granted or is_allowed))


def is_condition_met(variable: str, pattern: str, url: str) -> bool:
    """Evaluates a RewriteCond for an existing file and an unknown client. Other conditions count as not met."""
    is_negated, pattern = pattern.startswith("!"), pattern.removeprefix("!")
    if pattern in {"-f", "-d"}:
        return (pattern == "-f") != is_negated
    value = {"%{REQUEST_URI}": url, "%{THE_REQUEST}": f"GET {url} HTTP/1.1", "%{REMOTE_ADDR}": "?"}.get(variable)
    return value is not None and matches(pattern, value) != is_negated


def is_denied_by_rewrite(htaccess: Htaccess, url: str) -> bool:
    are_met, is_any_met = True, False
    for name, first, second, *rest in htaccess.rewrites:
        flags = "".join(rest)
        if name == "rewritecond":
            is_any_met = is_any_met or is_condition_met(first, second, url)
            if not re.search(r"\b(or|ornext)\b", flags, re.IGNORECASE):
                are_met, is_any_met = are_met and is_any_met, False
            continue
        if are_met and matches(first.removeprefix("!"), url.removeprefix(htaccess.url)) != first.startswith("!"):
            if REWRITE_REFUSAL.search(flags):
                return True
            if second == "-" and REWRITE_END.search(flags):
                return False
        are_met = True
    return False


def is_denied(url: str, rules: list[Htaccess]) -> bool:
    name = url.rpartition("/")[2]
    sections = [each.sections[0] for each in rules]
    sections += [section for each in rules for section in each.sections[1:] if matches(section.names, name)]
    return (
        is_denied_by_access(sections)
        or any(matches(pattern, url) for each in rules for pattern in each.redirects)
        or any(is_denied_by_rewrite(each, url) for each in rules)
    )


def list_denied(folder: Path, url: str, rules: list[Htaccess], parents: list[Path]) -> tuple[list[str], bool]:
    """Returns the refused URLs below a folder, and whether it has a public file. Follows links within the site."""
    if not os.access(folder, os.R_OK | os.X_OK):
        return [url], False
    if (folder / ".htaccess").is_file():
        rules = [*rules, read_htaccess(folder / ".htaccess", url)]
    denied: list[str] = []
    has_public_file = False
    for entry in folder.iterdir():
        if entry.name.startswith(".") and entry.name != ".well-known":
            continue
        # A link out of the site, such as a shared folder, is not opened, because that could block.
        target = Path(os.path.normpath(folder / entry.readlink())) if entry.is_symlink() else entry
        is_outside = not target.is_relative_to(parents[0])
        if is_outside or not target.is_dir():
            if not rules or not is_denied(url + entry.name, rules):
                has_public_file = True
            else:
                denied += [url + entry.name, f"{url}{entry.name}/"] if is_outside else [url + entry.name]
        elif target.resolve() not in parents:
            inner, is_public = list_denied(target.resolve(), f"{url}{entry.name}/", rules, [*parents, target.resolve()])
            denied += inner
            has_public_file = has_public_file or is_public
    is_closed = not has_public_file and is_denied(f"{url}index.html", rules)
    return [url] if is_closed else denied, has_public_file


def print_nginx_directives(denied: set[str]) -> None:
    if "/" in denied:
        print("The site is not served, because its .htaccess denies it. Use the service's basicAuth.", file=sys.stderr)
        print("return 404;")
        return
    # serve-site.sh also serves a page without its extension.
    for url in sorted(denied | {each.removesuffix(".html") for each in denied}):
        quoted = re.sub(r'["\\]', r"\\\g<0>", url)
        line = f'location {"^~" if url in denied and url.endswith("/") else "="} "{quoted}" {{ return 404; }}\n'
        sys.stdout.buffer.write(os.fsencode(line))


def main() -> None:
    root = Path(sys.argv[2]).resolve()
    denied, _ = list_denied(root, "/", [], [root])
    if sys.argv[1] == "json":
        print(json.dumps(denied))
    else:
        print_nginx_directives(set(denied))


if __name__ == "__main__":
    main()
