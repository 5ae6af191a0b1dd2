"""Defines the rows of many clients, and of the costs that such a load brings out."""

from results import RATE, SERVERS_US, Results
import target_rows
from target_rows import Figure, Row

RANGES = (1, 16, 32, 64, 1000)


def _over(name: str, title: str, above: str, below: str, field: str, *goals: str) -> Row:
    return Row(name, title, Figure(above, field), Figure(below, field), *goals)


def _side_by_side(name: str, title: str, measurement: str, *goals: str) -> tuple[Row, ...]:
    older = f"older {measurement}"
    return (_over(name, title, measurement, f"etcd {measurement}", RATE, *goals),
            _over(name, "the same, beside the older program", measurement, older, RATE),
            _over(name, "the servers' us for each", measurement, older, SERVERS_US),
            Row(name, "ranges under that load", Figure(measurement, "ranges")))


ROWS = (
    *_side_by_side("crowd", "sets/s of 256 clients in one range", "crowd in 1", ">= 4.5", ">= 6"),
    *(row for ranges in RANGES[1:-1] for row in _side_by_side(
        f"crowd-{ranges}", f"sets/s of 256 clients over {ranges} ranges", f"crowd in {ranges}",
        ">= 3.5", ">= 5")),
    *_side_by_side("crowd-ranges", "sets/s of 256 clients over 1,000 ranges", "crowd in 1000",
                   ">= 2.5", ">= 5"),
    _over("crowd-ranges", "their us for a set, over one range", "crowd in 1000", "crowd in 1",
          SERVERS_US, "<= 3", "<= 2.5"),
    *_side_by_side("lone-commit", "commits/s over three ranges, one at a time", "lone commit in 3",
                   ">= 1.3", ">= 2"),
    _over("fresh", "gets/s right after loading 40 times the keys", "fresh get", "etcd fresh get",
          RATE, ">= 4", ">= 6"),
    _over("fresh", "the same, pipelined", "fresh pipelined get", "etcd fresh pipelined get", RATE,
          ">= 3", ">= 5"),
    _over("neighbour", "a neighbour's set beside gets from a slow disk, p50, ms",
          "neighbour beside gets", "neighbour alone", "p50_ms", "<= 3", "<= 1.5"),
    _over("neighbour", "the same beside 4 callers, who leave the processors idle",
          "neighbour beside few gets", "neighbour alone", "p50_ms", "<= 3", "<= 1.5"),
    _over("large-values", "1 MiB values, MB/s of three replicas", "large set", "disk",
          "megabytes_per_second", ">= 0.32", ">= 0.42"),
    _over("beside-upload", "p99 of sets beside an upload, ms", "beside-upload rasputin",
          "beside-upload alone", "p99_ms", "<= 15", "<= 5"),
    _over("commit-cost", "us for a commit over three ranges", "commit in 3", "commit in 1",
          SERVERS_US, "<= 3", "<= 2.4"),
    Row("scan-share", "the event loop's share of a scan", Figure("scans", "loop_share"), None,
        "<= 0.1", "<= 0"),
)
NAMES = tuple(dict.fromkeys(row.name for row in ROWS))


def report(results: Results) -> str:
    has_older = bool(results.named("options")[0].get("before"))
    return target_rows.report(results, [
        row for row in ROWS
        if has_older or not (row.base and row.base.measurement.startswith("older "))])
