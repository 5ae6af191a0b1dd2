"""What a collection must and may have held at any moment, by what its client has done.

A *fact* is a key with its value, a record, an object or a series. No fact is written twice. Times
are those of this machine's clock, from which the nodes take their versions too.
"""

import dataclasses
import math
from typing import Iterable

_SLACK = 0.005


@dataclasses.dataclass
class Life:
    """Each pair bounds a change. The second time of an unknown outcome is infinite."""
    may_come: float
    has_come: float = math.inf
    may_go: float = math.inf
    has_gone: float = math.inf


class Facts:
    def __init__(self, since: float) -> None:
        self.since = since
        self.lives: dict[str, Life] = {}  # The client adds to it while it is judged.

    def certain(self, first: float, last: float) -> set[str]:
        return {fact for fact, life in self.lives.copy().items()
                if life.has_come < first - _SLACK and life.may_go > last + _SLACK}

    def possible(self, first: float, last: float) -> set[str]:
        return {fact for fact, life in self.lives.copy().items()
                if life.may_come < last + _SLACK and life.has_gone > first - _SLACK}

    def remove(self, facts: Iterable[str], began: float, ended: float) -> None:
        for life in (self.lives[fact] for fact in facts if fact in self.lives):
            life.may_go = min(life.may_go, began)
            if life.has_come < began:
                life.has_gone = min(life.has_gone, ended)

    def fork(self, moment: float, since: float, retention: float) -> "Facts":
        """Returns the facts of a collection that is taken back to the moment."""
        later, certain = Facts(since), self.certain(moment, moment)
        for fact in self.possible(moment, moment):
            came = self.lives[fact].may_come
            later.lives[fact] = Life(came, came if fact in certain else math.inf, came + retention)
        return later

    def judge(self, found: list[str], first: float, last: float) -> str:
        """Says what is wrong with a state that was read between the two times."""
        lost = sorted(self.certain(first, last) - set(found))
        false = sorted(set(found) - self.possible(first, last))
        if not lost and not false and len(found) == len(set(found)):
            return ""
        return (f"of {len(found)} facts, {len(found) - len(set(found))} are double and "
                f"{len(false)} false {false[:3]}, and {len(lost)} are missing {lost[:3]}")
