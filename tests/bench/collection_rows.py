"""Defines the rows of collections by the measurements that they compare, and names the rivals."""

from typing import Sequence

from results import RATE, Results, cell, table
from target_rows import COLUMNS, Figure, Row, judge, measurements

MEGABYTES = "megabytes_per_second"
CELLS = "cells_per_second"

_RIVALS = {
    "jetstream": "JetStream",
    "redis": "Redis",
    "files": "three plain files, synced once",
    "seaweedfs": "SeaweedFS (no sync, no names)",
    "victoriametrics": "VictoriaMetrics (no sync, no replicas)",
    "quorum": "the same with a quorum",
    "alone": "the same alone",
    "rasputin": "the same without the splits or the backup",
}


def _row(load: str, title: str, rival: str, field: str, goal: str, stretch: str) -> Row:
    return Row(load.split()[0], title, Figure(f"{load} rasputin", field),
               Figure(f"{load} {rival}", field), goal, stretch)


ROWS = (
    _row("appends", "appends/s of 256 B, 256 callers", "jetstream", RATE, ">= 3", ">= 5"),
    _row("batches", "MB/s appended in batches of 64 KiB", "jetstream", MEGABYTES, ">= 2", ">= 4"),
    _row("batches", "the same", "redis", MEGABYTES, ">= 1", ">= 2"),
    _row("log-reads", "MB/s of reading old records", "jetstream", MEGABYTES, ">= 1", ">= 2"),
    _row("upload", "MB/s of putting a large object", "files", MEGABYTES, ">= 0.4", ">= 0.8"),
    _row("objects put", "objects of 16 KiB put a second", "seaweedfs", RATE, ">= 1", ">= 2"),
    _row("objects get", "objects of 16 KiB got a second", "seaweedfs", RATE, ">= 1", ">= 2"),
    _row("cells", "cells recorded a second", "victoriametrics", CELLS, ">= 1", ">= 3"),
    _row("quantile", "a quantile over 1,000 series, ms", "victoriametrics", "p50_ms",
         "<= 1", "<= 0.5"),
    _row("async", "async set, 20 ms between nodes, p50, ms", "quorum", "p50_ms",
         "<= 0.05", "<= 0.03"),
    _row("beside-upload", "kv set beside an upload, p99, ms", "alone", "p99_ms", "<= 3", "<= 1.5"),
)
NAMES = tuple(dict.fromkeys(row.name for row in ROWS))


def report(results: Results) -> str:
    names = results.named("options")[0]["rows"]
    return report_rows(results, [row for row in ROWS if row.name in names])


def report_rows(results: Results, rows: Sequence[Row]) -> str:
    lines = [judge(row, results, results.named("options")[0]["rounds"]) for row in rows]
    beside = COLUMNS.index("beside")
    for line in lines:
        line[beside] = _RIVALS[line[beside].split()[-1]]
    shown = measurements([row.name for row in rows], rows)
    versions = {one["name"]: one["version"] for one in results.records
                if "version" in one and one["name"] in shown}
    fields = ("servers_cores", "generator_cores", "p50_ms", "p99_ms")
    return table(COLUMNS, lines) + "\n" + table(
        ("measurement", "servers' cores", "generator's cores", "p50 ms", "p99 ms", "program"),
        ([name, *(cell(results.series(name, field)) for field in fields), version]
         for name, version in versions.items()))
