"""Looks at a stage as operators do: with the doctor, the console and the alerts of Prometheus."""

import json
import re
from typing import Any, Dict, Iterable, List, Optional, Set

from tests.harness.waiting import until
from tests.system.monitoring.prometheus import Prometheus
from tests.system.problems.stage import Stage

Problem = Dict[str, Any]

VIEWS = ("doctor", "console", "alert", "ended")

# These commands change the cluster, so only the scenes run them.
_CHANGES = re.compile(r"decommission|drain|resume|--finish")


class Watch:
    """Asks through node 0, which the scenes leave alone. Prometheus scrapes all nodes."""

    def __init__(self, stage: Stage, prometheus: Prometheus):
        self.seen: Dict[str, Set[str]] = {}  # It holds those of VIEWS that have passed, by id.
        self.reports: List[Problem] = []
        self._stage = stage
        self._prometheus = prometheus

    def doctor(self, node: int = 0) -> Optional[List[Problem]]:
        """Returns the problems, or None if the node does not answer."""
        run = self._stage.attempt("doctor --output json", node)
        if run.returncode not in (0, 1):
            return None
        problems: List[Problem] = json.loads(run.stdout)["problems"]
        assert run.returncode == (1 if problems else 0), f"exit code {run.returncode}: {problems}"
        return problems

    def _console(self) -> Optional[List[Problem]]:
        page = self._stage.read_page(0, "console/problems")
        return list(json.loads(page)["problems"]) if page else None

    def _alerts(self) -> List[Problem]:
        return [alert["labels"] for alert in self._prometheus.firing() if "id" in alert["labels"]]

    def _gauges(self) -> Optional[List[Problem]]:
        # Some alerts also read a gauge of the faulty node, and would fire without this one.
        series = self._prometheus.query(
            f'rasputin_problem{{instance="{self._stage.http_address(0)}"}}')
        return [labels for labels, value in series if value == 1] if series else None

    def _await_exactly(self, ids: Set[str]) -> Dict[str, List[Problem]]:
        """Returns what each view shows, once that is these problems and no others."""
        shown: Dict[str, Any] = {}
        for name, look in dict(doctor=self.doctor, console=self._console, gauge=self._gauges,
                               alert=self._alerts).items():
            def agrees() -> bool:
                shown[name] = look()
                return shown[name] is not None and {one["id"] for one in shown[name]} == ids
            until(agrees, lambda: f"{sorted(ids)} in the {name}, which shows {shown[name]}")
        return shown

    def await_alert_text(self, name: str, pattern: str) -> None:
        """Waits until the description of the problem's alert matches."""
        until(lambda: any(re.search(pattern, alert["annotations"]["description"])
                          for alert in self._prometheus.firing(name)),
              lambda: f"'{pattern}' in {self._prometheus.firing(name)}")

    def await_value(self, query: str, value: float) -> None:
        """Waits until Prometheus answers the query with this one value."""
        until(lambda: [found for _, found in self._prometheus.query(query)] == [value],
              lambda: f"{value} in {self._prometheus.query(query)}")

    def await_health(self) -> None:
        """Waits until no view shows a problem."""
        self._await_exactly(set())

    def see(self, name: str, pattern: str, store: int = 0, also: Iterable[str] = ()) -> Problem:
        """Waits until all views show the problem, and no others than `also`.

        Its text must match `pattern`. Returns the problem as the doctor prints it.
        """
        shown: Dict[str, List[Problem]] = {}

        def described(view: str) -> List[Problem]:
            return [one for one in shown[view] if one["id"] == name and
                    int(one["store_id"] or 0) == store and re.search(pattern, one["text"])]

        def is_described() -> bool:
            shown.update(self._await_exactly({name, *also}))
            return bool(described("doctor") and described("console"))
        until(is_described, lambda: f"{name} at store {store} with '{pattern}' in {shown}")
        problem = described("doctor")[0]
        (alert,) = [labels for labels in shown["alert"] if labels["id"] == name]
        assert described("console")[0]["severity"] == "SEVERITY_" + alert["severity"].upper(), shown
        self.seen.setdefault(name, set()).update(("doctor", "console", "alert"))
        self._check_advice(problem)
        self.reports.append(problem)
        return problem

    def _check_advice(self, problem: Problem) -> None:
        assert problem["advice"], problem
        program, _, command = (problem["command"] or "").partition(" ")
        if program == "rasputin":
            command += " --help" if _CHANGES.search(command) else ""
            run = self._stage.attempt(command, timeout="1s")
            assert run.returncode != 2, f"{problem['command']} is no command: {run.stderr!r}"

    def see_end(self, name: str, remaining: Iterable[str] = ()) -> None:
        """Waits until all views show only the `remaining` problems."""
        self._await_exactly(set(remaining))
        self.seen[name].add("ended")
