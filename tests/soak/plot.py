"""Draws the samples of the soak test as one small SVG."""

import io
import pathlib
import re
from typing import Sequence

import matplotlib
from matplotlib.backends.backend_svg import FigureCanvasSVG
from matplotlib.figure import Figure

from tests.soak.judge import Line, Points, figures_of, percentile

_POINTS_MAX = 240
_NODES = {"node2": ("node 2, restarted and wiped", "#bbbbbb"),
          "node1": ("node 1, restarted", "#e69f00"),
          "node0": ("node 0, never restarted", "#0060a8")}
_BACKUP = {"backup": ("followed backup", "#009e73")}
_PANELS = (("memory", "Resident memory, MiB", _NODES | _BACKUP),
           ("disk", "Disk, MiB", _NODES | _BACKUP), ("log", "Of that, the Raft log, MiB", _NODES),
           ("tables", "Of that, tables, MiB", _NODES), ("descriptors", "Open descriptors", _NODES),
           ("threads", "Threads", _NODES), ("ranges", "Ranges", _NODES))
_CALLS = {"keys": "#332288", "bank": "#cc6677", "log": "#44aa99", "series": "#999933",
          "etcd": "#aa4499"}


def _thin(points: Points, count: int, rank: int) -> tuple[list[float], list[float]]:
    """Returns at most `count` minutes, and a percentile of the values up to each."""
    size = len(points) // count + 1
    groups = [points[first:first + size] for first in range(0, len(points), size)]
    return ([group[-1][0] / 60 for group in groups],
            [percentile([value for _, value in group], rank) for group in groups])


def plot(lines: Sequence[Line], path: pathlib.Path) -> None:
    matplotlib.rcParams.update({
        "svg.fonttype": "none", "svg.hashsalt": "soak", "font.size": 9, "lines.linewidth": 1.1,
        "axes.spines.top": False, "axes.spines.right": False, "axes.titlelocation": "left",
        "axes.titlesize": 10, "legend.frameon": False})
    figures = figures_of(lines)
    figure = Figure(figsize=(9, 8.5), facecolor="white")
    panels = figure.subplots(4, 2, sharex=True).flatten()
    for panel, (kind, title, owners) in zip(panels, _PANELS):
        for owner, (label, color) in owners.items():
            panel.plot(*_thin(figures.get(f"{kind}/{owner}", []), _POINTS_MAX, 100), label=label,
                       color=color)
        panel.set_title(title)
    for name, color in _CALLS.items():
        panels[-1].plot(*_thin(figures.get(f"p99/{name}", []), _POINTS_MAX // 8, 50), label=name,
                        color=color)
    panels[-1].set_title("p99 of a step in the median 10 s, ms")
    for panel in panels:
        panel.set_ylim(0, panel.get_ylim()[1] * (1.3 if panel is panels[-1] else 1.05))
        panel.set_xlim(left=0)
    panels[-1].legend(ncol=len(_CALLS), loc="upper center", columnspacing=1, handlelength=1)
    for panel in panels[-2:]:
        panel.set_xlabel("minutes")
    figure.legend(*panels[0].get_legend_handles_labels(), ncol=4, loc="upper center")
    figure.tight_layout(rect=(0, 0, 1, 0.97))
    text = io.StringIO()
    FigureCanvasSVG(figure).print_svg(text, metadata={"Date": None})
    # A tenth of a point is exact enough for the lines, and halves the size.
    path.write_text(re.sub(r"(?m)^L (\d+\.\d)\d* (\d+\.\d)\d* $", r"L\1 \2", text.getvalue()),
                    "utf-8")
