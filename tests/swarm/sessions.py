"""Finds the processes of a node by their session, which they keep if their parent ends."""

import contextlib
import os
import pathlib
import re

_GONE = (FileNotFoundError, ProcessLookupError)


def members(session: int) -> dict[int, str]:
    """Returns the names of the processes by their ids. Zombies are left out."""
    found = {}
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(*_GONE):
            if os.getsid(pid) == session:
                name, _, rest = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")
                if not rest.startswith("Z"):
                    found[pid] = name.partition("(")[2]
    return found


def peak_bytes(pid: int) -> int:
    """Returns 0 for a process that is ending."""
    with contextlib.suppress(*_GONE):
        if found := re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text()):
            return int(found[1]) << 10
    return 0
