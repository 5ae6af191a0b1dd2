"""Writes the blocking twin of code for asyncio, so that no logic is written twice.

    make_blocking.py RUFF [--check]

It removes `async` and `await`, renames what differs, and lets ruff tidy the result. With --check it
changes nothing, and fails if a twin is out of date. Each folder's `_runtime.py` is written by hand.
"""

import pathlib
import re
import subprocess
import sys

_HERE = pathlib.Path(__file__).resolve().parent
_NOTE = "# Generated from {} by client/python/generate.sh. Do not edit.\n"
_REPLACEMENTS = (
    (r"\basync (def|for|with)\b", r"\1"),
    (r"\bawait ", ""),
    (r"\b__a(enter|exit|iter|next)__\b", r"__\1__"),
    (r"\banext\(", "next("),
    (r"\b(Stop)?Async(Itera\w+)", r"\1\2"),
    (r"\brasputin\.aio\b", "rasputin.blocking"),
    ("among the tasks of one event loop", "among threads"),
    ("The client for asyncio", "The blocking client"),
)
_AWAITABLE = re.compile(r"\b(Awaitable\[|Coroutine\[Any, Any, )")


def _unwrap_awaitables(text: str) -> str:
    """Turns Awaitable[T] into T."""
    while match := _AWAITABLE.search(text):
        start, inside = match.span()
        depth, end = 1, inside
        while depth:
            depth += {"[": 1, "]": -1}.get(text[end], 0)
            end += 1
        text = text[:start] + text[inside:end][:-1] + text[end:]
    return text


def blocking_text(text: str) -> str:
    """Returns the code without its awaits."""
    for pattern, replacement in _REPLACEMENTS:
        text = re.sub(pattern, replacement, text)
    return _unwrap_awaitables(text)


def _twin(ruff: str, source: pathlib.Path, target: pathlib.Path) -> str:
    text = _NOTE.format(f"aio/{source.name}") + blocking_text(source.read_text())
    for verb in (
        ["check", "--fix-only", "--unsafe-fixes", "--select=F401,I,UP028,UP034"],
        ["format"],
    ):
        command = [ruff, *verb, "--quiet", "--no-cache", f"--stdin-filename={target}", "-"]
        text = subprocess.check_output(command, input=text, text=True, cwd=_HERE)
    return text


def main(ruff: str, check: bool) -> int:
    """Writes or checks all twins, and returns the exit code."""
    aio, blocking = (_HERE / "src/rasputin" / name for name in ("aio", "blocking"))
    names = {path.name for folder in (aio, blocking) for path in folder.glob("*.py")}
    stale = []
    for name in sorted(names - {"_runtime.py"}):
        source, target = aio / name, blocking / name
        wanted = _twin(ruff, source, target) if source.exists() else None
        if wanted == (target.read_text() if target.exists() else None):
            continue
        if check:
            stale.append(name)
        elif wanted is None:
            target.unlink()
        else:
            target.write_text(wanted)
    for name in stale:
        print(f"blocking/{name} is out of date; run client/python/generate.sh", file=sys.stderr)
    return int(bool(stale))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], "--check" in sys.argv[2:]))
