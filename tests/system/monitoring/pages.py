"""Takes pages of metrics apart, and has promtool judge them."""

import re
import subprocess

from tests.harness import installed


def families_of(page):
    return set(re.findall(r"^# TYPE (\S+)", page, re.MULTILINE))


def values_of(page):
    """Maps each series, with its labels, to its value."""
    return {series: float(value)
            for series, value in re.findall(r"^(\w.*) (\S+)$", page, re.MULTILINE)}


def complaints_about(page):
    run = subprocess.run([installed.require("promtool"), "check", "metrics"], input=page,
                         stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    return run.stdout or run.returncode or ""
