"""Judges from a file of samples whether each figure of the soak test levels off.

The first third of a run is left out, because caches and retentions fill in it. A figure grows if
its floor (the 10th percentile) or its top (the 90th) is higher in the last third than in the middle
one by more than its tolerance. So sawteeth pass if they are shorter than a third, and a leak
under them does not. Faults make the top of a latency, so only its median is compared.

What a fault resets is not judged: the processes of nodes 1 and 2, and the disk of node 2.
"""

import json
import math
import pathlib
from typing import Any, NamedTuple, Optional, Sequence

MINUTES_MIN = 90  # The first third of a shorter run is too short for the retentions.
TOO_SHORT = 3  # This is an exit code.
_LED_SHARE_MIN = 0.2
_FAILED_SHARE_MAX = 0.2

Line = dict[str, Any]
Points = list[tuple[float, float]]


class Rule(NamedTuple):
    """The tolerance is a share of the middle third's value, plus a slack in the figure's unit."""

    unit: str
    share: float
    slack: float
    judged: Optional[tuple[str, ...]]  # None stands for all owners.
    percentiles: tuple[int, ...] = (10, 90)


_PROCESSES, _DISKS = ("node0", "backup"), ("node0", "node1", "backup")
RULES = {
    "memory": Rule("MiB", 0.03, 5, _PROCESSES),
    "descriptors": Rule("", 0, 5, _PROCESSES),
    "threads": Rule("", 0, 2, _PROCESSES),
    "disk": Rule("MiB", 0.1, 16, _DISKS),
    "log": Rule("MiB", 0.1, 16, _DISKS),  # The slack is one segment.
    "tables": Rule("MiB", 0.1, 16, _DISKS),
    "bulk": Rule("MiB", 0.1, 16, _DISKS),
    "history": Rule("MiB", 0.1, 16, _DISKS),
    "ranges": Rule("", 0.1, 2, _DISKS),
    "p99": Rule("ms", 0.5, 10, None, (50,)),
    "load_average": Rule("", 0, 0, (), (50,)),  # Other work on the machine can explain a latency.
}


def read(path: pathlib.Path) -> list[Line]:
    """Leaves out a last line that is still being written."""
    return [json.loads(line) for line in path.read_text("ascii").split("\n")[:-1]]


def figures_of(lines: Sequence[Line]) -> dict[str, Points]:
    figures: dict[str, Points] = {}
    for line in lines:
        for name, value in line.get("figures", {}).items():
            figures.setdefault(name, []).append((line["seconds"], value))
    return figures


def percentile(values: Sequence[float], rank: int) -> float:
    return sorted(values)[math.ceil(rank * len(values) / 100) - 1]


def compare(rule: Rule, points: Points, seconds: float) -> tuple[str, str, bool]:
    """Returns the percentiles of the middle and of the last third, and whether they level off."""
    thirds = [[value for at, value in points if third < 3 * at / seconds <= third + 1]
              for third in (1, 2)]
    middle, last = ([percentile(one, rank) for rank in rule.percentiles if one] for one in thirds)
    is_level = all(thirds) and all(after <= before * (1 + rule.share) + rule.slack
                                   for before, after in zip(middle, last))
    texts = [" to ".join(f"{value:.0f}" for value in one) or "none" for one in (middle, last)]
    return texts[0], texts[1], is_level


def _total(figures: dict[str, Points], prefix: str) -> int:
    return round(sum(value for name, points in figures.items() if name.startswith(prefix)
                     for _, value in points))


def _weaknesses(lines: Sequence[Line], figures: dict[str, Points]) -> list[str]:
    """Returns the reasons why level figures would prove little."""
    found = [f"died: {line['died']}" for line in lines if "died" in line]
    if not any("restored" in line for line in lines):
        found.append("no backup was restored and compared")
    if _total(figures, "led/node0") < _LED_SHARE_MIN * _total(figures, "ranges/node0"):
        found.append("node 0 has led too few ranges")
    for name in sorted(name.split("/")[1] for name in figures if name.startswith("failures/")):
        calls, failures = (_total(figures, f"{kind}/{name}") for kind in ("calls", "failures"))
        if calls and failures > _FAILED_SHARE_MAX * (calls + failures):
            found.append(f"{failures} of {calls + failures} steps of {name} have failed")
    return found


def judge(lines: Sequence[Line]) -> tuple[str, int]:
    """Returns the report and the exit code."""
    figures = figures_of(lines)
    seconds = max((line["seconds"] for line in lines if "figures" in line), default=0)
    rows, growing = [("figure", "middle third", "last third", "peak", "verdict")], 0
    for kind, rule in RULES.items():
        for name in sorted(name for name in figures if name.startswith(f"{kind}/")):
            owner = name.split("/")[1]
            middle, last, is_level = compare(rule, figures[name], seconds)
            is_judged = rule.judged is None or owner in rule.judged
            growing += is_judged and not is_level
            verdict = "not judged" if not is_judged else "level" if is_level else "GROWS"
            if kind == "p99":
                verdict += (f"; {_total(figures, f'calls/{owner}')} steps done, "
                            f"{_total(figures, f'failures/{owner}')} failed")
            rows.append((f"{name} {rule.unit}", middle, last,
                         f"{max(value for _, value in figures[name]):.0f}", verdict))
    wrong = [f"wrong: {line['wrong']}" for line in lines if "wrong" in line]
    weaknesses = _weaknesses(lines, figures)
    is_short = seconds < 60 * MINUTES_MIN
    report = ["{:24}{:>14}{:>14}{:>8}  {}".format(*row) for row in rows] + wrong + weaknesses
    report.append(
        f"soak: {seconds / 60:.0f} minutes, {sum('fault' in line for line in lines)} faults, "
        f"{_total(figures, 'calls/')} steps done, {_total(figures, 'failures/')} failed; "
        f"{len(wrong)} wrong, {len(weaknesses)} gaps in the test, " +
        ("too short to judge growth" if is_short else f"{growing} figures grow"))
    if wrong or weaknesses or (growing and not is_short):
        return "\n".join(report), 1
    return "\n".join(report), TOO_SHORT if is_short else 0
