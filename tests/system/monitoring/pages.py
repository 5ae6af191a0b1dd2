"""Reads the pages of metrics of real nodes, and has promtool judge them."""

import re
import subprocess
import urllib.request

from tests.system.monitoring.prometheus import PATIENCE_SECONDS


def read_page(nodes, node, name="metrics"):
    """Returns "" while the page does not answer with 200."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(nodes.page(node, name), timeout=PATIENCE_SECONDS) as page:
            return page.read().decode()
    except OSError:
        return ""


def families_of(page):
    return set(re.findall(r"^# TYPE (\S+)", page, re.MULTILINE))


def values_of(page):
    """Maps each series, with its labels, to its value."""
    return {series: float(value)
            for series, value in re.findall(r"^(\w.*) (\S+)$", page, re.MULTILINE)}


def complaints_about(page):
    run = subprocess.run(["promtool", "check", "metrics"], input=page, stdout=subprocess.PIPE,
                         stderr=subprocess.STDOUT, text=True, check=False)
    return run.stdout or run.returncode or ""
