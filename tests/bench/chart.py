#!/usr/bin/env python3
"""Draws docs/images/performance.svg from the first table of docs/reference/performance.md.

Run it without arguments after you change that table. It needs the package matplotlib.
"""

import itertools
import pathlib

import matplotlib
from matplotlib.figure import Figure

_DOCS = pathlib.Path(__file__).resolve().parents[2] / "docs"
_FASTER, _SLOWER, _GREY = "#2b6cb0", "#c05621", "#4a5568"


def first_table(page: str) -> list[dict[str, str]]:
    """Returns the rows of the first table, with each cell under the name of its column."""
    lines = itertools.dropwhile(lambda line: not line.startswith("|"), page.splitlines())
    names, _, *rows = ([cell.strip() for cell in line.strip("|").split("|")]
                       for line in itertools.takewhile(bool, lines))
    return [dict(zip(names, row, strict=True)) for row in rows]


def draw(rows: list[dict[str, str]]) -> Figure:
    """Draws a bar for each row's ratio to etcd, and labels it with Rasputin's rate."""
    ratios = [float(row["ratio to etcd"]) for row in rows]
    figure = Figure(figsize=(8.5, 1 + 0.38 * len(rows)), layout="constrained")
    figure.suptitle("Throughput of three nodes that share two cores", fontweight="bold")
    axes = figure.subplots()
    axes.barh([row["load"] for row in rows], ratios, height=0.62,
              color=[_FASTER if ratio >= 1 else _SLOWER for ratio in ratios])
    for position, (row, ratio) in enumerate(zip(rows, ratios, strict=True)):
        axes.text(max(ratio, 1) + 0.08, position,
                  f"{row['ratio to etcd']}× ({row['operations/s']}/s)", va="center")
    axes.axvline(1, color=_GREY, linestyle="--", linewidth=1)
    axes.text(1, 1, "etcd", color=_GREY, ha="center", va="bottom",
              transform=axes.get_xaxis_transform())
    axes.set(xlim=(0, 1.3 * max(ratios)), xlabel="Rasputin's rate divided by etcd's")
    axes.invert_yaxis()
    axes.tick_params(axis="y", length=0)
    axes.spines[["top", "right"]].set_visible(False)
    return figure


def main() -> None:
    rows = first_table((_DOCS / "reference/performance.md").read_text(encoding="utf-8"))
    # With a fixed salt and no date, the same table gives the same file.
    matplotlib.rcParams["svg.hashsalt"] = "rasputin"
    path = _DOCS / "images/performance.svg"
    draw(rows).savefig(path, metadata={"Date": None})
    lines = path.read_text(encoding="utf-8").splitlines()
    path.write_text("".join(line.rstrip() + "\n" for line in lines), encoding="utf-8")


if __name__ == "__main__":
    main()
