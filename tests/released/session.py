"""A session on the command line: recorded with a released version, and held against today's.

What a script relies on: that a command and its flags are understood, its exit code, what it prints
of keys and values, and the names in what it prints as JSON or as a table. Numbers differ from run
to run. Pure, but for `play`.
"""

import json
import re
import shlex
from typing import Any, Callable, Dict, List

# Every command and flag; on the cluster of the recorded directories, which has seven ranges. Later
# versions add theirs at the end.
COMMANDS = """
--version
--help
kv --help
cluster init
cluster status
cluster status --output json
store ls
store ls --output json
kv set greeting hello
kv get greeting
kv get greeting --raw
kv get greeting --read-index
kv get greeting --output json
kv get missing
kv get missing --output json
kv cas greeting goodbye --expect hello
kv cas greeting again --expect hello
kv cas greeting again --expect hello --output json
kv cas greeting again --expect-version 1
kv cas fresh new --absent
kv cas fresh new --absent
kv cas fresh --expect new --file FILE
kv set 00ff fe --hex
kv get 00ff --hex
kv get 00ff --hex --output json
kv del 00ff --hex --output json
kv set from-file --file FILE
kv get from-file --raw
kv scan key001 key004
kv scan --prefix key29 --limit 3 --keys-only
kv scan --prefix order0 --collection orders --output json
kv scan --prefix nothing --output json
kv del greeting
kv del greeting
kv del fresh --raw
collection create jobs --replicas 3 --split-size-bytes 1000000 --split-requests-per-second 9000
collection create jobs
collection ls
collection ls --output json
collection update jobs --split-cpu-millicores 900 --split-read-bytes-per-second 90000000
collection update jobs --split-written-bytes-per-second 90000000 --require none
collection describe jobs
collection describe jobs --output json
collection drop jobs
collection drop jobs --yes
collection describe jobs
range ls
range ls --collection orders --output json
range ls --output json
range describe 2
range describe 2 --output json
range split key250
range split order75 --collection orders --output json
range replicas 2
range replicas 2 --output json
lease transfer 2 1
plan
plan pause
plan resume
plan --output json
store drain 3
store undrain 3
store forget 3
store replace 3 3
store withdraw 3
store audit
store audit --output json
explain key001
explain key001 --output json
top --once --rows 3
top --output json
bench --operations set,get --outstanding 1 --connections 1 --threads 1 --seconds 1 --warmup 0 \
 --keys 10 --value-size 10 --rounds 1 --any-node --collection orders --output json
completion bash
no such command
kv get
kv get greeting --no-such-flag
kv get key001 --timeout=5s
"""

_NUMBER = re.compile(r"\d+")


# What the file holds whose path stands for FILE in a command.
FILE = "of a file"


def commands() -> List[str]:
    """One command line each."""
    return COMMANDS.replace("\\\n", "").strip().splitlines()


def play(run: Callable[[List[str]], Any], file: str, command: str) -> Dict[str, Any]:
    """Runs one command by `run`; FILE in it is `file`."""
    # The machine may be busy.
    patience = [] if "--timeout" in command else ["--timeout", "60s"]
    done = run(patience + [file if word == "FILE" else word for word in shlex.split(command)])
    return {"command": command, "code": done.returncode,
            "output": done.stdout.decode(errors="backslashreplace")}


def _missing(before: Any, after: Any, where: str = "") -> List[str]:
    """What the JSON value `before` has and `after` has not; null and an empty list say nothing."""
    if before is None or after is None:
        return []
    kind = float if isinstance(after, int) else type(after)
    if not isinstance(before, (kind, int) if kind is float else kind):
        return ["%s is of another type" % where]
    if isinstance(before, dict):
        return [line for name, value in before.items()
                for line in (_missing(value, after[name], where + "." + name) if name in after
                             else ["%s.%s is missing" % (where, name)])]
    if isinstance(before, list) and after:
        # Elements are alike but for what is null: one that has everything is enough.
        return [line for value in before
                for line in min((_missing(value, one, where + "[]") for one in after), key=len)]
    return []


def _columns(text: str) -> List[str]:
    """The titles of the tables in a text."""
    return [word for line in text.splitlines() if line.isupper() and not re.search(r"\d", line)
            for word in line.split()]


def differences(released: Dict[str, Any], now: Dict[str, Any]) -> List[str]:
    """What a script that was written for the released version would miss in one command."""
    before, after = released["output"], now["output"]
    if released["code"] != now["code"]:
        return ["exit code %d, was %d: %s" % (now["code"], released["code"], after)]
    if "--output json" in released["command"]:
        if not before:
            return []
        return sorted(set(_missing(json.loads(before), json.loads(after))))
    if released["command"].startswith("kv ") and "--help" not in released["command"]:
        same = _NUMBER.sub("N", before) == _NUMBER.sub("N", after)
        return [] if same else ["prints %r, was %r" % (after, before)]
    titles = _columns(after)
    return ["the column %s is missing" % title for title in _columns(before)
            if title not in titles]
