"""Records the calls of several writers on the same keys, for the checker of linearizability."""

import pathlib
import subprocess
from typing import Any, Mapping, Optional

from tests.harness.outcomes import expect
from tests.harness.programs import bin_folder
from tests.harness.registers import number_in


def _word(value: Optional[bytes]) -> object:
    return number_in(value) or "-"


class History:
    """Threads may share it. judge_history.cc describes the lines."""

    def __init__(self) -> None:
        self._lines: list[str] = []

    def note(self, command: Mapping[str, Any], answer: Any, called: int, returned: int) -> None:
        got = answer.ok or {}
        outcome = "ok" if "ok" in answer else "unknown" if answer.error.outcome_unknown else "no"
        prefix = "previous_" if command["op"] == "delete" else ""
        has_observed = got.get("found") is not False and not got.get("success")
        self._lines.append(" ".join(map(str, (
            len(self._lines), command["op"], command["key"].decode(), _word(command.get("value")),
            _word(command.get("expected_value")), called, returned, outcome,
            int(bool(got.get("success"))),
            _word(got.get(prefix + "value") if has_observed else None),
            got.get(prefix + "version") or 0))))

    def check(self, file: pathlib.Path) -> None:
        file.write_text("\n".join(self._lines) + "\n")
        done = subprocess.run([f"{bin_folder()}/tests/harness/linearizability/judge_history", file],
                              capture_output=True, text=True, check=False)
        expect(done.returncode == 0, done.stderr[-1500:])
