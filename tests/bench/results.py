"""Saves each measurement as soon as it is made, and turns the rounds into cells of Markdown."""

import json
import pathlib
import statistics
from typing import Iterable, Sequence

from clusters import Json

# These are the values of one figure by round. A round that failed is missing.
Series = dict[int, float]

RATE = "operations_per_second"
SERVERS_US = "servers_us_per_operation"

# Command lines and saved results of earlier versions call the rows by these names.
_FORMER_ROWS = {
    "T1": "sets", "T2": "pipelined-sets", "T4": "gets", "T5": "pipelined-gets", "T6": "set-latency",
    "T7": "get-latency", "T8": "set-p99", "T9": "get-p99", "T10": "set-cpu", "T11": "get-cpu",
    "T12": "idle", "T13": "many-ranges", "T14": "echo", "T15": "db-bench", "T16": "sync-latency",
    "T17": "large-values", "T18": "splits", "L1": "appends", "L2": "batches", "L3": "log-reads",
    "O1": "upload", "O2": "objects", "M1": "cells", "M2": "quantile", "A1": "async",
    "F1": "beside-upload",
}


def current_name(name: str) -> str:
    """Translates the name of a row, or of a measurement that begins with one."""
    row, space, rest = name.partition(" ")
    return _FORMER_ROWS.get(row, row) + space + rest


class Results:
    """Appends to a file with one JSON object a line. It first reads what the file holds."""

    def __init__(self, path: pathlib.Path) -> None:
        self._path = path
        lines = path.read_text().splitlines() if path.exists() else []
        self.records: list[Json] = [json.loads(line) for line in lines]
        for record in self.records:
            record["name"] = current_name(record["name"])
            if record["name"] == "options":
                record["rows"] = [current_name(row) for row in record["rows"]]

    def add(self, name: str, round_number: int, values: Json) -> None:
        self.records.append({"name": name, "round": round_number, **values})
        with self._path.open("a") as file:
            file.write(json.dumps(self.records[-1]) + "\n")

    def named(self, name: str) -> list[Json]:
        return [record for record in self.records if record["name"] == name]

    def series(self, name: str, field: str) -> Series:
        return {record["round"]: record[field] for record in self.named(name) if field in record}

    def errors(self, *names: str) -> int:
        return sum(record.get("errors", 0) for name in names for record in self.named(name))

    def threads(self, name: str) -> str:
        """Lists the microseconds per operation of the threads that took at least 1% of them."""
        rounds = [record["thread_us_per_operation"] for record in self.named(name)
                  if "thread_us_per_operation" in record]
        times = {thread: statistics.median(one.get(thread, 0) for one in rounds)
                 for thread in sorted({thread for one in rounds for thread in one})}
        return ", ".join(f"{thread} {number(time)}" for thread, time in times.items()
                         if time >= sum(times.values()) / 100)


def ratio(above: Series, below: Series) -> Series:
    """Divides round by round, so that a slow phase of the machine cancels out."""
    return {index: value / below[index] for index, value in above.items() if below.get(index)}


def number(value: float) -> str:
    return f"{value:,.0f}" if abs(value) >= 100 else f"{round(value, 4):.3g}"


def cell(series: Series) -> str:
    """Shows the median, and in brackets the spread: highest minus lowest, over the median."""
    if not series:
        return "-"
    median = statistics.median(series.values())
    if len(series) == 1 or median == 0:
        return number(median)
    return f"{number(median)} ({(max(series.values()) - min(series.values())) / abs(median):.0%})"


def table(columns: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    lines: list[Sequence[object]] = [columns, ["---"] * len(columns), *rows]
    return "".join("| " + " | ".join(map(str, line)) + " |\n" for line in lines)
