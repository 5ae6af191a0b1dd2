"""The arguments and results of calls on time series."""

import datetime
from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field

from rasputin._arguments import Time
from rasputin._signatures import checked_with_init


@checked_with_init
@dataclass(frozen=True, slots=True)
class Histogram:
    """Describes a set of values.

    Attributes:
        count: The number of values.
        sum: Their sum.
        min: The least value.
        max: The greatest value.
        last: The value with the latest time.
        buckets: The number of values in each bucket that has any. A value v has the number
            round(100 ln(1 + |v|)) with the sign of v. Its bucket is number // buckets_joined.
        buckets_joined: This many numbers count as one bucket.
        last_time: The time of `last`. Only results have it.
    """

    count: int
    sum: float
    min: float
    max: float
    last: float
    buckets: Mapping[int, int] = field(default_factory=dict)
    buckets_joined: int = 1
    last_time: datetime.datetime | None = None


@checked_with_init
@dataclass(frozen=True, slots=True)
class Measurement:
    """Values to record for one series.

    Attributes:
        metric: The name of the metric.
        values: Single values.
        labels: The labels of the series.
        time: The time of the values. None means now.
        histogram: Further values, which are already counted.
    """

    metric: str
    values: Sequence[float] = ()
    _: KW_ONLY
    labels: Mapping[str, str] = field(default_factory=dict)
    time: Time | None = None
    histogram: Histogram | None = None


@dataclass(frozen=True, slots=True)
class Refusal:
    """The measurements that were left out for one reason.

    Attributes:
        reason: It is "TOO_OLD", "IN_FUTURE", "TOO_MANY_SERIES", or "UNKNOWN" for a newer reason.
        indexes: Their places in the call.
        message: A sentence that says what to do.
    """

    reason: str
    indexes: tuple[int, ...]
    message: str


@dataclass(frozen=True, slots=True)
class RecordResult:
    """All but the refused measurements count. With `early`, only the leader has them so far."""

    version: int
    refusals: tuple[Refusal, ...]
    early: bool


@checked_with_init
@dataclass(frozen=True, slots=True)
class LabelCondition:
    """A label has one of these values, or with `negated` none of them.

    In the place of values, a `pattern` in the syntax of RE2 can match the whole value.
    """

    label: str
    values: str | Sequence[str] = ()
    _: KW_ONLY
    negated: bool = False
    pattern: str = ""


@dataclass(frozen=True, slots=True)
class Point:
    """The values of one group in one step.

    Attributes:
        labels: The labels of `group_by` that the group has.
        time: The beginning of the step.
        histogram: The values. It has buckets only if the query asked for them.
        quantiles: The quantiles of the query, in its order.
        error: A quantile with the true value v is off by at most error * |v|.
        quantile_lows: The true value of each quantile is not below these.
        quantile_highs: It is not above these.
        total: The sum of the last values of the series, which is the figure for a gauge. The
            counters and histograms of OpenTelemetry have none.
        total_series: The number of those series.
    """

    labels: Mapping[str, str]
    time: datetime.datetime
    histogram: Histogram
    quantiles: tuple[float, ...]
    error: float
    quantile_lows: tuple[float, ...] = ()
    quantile_highs: tuple[float, ...] = ()
    total: float | None = None
    total_series: int = 0


@dataclass(frozen=True, slots=True)
class QueryResult:
    """The answer to a query.

    Attributes:
        points: The points that have values, ordered by group and then by time.
        start: The query's start after rounding.
        step: The query's step after rounding.
        series: The number of series that meet the conditions.
        cells: The number of cells that were added up.
        notes: Sentences for people about what may surprise, such as a label that no series has.
    """

    points: tuple[Point, ...]
    start: datetime.datetime
    step: datetime.timedelta
    series: int
    cells: int
    notes: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class DeletedSeries:
    """Counts what was deleted, without portions whose answers were lost."""

    series: int
    cells: int


@dataclass(frozen=True, slots=True)
class Cell:
    """What is stored for a series in the interval that begins at `time`, at one level."""

    metric: str
    labels: Mapping[str, str]
    time: datetime.datetime
    histogram: Histogram
    level: int


@dataclass(frozen=True, slots=True)
class MetricInfo:
    """The number of a metric's series, and of the values of its ten most varied labels."""

    metric: str
    series: int
    labels: Mapping[str, int]


@dataclass(frozen=True, slots=True)
class MetricList:
    """The metrics with most series. If it is `incomplete`, a longer prefix shows the others."""

    metrics: tuple[MetricInfo, ...]
    series: int
    incomplete: bool
