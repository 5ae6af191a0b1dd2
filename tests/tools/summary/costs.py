"""Prints the slowest tests of the runs that test.sh made, and writes what each test cost to a file.

Usage: costs.py FOLDER FILE. FOLDER has the build events, as for summarize.py. FILE gets one line
for each test, separated by tabs. The figures of a cached test are those of its last real run.
"""

import pathlib
import re
import sys
from typing import Any, Iterable, Iterator, NamedTuple

import summarize

_SHOWN = 20


class Cost(NamedTuple):
    seconds: float
    processor_seconds: str  # It is "?" if with_cost.sh did not end the test's log.
    label: str


def _processor_seconds(result: dict[str, Any]) -> str:
    for output in result.get("testActionOutput", []):
        log = pathlib.Path(summarize.local_path(output.get("uri", "")) or "")
        if output.get("name") == "test.log" and log.is_file():
            if found := re.findall(rb"\nprocessor seconds: ([\d.]+) ([\d.]+)\n", log.read_bytes()):
                return f"{sum(map(float, found[-1])):.1f}"
    return "?"


def costs_of(events: Iterable[dict[str, Any]]) -> Iterator[Cost]:
    """Yields the cost of each shard of each test."""
    for event in events:
        if result := event.get("testResult"):
            yield Cost(int(result.get("testAttemptDurationMillis", 0)) / 1000,
                       _processor_seconds(result), event["id"]["testResult"]["label"])


def main(folder: pathlib.Path, file: pathlib.Path) -> None:
    costs = sorted((cost for path in folder.glob("*.json")
                    for cost in costs_of(summarize.read_events(path))), reverse=True)
    if not costs:
        return
    file.write_text("seconds\tprocessor seconds\ttest\n" +
                    "".join("%.1f\t%s\t%s\n" % cost for cost in costs), "utf-8")
    for cost in costs[:_SHOWN]:
        print("SLOWEST: %5.1f s, processor %5s s  %s" % cost)
    print(f"SLOWEST: all {len(costs)} are in {file}")


if __name__ == "__main__":
    main(*map(pathlib.Path, sys.argv[1:]))
