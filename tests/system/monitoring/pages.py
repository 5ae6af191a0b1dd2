"""Takes pages of metrics apart, and has promtool judge them."""

import re
import subprocess

from tests.harness import installed


def families_of(page):
    return set(re.findall(r"^# TYPE (\S+)", page, re.MULTILINE))


def rows_of(page: str) -> set[str]:
    """Returns how the rows of metrics.md must begin: with the name, type and labels of a series."""
    # This series stands in for the labelled ones while there are none.
    page = page.replace("\nrasputin_client_trouble 0\n", "\n")
    rows = set()
    for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", page, re.MULTILINE):
        series = f"{name}_count" if kind == "histogram" else name
        text = "".join(re.findall(rf"^{series}{{.*", page, re.MULTILINE))
        labels = ", ".join(f"`{label}`" for label in sorted(set(re.findall(r'(\w+)="', text))))
        has_series = re.search(rf"^{series}\b", page, re.MULTILINE)
        rows.add(f"| `{name}` | {kind} |" + (f" {labels} |" if has_series else ""))
    return rows


def values_of(page):
    """Maps each series, with its labels, to its value."""
    return {series: float(value)
            for series, value in re.findall(r"^(\w.*) (\S+)$", page, re.MULTILINE)}


def complaints_about(page):
    run = subprocess.run([installed.require("promtool"), "check", "metrics"], input=page,
                         stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    return run.stdout or run.returncode or ""
