"""Counts writes that must each take effect exactly once."""

from tests.harness.outcomes import expect


class Tally:
    """Belongs to one writer."""

    def __init__(self) -> None:
        self._least = self._most = 0

    def note(self, is_certain: bool, is_possible: bool, amount: int = 1) -> None:
        self._least += amount * is_certain
        self._most += amount * is_possible

    def check(self, count: int) -> None:
        expect(count >= self._least, f"{self._least - count} of {self._least} writes are lost")
        expect(count <= self._most, f"{count} writes have counted, of at most {self._most}")
        self._least = count
