"""Time series [L-11] [L-26]."""

import time

from tests.clients import faults
from tests.clients.scene import same, scenario


def metric(s):
    return dict(collection="timeseries", metric=s.prefix[:-1].decode())


def record(s, *cells):
    return s.call("timeseries_record", collection="timeseries",
                  cells=[dict(metric=metric(s)["metric"], **cell) for cell in cells])


@scenario
def values_with_a_lost_answer_count_once(s):
    s.on("Timeseries/Record", faults.lose_answer)
    assert not record(s, dict(labels={"host": "ä"}, values=[1.5, -2, 30])).refusals
    (point,) = s.call("timeseries_query", quantiles=[1], **metric(s)).points
    same(point.pick("count", "sum", "min", "max", "last"), (3, 29.5, -2, 30, 30))
    assert abs(point.quantiles[0] - 30) < 1


@scenario
def a_query_filters_groups_and_steps(s):
    minute = (int(time.time()) // 60 - 10) * 60000
    record(s, *(dict(labels={"host": host, "zone": "z"}, time_ms=minute + step * 60000, values=[1])
                for host in "abc" for step in range(3)))
    points = s.call("timeseries_query", from_ms=minute, to_ms=minute + 120000, step_ms=60000,
                    conditions=[dict(label="host", values=["b"], negated=True)], group_by=["host"],
                    **metric(s)).points
    same([point.pick("labels", "time_ms") for point in points],
         [({"host": host}, minute + step * 60000) for host in "ac" for step in range(2)])
    names = dict(collection="timeseries", metric_prefix=metric(s)["metric"])
    same([one.series for one in s.call("timeseries_metrics", **names).metrics], [3])
    same([cell["count"] for cell in s.drain("timeseries_scan", **names)], [1] * 9)


@scenario
def refused_cells_are_a_result(s):
    done = record(s, dict(values=[1]), dict(time_ms=int(time.time() + 3600) * 1000, values=[2]))
    same([refusal.pick("reason", "cells") for refusal in done.refusals], [("IN_FUTURE", [1])])


@scenario
def a_broken_query_counts_nothing_twice(s):
    record(s, dict(values=[1]))
    s.on("Timeseries/Query", faults.after(1, faults.broken))
    same(len(s.call("timeseries_query", **metric(s)).points), 1)


@scenario
def a_query_gives_the_total_of_a_gauge_with_bounds_and_notes(s):
    record(s, *(dict(labels={"host": host}, values=[0.002, level])
                for host, level in zip("abc", (100, 30, 7))))
    answer = s.call("timeseries_query", quantiles=[0.5], group_by=["nowhere"], **metric(s))
    (point,) = answer.points
    same(point.pick("total", "total_series"), (137, 3))
    assert 0.00197 < point.quantile_lows[0] <= 0.002 < point.quantile_highs[0] < 0.00203, point
    same(["`nowhere`" in note for note in answer.notes], [True])


@scenario
def series_are_deleted_in_portions(s):
    record(s, *(dict(labels={"host": host}, values=[1]) for host in "abc"))
    which = dict(conditions=[dict(label="host", values=["b"], negated=True)], **metric(s))
    same(s.call("timeseries_delete", dry_run=True, **which).series, 2)
    same(s.call("timeseries_delete", **which).pick("series", "cells"), (2, 2))
    points = s.call("timeseries_query", group_by=["host"], **metric(s)).points
    same([point.labels for point in points], [{"host": "b"}])
    s.on("Timeseries/DeleteSeries", faults.answer(dict(series=5, cells=7, next_page_token=b"on")),
         faults.answer(dict(series=1, cells=2)))
    same(s.call("timeseries_delete", **which).pick("series", "cells"), (6, 9))
    same(s.requests("Timeseries/DeleteSeries")[-1].page_token, b"on")


def use_recorder(s, **values_by_host):
    cells = [dict(metric=metric(s)["metric"], labels={"host": host}, values=values)
             for host, values in values_by_host.items()]
    done = s.call("timeseries_recorder", collection="timeseries", cells=cells)
    return done.pick("lost", "failed")


@scenario(without=("node", "ruby", "c"))
def a_recorder_counts_each_value_once_and_within_half_a_percent(s):
    small = [1e-6 * 1.07**step for step in range(101)]
    wide = [-2.0**64, -3.5, -0.004, 0, 0, 1e-15, 0.25, 1, 7e9, 7e9, 2.0**64]
    s.on("Timeseries/Record", faults.lose_answer, faults.refuse("OVERLOADED"))
    same(use_recorder(s, small=small, wide=[*wide, 1e30]), (1, True))
    first, _, repeat, *_ = requests = s.requests("Timeseries/Record")
    same(repeat, first)
    assert not any(cell.values or cell.histogram.buckets
                   for request in requests for cell in request.cells)
    for host, values in dict(small=small, wide=wide).items():
        ranks = range(0, len(values), len(values) // 10)
        (point,) = s.call("timeseries_query", conditions=[dict(label="host", values=[host])],
                          quantiles=[(rank + 0.5) / len(values) for rank in ranks],
                          **metric(s)).points
        same(tuple(map(float, point.pick("count", "min", "max", "last"))),
             (len(values), values[0], values[-1], values[-1]))
        for rank, estimate in zip(ranks, point.quantiles, strict=True):
            assert abs(estimate - values[rank]) <= 0.00502 * abs(values[rank]), (rank, point)


@scenario(without=("node", "ruby", "c"))
def a_recorder_counts_what_the_cluster_refuses_or_has_forgotten_as_lost(s):
    for fault in (faults.refuse("PERMISSION_DENIED"), faults.refuse("SESSION_EXPIRED"),
                  faults.answer(dict(refusals=[dict(cells=[0], message="too many")]))):
        s.on("Timeseries/Record", fault)
        same(use_recorder(s, a=[1]), (1, True))
    same(len(s.calls("Timeseries/Record")), 3)
