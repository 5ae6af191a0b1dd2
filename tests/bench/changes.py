"""Measures how many changes reach subscribers, and how late, beside etcd's watches."""

import contextlib
import math
import statistics

from results import RATE, Results, cell, ratio, table
from runner import Runner

_SIDES = ("Rasputin", "etcd")
# For each number of subscribers, so many sets are under way. With more, the backlog that is left
# for a thousand subscribers would take longer than the loop.
_OUTSTANDING = {1: 256, 100: 256, 1000: 64}
_EVENTS = "events_per_second"
# Both systems gather less at a lower rate, so each set then costs more than in the closed loop.
_PACED_SHARE = 0.1


def measure(runner: Runner) -> None:
    with contextlib.ExitStack() as stack:
        sides = (runner.start_filled(stack, "Rasputin", runner.rasputin("--autopilot=false")) +
                 runner.start_filled(stack, "etcd", runner.etcd()))

        def take_turns(load: str, flags: str) -> None:
            for _ in runner.rounds():
                for side, cluster in runner.in_turn(sides):
                    runner.measure(f"{side}/{load}", runner.loop, cluster, flags)

        for count, outstanding in _OUTSTANDING.items():
            load = f"{count} subscribers"
            flags = f"--operations set --lean-client --subscribers {count}"
            take_turns(load, f"{flags} --outstanding {outstanding}")
            reached = [runner.results.series(f"{side}/{load}", _EVENTS) for side in _SIDES]
            slower = min((statistics.median(one.values()) for one in reached if one), default=0)
            if slower > 0:
                rate = math.ceil(_PACED_SHARE * slower / count)
                take_turns(f"{load}, paced", f"{flags} --rate {rate}")


def report(results: Results) -> str:
    rows = []
    for count in _OUTSTANDING:
        for side in _SIDES:
            name = f"{side}/{count} subscribers"
            events = results.series(name, _EVENTS)
            etcd = results.series(f"etcd/{count} subscribers", _EVENTS)
            rows.append([f"{count:,}", side, cell(events), cell(ratio(events, etcd)),
                         *(cell(results.series(f"{name}, paced", field))
                           for field in (RATE, "delay_p50_ms", "delay_p99_ms")),
                         results.errors(name, f"{name}, paced")])
    return table(("subscribers", "system", "events/s", "over etcd", "paced sets/s",
                  "their delay, p50 ms", "p99 ms", "errors"), rows)
