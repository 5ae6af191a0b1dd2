#!/usr/bin/python3
"""The ledger of what the long suite has done so far, summed up against the goals for 1.0.

Usage: ledger.py [FILE]        (default: ledger.jsonl beside this program)

The file has one JSON object a line, with the totals of one step and measure: runs, amount, best
(the largest amount of one run), violations and seconds (of all processes). A line may also describe
a single run, with a date and a commit instead of `runs` and `best`. Such lines are added up.
The exit code is 1 if a line is malformed, and the message names that line.
"""

import collections
import fcntl
import json
import os
import sys
from collections.abc import Iterable
from typing import Any

Entry = dict[str, Any]

DEFAULT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "ledger.jsonl")

# Measure, what it is, the goal for 1.0; `best` goals are of one run, not of all together.
GOALS = (
    ("safety-seeds", "seeds of the simulator in safety mode", 1_000_000, False),
    ("topologies", "random partial topologies (simulator and comparison)", 100_000, False),
    ("mutants", "deliberate faults hunted in one run", 150, True),
    ("kills", "kill -9 of real processes", 100_000, False),
    ("pauses", "pauses of a real leader with reads in flight", 10_000, False),
    ("damages", "bit flips, torn, lost and misdirected writes", 100_000, False),
    ("operations", "operations checked for linearizability", 10 ** 9, False),
    ("fuzz-inputs", "mutated inputs to decoders", 10 ** 10, False),
    ("records", "records of a log that were followed through splits", None, False),
    ("object-mib", "MiB of objects put and read back under kills", None, False),
    ("trials", "trials of clients that would keep all history", None, False),
    ("scenario-seeds", "seeds of every scenario of cut links, simulated", None, False),
    ("partition-runs", "scenarios of cut links and bad disks, real processes", None, False),
    ("replacements", "programs of nodes replaced by another version's", None, False),
    ("sender-figures", "counts, sums and quantiles from OpenTelemetry's SDKs", None, False),
    ("promql-seeds", "seeds of random metrics sent to Prometheus and Rasputin", None, False),
    ("promql-answers", "answers of PromQL compared between them", None, False),
    ("finishes", "tests of finishing an upgrade, real processes", None, False),
    ("etcd-answers", "answers compared with those of a real etcd", None, False),
    ("etcd-cases", "cases of outside judges of etcd's API that passed", None, False),
    ("benchmark-rounds", "rounds of a keyspace's benchmark beside etcd", None, False),
    ("released-scenarios", "scenarios of a release that its own drivers played", None, False),
    ("careless-seeds", "shifts of the careless operator", None, False),
    ("careless-backup-seeds", "his shifts with backups", None, False),
    ("careless-loss-seeds", "his shifts with lost ranges", None, False),
    ("swarm-seeds", "seeds of the swarm test of real processes", None, False),
    ("swarm-minutes", "minutes of those seeds", None, False),
    ("soak-minutes", "minutes of steady load with faults, judged for leaks", None, False),
    ("backup-minutes", "minutes of a backup with a window, under kills", None, False),
    ("installations", "tests of packages on a bare system", None, False),
    ("site-builds", "builds of the site that check all its links", None, False),
)
_FIELDS = {"step": (str,), "measure": (str,), "runs": (int,), "amount": (int,), "best": (int,),
           "violations": (int,), "seconds": (int, float)}


def entry(step: str, measure: str, amount: int, violations: int, seconds: float) -> Entry:
    """Returns the totals of a single run."""
    return {"step": step, "measure": measure, "runs": 1, "amount": amount, "best": amount,
            "violations": violations, "seconds": round(seconds, 1)}


def add(path: str, *runs: Entry) -> None:
    """Adds runs to the totals in the file, which is created if it is missing."""
    with open(os.open(path, os.O_RDWR | os.O_CREAT, 0o666), "r+", encoding="utf-8") as file:
        fcntl.flock(file, fcntl.LOCK_EX)  # Several suites may share a ledger.
        totals = _add_up([*_parse(path, file), *runs])
        file.seek(0)
        file.write("".join(json.dumps(one) + "\n" for one in totals))
        file.truncate()


def read(path: str) -> list[Entry]:
    """Returns the totals of each step and measure. A ValueError names a malformed line."""
    with open(path, encoding="utf-8") as file:
        fcntl.flock(file, fcntl.LOCK_SH)
        return _add_up(_parse(path, file))


def _parse(path: str, lines: Iterable[str]) -> list[Entry]:
    entries = []
    for number, line in enumerate(lines, 1):
        try:
            one = json.loads(line)
            if "date" in one:
                del one["date"], one["commit"]
                one = entry(**one)
            good = set(one) == set(_FIELDS) and all(
                type(one[name]) in kinds for name, kinds in _FIELDS.items())
            good = good and min(one["runs"], one["amount"], one["best"], one["violations"]) >= 0
        except (KeyError, ValueError, TypeError):
            good = False
        if not good or one["measure"] not in {goal[0] for goal in GOALS}:
            raise ValueError("%s:%d is no entry of the ledger" % (path, number))
        entries.append(one)
    return entries


def _add_up(entries: list[Entry]) -> list[Entry]:
    totals: dict[tuple[str, str], Entry] = {}
    for one in entries:
        key = (one["step"], one["measure"])
        if key not in totals:
            totals[key] = dict(one)
            continue
        for name in ("runs", "amount", "violations", "seconds"):
            totals[key][name] = round(totals[key][name] + one[name], 1)
        totals[key]["best"] = max(totals[key]["best"], one["best"])
    return [totals[key] for key in sorted(totals)]


def total(entries, measure):
    """The sum of all amounts of a measure."""
    return sum(one["amount"] for one in entries if one["measure"] == measure)


def table(entries):
    """The sums against the goals, as Markdown."""
    by_measure = collections.defaultdict(list)
    for one in entries:
        by_measure[one["measure"]].append(one)
    lines = ["| measure | what | runs | done | goal for 1.0 | share | violations | hours |",
             "|---|---|---|---|---|---|---|---|"]
    for measure, what, goal, best in GOALS:
        mine = by_measure[measure]
        done = max((one["best"] for one in mine), default=0) if best else total(mine, measure)
        lines.append("| %s | %s | %d | %s | %s | %s | %d | %.1f |" % (
            measure, what, sum(one["runs"] for one in mine), format(done, ","),
            format(goal, ",") if goal else "-",
            "%.2f%%" % (100 * done / goal) if goal else "-",
            sum(one["violations"] for one in mine), sum(one["seconds"] for one in mine) / 3600))
    return "\n".join(lines)


def main(argv):
    path = argv[1] if len(argv) > 1 else DEFAULT
    try:
        entries = read(path)
    except ValueError as error:
        print(error, file=sys.stderr)
        return 1
    print(table(entries))
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv))
