"""A session on the command line: recorded with a released version, and held against today's.

What a script relies on: that a command and its flags are understood, its exit code, what it prints
of keys and values, and the names in what it prints as JSON or as a table. Numbers differ from run
to run.
"""

import json
import os
import re
import shlex
import subprocess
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
doctor --help
cluster upgrade --output json
kv set brief value --ttl 1h --durability quorum
kv get key002 --stale 5s
kv get brief --at-least 2026-01-01T00:00:00Z
kv scan key001 key003 --snapshot
kv export key001 key003
kv export --prefix key00 --format csv --snapshot
kv import FILE.csv --collection blobs --separator ; --output json
kv del --prefix key29 --dry-run
kv del --prefix key29 --yes --output json
txn --file FILE.txn --output json
txn --file FILE.txn
snapshot --prefix key --hold 10s --output json
watch key001 --after 2026-01-01T00:00:00Z --output json
subscribe --prefix key --after 2026-01-01T00:00:00Z
client-lease grant --ttl 1m --output json
client-lease get 1
client-lease keep-alive 1 --once
client-lease revoke 1
collection create fast --durability async --history 1h --quota-bytes 1000000000 --output json
collection update orders --real-time-order --output json
collection update orders --no-real-time-order --history 0
collection create events --type log --partitions 2 --retention 7d --retention-bytes 1000000
collection describe events --output json
log append clicks first --collection events --header a=b --partition 0 --output json
log append clicks second --collection events --expect 1
log append clicks third --collection events --expect 1
log read clicks --collection events --details
log read clicks --collection events --from 1 --limit 1 --output json
log set-position clicks 1 --collection events --group billing
log describe clicks --collection events
log describe clicks --collection events --output json
log trim clicks --collection events --before 1 --output json
log ls --collection events --output json
collection create files --type object --keep 2h --output json
object put report FILE --collection files --content-type text/plain --meta a=b --output json
object put report FILE --collection files --absent
object get report --collection files --offset 3 --length 1
object stat report --collection files --output json
object ls --collection files --output json
object rm report --collection files
object stat report --collection files
collection create metrics --type timeseries --levels 10s:6h:1,1h:400d:4 --output json
metrics record rtt 12 --label zone=a
metrics query rtt --by zone --quantile 0.5 --last 1h
metrics query rtt --label zone=a --step 1h --output json
metrics query nothing
metrics series --output json
backup FILE.backup --collection orders,events --output json
verify-backup FILE.backup --output json
restore FILE.backup --collection orders --into orders-again --output json
restore FILE.backup --collection orders
top --heatmap --span 1m
whoami --output json
certs create --nodes node1 --dir FILE.certs --output json
certs user web --dir FILE.certs --days 30 --output json
certs show FILE.certs/root --output json
version
help kv scan
completion zsh
completion fish
status
member list
put habit value
get habit --prefix
del habit
kv cas leased value --absent --lease 1
kv scan --prefix key00 --reverse --limit 3
kv count --prefix key00
kv count --prefix key00 --output json
kv export --prefix key00 --format csv --separator ;
kv import FILE.csv --collection blobs --separator ; --trim --output json
lock jobs/report --ttl 1min -- true
lock jobs/report -- false
elect jobs/leader me -- true
lease grant 3600
client-lease grant 3600
client-lease ls
client-lease ls --output json
log set-position clicks --collection events --group billing --skip-trimmed
object put tree/ FILE.backup --recursive --dry-run --collection files
object put tree/ FILE.backup --recursive --parallel 2 --collection files --output json
object ls --folders --collection files --output json
object get tree/ FILE.tree --recursive --collection files --output json
object rm tree/ --recursive --dry-run --collection files
object rm tree/ --recursive --yes --collection files --output json
collection update metrics --resource-attributes service.name --output json
metrics delete rtt --label zone=a --dry-run --output json
metrics delete rtt --yes --output json
backup FILE.plain --collection orders --without-rights --output json
restore FILE.plain --into orders-third --dry-run --output json
restore FILE.backup --collection events --into events-again --without-retention --output json
collection create space --type etcd --slot 1 --request-bytes-max 1MiB --output json
collection update space --operations-max 256 --client-url http://127.0.0.1:26030 --output json
etcd export space FILE.db --output json
etcd delete space /app --yes --output json
kv add visits 5 --ttl 1h
kv add visits -7 --output json
kv add key001 1
kv get key001 --cluster-id 1
txn --file FILE.sums --output json
log append spread value --collection events --spread --output json
log append lines --collection events --split-at-cr
collection create near --prefer-leaders zone=a --output json
collection update near --prefer-leaders none --output json
snapshot --collection near --hold 5min --output json
collection holds
collection holds near --output json
collection end-holds near
collection end-holds near --yes --output json
range verify 2 --trust-store 1
range verify --collection near --output json
etcd import space FILE.db --skip-hash-check --without-users --output json
backup FILE.sealed --collection space --key-file FILE.key --name nightly --overdue-after 26h \
 --output json
