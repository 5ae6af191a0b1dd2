"""States what the running totals of OpenTelemetry add up to, without cells, marks or ranges.

A total is a tuple, with one number for a counter and one for each bucket of a histogram. Times are
nanoseconds. kv/timeseries/README.md has the rules in words.
"""

import dataclasses
from typing import NamedTuple

MINUTE = 60 * 10 ** 9
Total = tuple[int, ...]
Attributes = frozenset[tuple[str, str]]
IDENTITY = ("service.name", "service.instance.id", "process.pid")
LABEL = "k8s.pod.name"  # Of the other attributes of a resource, only this one is a label.


class Point(NamedTuple):
    resource: Attributes
    is_scraped: bool  # Its scope is that of a Collector's receiver.
    metric: str
    status: str  # This is its only attribute.
    start: int  # It is 0 if the sender gives none.
    time: int
    total: Total

    def is_of_sdk(self) -> bool:
        return "telemetry.sdk.name" in dict(self.resource) and not self.is_scraped

    def is_of_instance(self) -> bool:
        return self.is_of_sdk() and self.start > 0 and "service.instance.id" in dict(self.resource)

    def stream(self) -> tuple[object, ...]:
        """A stream is what its sender declares."""
        resource = self.resource
        if self.is_of_instance():
            resource = frozenset(one for one in resource if one[0] in IDENTITY)
        return resource, self.metric, self.status, self.start


def falls(before: Total, total: Total) -> bool:
    return any(new < old for old, new in zip(before, total))


def counts_in_full(point: Point, exports: list[list[Point]]) -> bool:
    """Judges a first total by the earlier exports of its resource and metric."""
    age = abs(point.time - point.start)
    if not point.start or point.is_scraped:
        return age <= 5 * MINUTE
    if ("rasputin.count_first_totals", "true") in point.resource:
        return True
    if point.metric.startswith(("system.", "container.")):
        return False
    without = [export[0].time for export in exports if export[0].time < point.time
               and point.stream() not in map(Point.stream, export)]
    was_seen_to_begin = any(point.time - time <= 5 * MINUTE for time in without)
    return was_seen_to_begin or age <= (60 if without and point.is_of_sdk() else 5) * MINUTE


@dataclasses.dataclass
class Chain:
    """The totals of one stream."""

    totals: dict[int, Total] = dataclasses.field(default_factory=dict)  # By their times.
    in_full: set[int] = dataclasses.field(default_factory=set)  # As the first, these would count.
    baselines: set[int] = dataclasses.field(default_factory=set)
    fall: list[Point] = dataclasses.field(default_factory=list)  # These followed the newest total.

    def offer(self, point: Point, in_full: bool) -> bool:
        """Returns False if the point is refused."""
        time, total = point.time, point.total
        while time in self.totals:
            if sum(total) <= sum(self.totals[time]):
                return not (point.start and falls(self.totals[time], total))
            time += 1
        before = max((one for one in self.totals if one < time), default=None)
        after = min((one for one in self.totals if one > time), default=None)
        if point.start and before and falls(self.totals[before], total):
            return not after and self.fall_lasts(point) and self.offer(point, in_full)
        if after and after not in self.baselines:
            # A late total adds no fall, even where falls are resets.
            low, high = self.totals[before] if before else (), self.totals[after]
            if falls(low, total) + falls(total, high) > falls(low, high):
                return False
        self.totals[time] = total
        if in_full:
            self.in_full.add(time)
        if not after:
            self.fall = []
        return True

    def fall_lasts(self, point: Point) -> bool:
        """Makes the first lower point a baseline, if lower ones have come for 5 minutes."""
        if not self.fall or point.time > self.fall[-1].time:
            self.fall.append(point)
        gaps = [new.time - old.time for old, new in zip(self.fall, self.fall[1:])]
        if sum(min(gap, 2 * MINUTE) for gap in gaps) < 5 * MINUTE:  # The rest is silence.
            return False
        first, self.fall = self.fall[0], []
        self.totals[first.time] = first.total
        self.baselines.add(first.time)
        return True

    def growths(self) -> list[Total]:
        times = sorted(self.totals)
        found = [self.totals[time] for time in times[:1] if time in self.in_full]
        for before, time in zip(times, times[1:]):
            old, new = self.totals[before], self.totals[time]
            if time not in self.baselines:
                found.append(new if falls(old, new) else tuple(b - a for a, b in zip(old, new)))
        return found
