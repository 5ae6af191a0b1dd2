# Generated from aio/timeseries.py by client/python/generate.sh. Do not edit.
"""The calls on a collection of time series."""

from collections.abc import Iterable

from rasputin import _arguments as arguments
from rasputin import _failure, _spent
from rasputin import _protocol as protocol
from rasputin import _timeseries_messages as messages
from rasputin._arguments import Duration, Time
from rasputin._kv_messages import set_read_options
from rasputin._protocol import Message
from rasputin._signatures import checked
from rasputin.blocking._caller import Caller, encode
from rasputin.blocking._draining import draining
from rasputin.blocking._nodes import Link
from rasputin.blocking._scope import Scope
from rasputin.blocking.cursor import Cursor, paged
from rasputin.blocking.recorder import Recorder
from rasputin.metrics import (
    Cell,
    DeletedSeries,
    LabelCondition,
    Measurement,
    MetricList,
    QueryResult,
    RecordResult,
)


@checked
class TimeSeries:
    """The metrics in one collection."""

    def __init__(self, caller: Caller, collection: str) -> None:
        self._caller = caller
        self._collection = collection

    @draining
    def record(
        self,
        measurements: Iterable[Measurement],
        *,
        quorum: bool = False,
        timeout: Duration | None = None,
    ) -> RecordResult:
        """Records up to 1,024 measurements. The result names those that were refused.

        The call is not atomic. `quorum` rules out a leader-only acknowledgement.
        """
        request = protocol.TIMESERIES_RECORD.request(
            collection=self._collection,
            cells=[messages.cell_fields(one) for one in _spent.drain(measurements)],
            durability=protocol.DURABILITY_QUORUM if quorum else 0,
        )
        response = self._caller.write(protocol.TIMESERIES_RECORD, request, timeout)
        return messages.record_result(response)

    def recorder(
        self,
        *,
        interval: Duration = 10,
        backlog_bytes_max: int = 64 << 20,
        series_max: int = 100_000,
    ) -> Recorder:
        """Returns a recorder, which counts values in memory and sends them once an interval.

        `interval` should be that of the collection's first level. `backlog_bytes_max` bounds the
        cells that wait for the cluster, and `series_max` the series that have had values in the
        last two intervals. Values beyond these bounds are lost.
        """
        return Recorder(
            self._caller,
            self._collection,
            arguments.milliseconds("interval", arguments.timeout("interval", interval)),
            arguments.number("backlog_bytes_max", backlog_bytes_max, least=1),
            arguments.number("series_max", series_max, least=1),
        )

    @draining
    def query(
        self,
        metric: str,
        *,
        where: Iterable[LabelCondition] = (),
        start: Time | None = None,
        end: Time | None = None,
        step: Duration | None = None,
        quantiles: Iterable[float] = (),
        group_by: str | Iterable[str] = (),
        with_buckets: bool = False,
        at: int | None = None,
        at_least_version: int | None = None,
        timeout: Duration | None = None,
    ) -> QueryResult:
        """Adds up the values of a metric by group and step.

        A series counts if it meets all conditions of `where`, and a cell if it begins from `start`
        to before `end`. Without a `step` there is one. Series that agree in the labels of
        `group_by` form a group. Each of the `quantiles` lies from 0 to 1.
        """
        request = protocol.TIMESERIES_QUERY.request(
            collection=self._collection,
            metric=metric,
            conditions=[messages.condition_fields(one) for one in _spent.drain(where)],
            from_ms=arguments.time_ms("start", start),
            to_ms=arguments.time_ms("end", end),
            step_ms=arguments.milliseconds("step", step or None),
            quantiles=_spent.drain(quantiles),
            group_by=messages.texts(group_by),
            with_buckets=with_buckets,
        )
        set_read_options(request, at, None, False, at_least_version)
        return messages.query_result(self._query(encode(request), timeout))

    def scan(
        self, *, prefix: str = "", at: int | None = None, timeout: Duration | None = None
    ) -> Cursor[Cell]:
        """Returns the stored cells of the metrics with this prefix, by series and time.

        Without `at`, the scan can miss values that move to a coarser level meanwhile.
        """
        caller, method = self._caller, protocol.TIMESERIES_SCAN
        request = method.request(collection=self._collection, prefix=prefix)
        request.at = arguments.version("at", at)

        def fetch(scope: Scope) -> tuple[Iterable[Cell], bool]:
            response = caller.call(method, request, timeout, scope=scope)
            request.page_token = response.next_page_token
            return map(messages.cell, response.cells), bool(response.next_page_token)

        return paged(caller, fetch)

    def list_metrics(self, *, prefix: str = "", timeout: Duration | None = None) -> MetricList:
        """Counts the series of the metrics with this prefix."""
        method = protocol.TIMESERIES_METRICS
        request = method.request(collection=self._collection, prefix=prefix)
        return messages.metric_list(self._caller.call(method, request, timeout))

    def delete_series(
        self,
        metric: str,
        *,
        where: Iterable[LabelCondition] = (),
        dry_run: bool = False,
        timeout: Duration | None = None,
    ) -> DeletedSeries:
        """Deletes the series of a metric that meet all conditions, with all their cells.

        It works in portions, which each have the timeout. After any error some series may be gone,
        and the call is safe to repeat. `dry_run` only counts the series.
        """
        caller, method = self._caller, protocol.TIMESERIES_DELETE
        # An emptied iterator would match all series, so not even a dry run leaves it usable.
        with _spent.Call():
            conditions = [messages.condition_fields(one) for one in _spent.drain(where)]
        request = method.request(
            collection=self._collection, metric=metric, conditions=conditions, dry_run=dry_run
        )
        series = cells = 0
        while True:
            portion = caller.call(method, request, timeout, write=not dry_run)
            series, cells = series + portion.series, cells + portion.cells
            request.page_token = portion.next_page_token
            if not request.page_token:
                return DeletedSeries(series, cells)

    def _query(self, request: bytes, timeout: Duration | None) -> list[Message]:
        """A query cannot be continued, so one attempt may take the whole timeout."""
        caller, method = self._caller, protocol.TIMESERIES_QUERY

        def attempt(link: Link, seconds: float) -> list[Message]:
            responses = []
            with link.stream(caller.scope, method.path, request, seconds) as stream:
                while (response := stream.read()) is not None:
                    responses.append(method.response.FromString(response))
            if not responses:
                raise _failure.early_end()
            return responses

        return caller.run(caller.attempts(timeout), attempt, None, caller.seconds(timeout))