verify-backup FILE.sealed
verify-backup FILE.sealed --key-file FILE.key --output json
collection drop space --yes
restore FILE.sealed --key-file FILE.key --into space-again --without-keyspace-users --output json
backups ls
backups ls --output json
backups forget nightly --output json
cluster settings
cluster settings store-dead-after-seconds 15m --output json
cluster settings store-dead-after-seconds --reset
cluster settings --output json
store ok-to-stop 1,2
store ok-to-stop 1,2 --output json
kv set brief changed --keep-expiry --idempotency-key first
kv cas brief again --expect changed --keep-expiry --idempotency-key second
kv add visits 3 --idempotency-key third
kv add visits 3 --idempotency-key third --output json
kv get visits
kv del brief --idempotency-key fourth
txn --file FILE.txn --idempotency-key fifth --output json
kv import FILE.jsonl --collection blobs --keep-expiry --output json
kv import FILE.csv --collection blobs --separator ; --one-header --output json
kv get visits --collection --raw
collection update events --no-record-isolation --output json
collection update events --record-isolation
collection open orders --yes
restore FILE.plain --into orders-fourth --output json
collection drop space-again --yes
restore FILE.sealed --key-file FILE.key --revision-min 5000000000 --output json
"""

_NUMBER = re.compile(r"\d+")


# What the files hold whose paths stand for FILE, FILE.csv and so on in a command.
_FILES = {"": "of a file", ".csv": "key;value\na;1\nb;2\n",
          ".txn": "if once absent\nset once 1\nget key002\nelse\nget once\n",
          ".sums": "add visits 1\ncollection events\nappend clicks fourth --key a\n",
          ".jsonl": '{"key": "c", "value": "3"}\n', ".key": "5a" * 32}


def write_files(folder: str) -> str:
    """Writes the files that the commands read, and returns the path that stands for FILE."""
    path = os.path.join(folder, "value")
    for ending, text in _FILES.items():
        with open(path + ending, "w", encoding="ascii") as out:
            out.write(text)
    return path


def commands() -> List[str]:
    """One command line each."""
    return COMMANDS.replace("\\\n", "").strip().splitlines()


def play(run: Callable[[List[str]], Any], file: str, command: str) -> Dict[str, Any]:
    """Runs one command by `run`; FILE in it is `file`."""
    # The machine may be busy.
    patience = [] if "--timeout" in command else ["--timeout", "60s"]
    done = run(patience + [word.replace("FILE", file) for word in shlex.split(command)])
    return {"command": command, "code": done.returncode,
            "output": done.stdout.decode(errors="backslashreplace").replace(file, "FILE")}


def flags_by_command(rasputin: str) -> Dict[str, List[str]]:
    """Returns every command that the program's help lists, with the flags of its own help."""
    def help_of(*words: str) -> str:
        return subprocess.check_output([rasputin, *words, "--help"], text=True)
    names = re.findall(r"^  ([a-z][a-z-]*(?: [a-z][a-z-]*)?)\b", help_of(), re.M)
    return {name: re.findall(r"^  (--[a-z-]+)", help_of(*name.split()), re.M) for name in names}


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


def _json_values(text: str) -> Any:
    """Reads one JSON value, or one from each line."""
    try:
        return json.loads(text)
    except json.JSONDecodeError:
        return [json.loads(line) for line in text.splitlines()]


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
        return sorted(set(_missing(_json_values(before), _json_values(after))))
    if released["command"].startswith("kv export") and "--format csv" in released["command"]:
        # This break is excused: the columns `expires` and `lease_id` follow those of the release.
        after = re.sub(r'([,;])(expires\1lease_id|""\1"")$', "", after, flags=re.M)
    if released["command"].startswith("kv ") and "--help" not in released["command"]:
        same = _NUMBER.sub("N", before) == _NUMBER.sub("N", after)
        return [] if same else ["prints %r, was %r" % (after, before)]
    titles = _columns(after)
    return ["the column %s is missing" % title for title in _columns(before)
            if title not in titles]
