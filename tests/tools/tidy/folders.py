"""Checks that includes within a top folder of the product have one direction.

ORDER is the only list of the product's folders. layers.py checks the includes between top folders.
The functions are pure.
"""

import os
import re
from typing import Optional

from source_file import Finding, SourceFile

# The parts of each folder, from the lowest to the highest. A part may include itself and earlier
# parts. Parts that are joined by "|" do not include each other. "." stands for the folder's own
# files, which come last unless they are listed.
ORDER = {
    "consensus": "core lease log|wire driver",
    "kv": "format|engine blob|range_state|locks history|. "
          "pairs|changes|client_leases|log|object|timeseries|etcd txn types",
    "range": "types|client_leases placement|load|meta|changes|async replica state health "
             "review|leases lifecycle startup|snapshot repair|turn garbage|integrity . offline",
    "server": "front|os telemetry net loop status node",
    "server/front": "ports|tasks admission|heat routing directory "
                    "history|transactions|client_leases changes|range_changes calls services "
                    "access|autopilot",
    "server/front/services": "admin|changes|directory|etcd|objects|timeseries|users "
                             "backups|leases|prometheus locks|logs transactions keys",
    "server/front/services/etcd": "link keys|watch|leases|cluster|users locks|transfer|snapshots",
    "server/os": "clock disk|processor|flags|background|memory",
    "server/telemetry": "metrics logging|audit|troubles",
    "server/net": "accept|transport tls|gateway rpc services|peer",
    "server/loop": "direct|passwords turn runtime|intake",
    "server/status": "health|inspection",
    "server/node": "storage|permissions|keyspaces bootstrap|recovery membership|repair supervisor",
    "client": "internal . recipes c|examples|cli",
    "client/internal": "tls . streams",
    "client/c": "include src",
    "client/c/include": "rasputin",
    "client/cli": "output|storage archive bench|backup|kubernetes etcd syntax context commands",
    "client/cli/storage": "s3",
    "client/cli/commands": ". backup|bench|collections|etcd|keys|monitoring|security cluster",
}

# The public headers of the C++ library that its inner folders need.
_HEADERS_ABOVE = {
    "client/internal": "call_options cancellation client_options endpoint_text limits reader "
                       "status subscription client_logger",
    "client/internal/streams": "cancellation client client_options limits status",
}

_TABLE = "ORDER in tests/tools/tidy/folders.py"
_INCLUDE = re.compile(r'#include "(.*)"')
_TEST_CODE = re.compile(r"/testing/|^consensus/proof/|/fake_|_test\.cc$")


def is_product(path: str) -> bool:
    """Tells whether the path is that of a C++ file that ships."""
    return (path.split("/")[0] in ORDER and path.endswith((".h", ".cc"))
            and not _TEST_CODE.search(path))


def _place(folder: str) -> Optional[list[tuple[int, str]]]:
    """Returns level and name for each step from the top folder down, or None if one is unlisted."""
    parent, *names = folder.split("/")
    steps = []
    for name in names + ["."]:
        levels = [level.split("|") for level in ORDER.get(parent, "").split()] + [["."]]
        found = [number for number, level in enumerate(levels) if name in level]
        if not found:
            return None
        steps.append((found[0], name))
        parent += "/" + name
    return steps


def _may_include(folder: str, header: str) -> bool:
    """Tells whether code in a listed folder may include a header of the same top folder."""
    if header in [f"client/{name}.h" for name in _HEADERS_ABOVE.get(folder, "").split()]:
        return True
    own, other = _place(folder), _place(os.path.dirname(header))
    if own is None or other is None:
        return False
    for own_step, other_step in zip(own, other):
        if own_step != other_step:
            return other_step[0] < own_step[0]
    return True


def _check_source(source: SourceFile) -> list[Finding]:
    if _place(source.folder) is None:
        return [source.finding(0, "folder", f"give {source.folder} a place in {_TABLE}")]
    findings = []
    top = source.path.split("/")[0] + "/"
    for number, line in enumerate(source.lines, 1):
        include = _INCLUDE.match(line)
        header = include[1] if include else ""
        if _TEST_CODE.search(header):
            findings.append(source.finding(number, "folder", f"{header} is only for tests"))
        elif header.startswith(top) and not _may_include(source.folder, header):
            findings.append(source.finding(number, "folder",
                                           f"{_TABLE} does not let this folder include {header}"))
        if "mutant" in line.lower():
            findings.append(source.finding(number, "mutant",
                                           "deliberate faults belong in tests/mutants/patches"))
    return findings


def check_folders(sources: list[SourceFile]) -> list[Finding]:
    """Finds unlisted folders, includes against the order, and test code in the product."""
    return [finding for source in sources if is_product(source.path)
            for finding in _check_source(source)]


def check_order(sources: list[SourceFile]) -> list[Finding]:
    """Finds names in ORDER to which no folder belongs."""
    listed = [f"{parent}/{name}/" for parent, levels in ORDER.items()
              for name in re.findall(r"\w+", levels)]
    return [Finding("tests/tools/tidy/folders.py", 0, "folder", f"there is no folder {folder}")
            for folder in listed if not any(source.path.startswith(folder) for source in sources)]
