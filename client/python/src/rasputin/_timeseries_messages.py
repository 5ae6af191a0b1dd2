"""Turns the arguments of calls on time series into messages, and the answers into results."""

import datetime
from collections.abc import Iterable, Sequence

from rasputin import _arguments as arguments
from rasputin import _protocol as protocol
from rasputin import _spent
from rasputin._kv_messages import Fields
from rasputin._protocol import Message
from rasputin.metrics import (
    Cell,
    Histogram,
    LabelCondition,
    Measurement,
    MetricInfo,
    MetricList,
    Point,
    QueryResult,
    RecordResult,
    Refusal,
)


def texts(given: str | Iterable[str]) -> list[str]:
    """Takes a single text for a list of one, not for a list of its characters."""
    return [given] if isinstance(given, str) else _spent.drain(given)


def cell_fields(measurement: Measurement) -> Fields:
    """Returns the fields of a Cell."""
    fields: Fields = {
        "metric": measurement.metric,
        "labels": dict(measurement.labels),
        "time_ms": arguments.time_ms("time", measurement.time),
        "values": arguments.listed("values", measurement.values),
    }
    if (given := measurement.histogram) is not None:
        buckets = sorted(given.buckets)
        fields["histogram"] = {
            "count": arguments.number("count", given.count),
            "sum": given.sum,
            "min": given.min,
            "max": given.max,
            "last": given.last,
            "buckets": buckets,
            "counts": [given.buckets[bucket] for bucket in buckets],
            "buckets_joined": given.buckets_joined,
        }
    return fields


def condition_fields(condition: LabelCondition) -> Fields:
    """Returns the fields of a Condition."""
    return {
        "label": condition.label,
        "values": texts(condition.values),
        "negated": condition.negated,
        "pattern": condition.pattern,
    }


def record_result(response: Message) -> RecordResult:
    """Reads a RecordResponse."""
    refusals = tuple(
        Refusal(protocol.REFUSAL_REASONS.get(one.reason, "UNKNOWN"), tuple(one.cells), one.message)
        for one in response.refusals
    )
    return RecordResult(response.version, refusals, response.early)


def _histogram(message: Message) -> Histogram:
    return Histogram(
        message.count,
        message.sum,
        message.min,
        message.max,
        message.last,
        dict(zip(message.buckets, message.counts, strict=False)),
        message.buckets_joined or 1,
        arguments.datetime_of(message.last_time_ms) if message.last_time_ms else None,
    )


def query_result(responses: Sequence[Message]) -> QueryResult:
    """Reads all responses of a query."""
    points = tuple(
        Point(
            dict(point.labels),
            arguments.datetime_of(point.time_ms),
            _histogram(point.histogram),
            tuple(point.quantiles),
            point.error,
            tuple(point.quantile_lows),
            tuple(point.quantile_highs),
            point.total if point.total_series else None,
            point.total_series,
        )
        for response in responses
        for point in response.points
    )
    last = responses[-1]
    step = datetime.timedelta(milliseconds=last.step_ms)
    start = arguments.datetime_of(last.from_ms)
    notes = tuple(note for response in responses for note in response.notes)
    return QueryResult(points, start, step, last.series, last.cells, notes)


def cell(message: Message) -> Cell:
    """Reads a stored Cell."""
    time = arguments.datetime_of(message.time_ms)
    histogram = _histogram(message.histogram)
    return Cell(message.metric, dict(message.labels), time, histogram, message.level)


def metric_list(response: Message) -> MetricList:
    """Reads a ListMetricsResponse."""
    metrics = tuple(
        MetricInfo(one.metric, one.series, {label.label: label.values for label in one.labels})
        for one in response.metrics
    )
    return MetricList(metrics, response.series, response.incomplete)
