"""Holds what a recorder has counted and not yet sent [L-26].

This module sends nothing and does not wait. Any thread may use it, also beside an event loop.
"""

import collections
import itertools
import threading
import time
from collections.abc import Callable, Iterator, Mapping

from rasputin import _arguments as arguments
from rasputin import _forks
from rasputin import _protocol as protocol
from rasputin._value_counter import VALUE_MAX, ValueCounter
from rasputin.errors import ClosedError, InvalidArgumentError, OverloadedError

# These limits are those of rasputin/timeseries/v1/timeseries.proto.
_METRIC_BYTES_MAX = 1024
_SERIES_BYTES_MAX = 2048
_LABELS_MAX = 64
_REQUEST_CELLS_MAX = 1024
# This is half of what a request may have, so that the last cell fits too.
_REQUEST_BYTES = 1 << 20
# A cell needs about so much memory beside its content.
_CELL_BYTES = 128

_Name = tuple[str, frozenset[tuple[str, str]]]
# This is a RecordRequest with one cell, and the number of its values.
WaitingCell = tuple[bytes, int]


def _check(metric: str, labels: Mapping[str, str]) -> None:
    """One bad name would make the cluster refuse all cells of its request."""
    texts = [metric, *labels, *labels.values()]
    if not all(isinstance(text, str) for text in texts):
        raise TypeError("the metric, and the names and values of its labels, must be str")
    if not all(texts):
        raise InvalidArgumentError("give the metric and each label a name")
    if len(labels) > _LABELS_MAX:
        raise InvalidArgumentError(
            f"the series has {len(labels)} labels, but the limit is {_LABELS_MAX}"
        )
    try:
        sizes = [len(text.encode()) for text in texts]
    except UnicodeError:
        raise InvalidArgumentError("write the metric and its labels in valid Unicode") from None
    if sizes[0] > _METRIC_BYTES_MAX:
        raise arguments.too_large("name of the metric", sizes[0], _METRIC_BYTES_MAX)
    if sum(sizes) > _SERIES_BYTES_MAX:
        raise arguments.too_large("metric with its labels", sum(sizes), _SERIES_BYTES_MAX)


class Series:
    """Takes the values of one metric with its labels. Any thread or task may use it."""

    def __init__(self, tally: "Tally", name: _Name) -> None:
        self._tally = tally
        self._name = name
        # The tally lists the series exactly while this is set.
        self._values: ValueCounter | None = None

    def add(self, value: float) -> None:
        """Counts a value at the present time, and never waits for the cluster.

        NaN and values further than 2**64 from 0 are lost instead.
        """
        if not _forks.mark[0]:
            _forks.notice()
        tally = self._tally
        if not -VALUE_MAX <= value <= VALUE_MAX:
            problem = "a value is NaN, infinite or further than 2**64 from 0: leave it out"
            tally.lose(1, InvalidArgumentError(problem))
            return
        with tally.lock:
            now_ms = time.time_ns() // 1_000_000
            values = self._values
            if values is None or not 0 <= now_ms - values.start_ms < tally.interval_ms:
                values = tally.counter_of(self, now_ms)
            if values is None:
                return
            values.add(float(value), now_ms)
        if not tally.sends:
            tally.start_sending()


class Tally:
    """The series that have values, the cells that wait, and the losses."""

    def __init__(
        self, interval_ms: int, bytes_max: int, series_max: int, start_sending: Callable[[], None]
    ) -> None:
        self.interval_ms = interval_ms
        self._bytes_max = bytes_max
        self._series_max = series_max
        self.start_sending = start_sending
        self.closed = False
        self._listed: dict[_Name, Series] = {}
        self.start_afresh()

    def start_afresh(self) -> None:
        """Drops all values in the child of a fork, because its parent sends them [L-4]."""
        # The handler of a signal may add a value while its thread has the lock.
        self.lock = threading.RLock()
        for series in self._listed.values():
            series._values = None
        self._listed = {}
        # A cell stays here until its request has ended.
        self.cells: collections.deque[WaitingCell] = collections.deque()
        self._bytes = self.settled = self.lost = 0
        # These are the causes of the first loss since the last report, and of the last loss.
        self._cause: Exception | None = None
        self.latest: Exception | None = None
        self.sends = False

    def series(self, metric: str, labels: Mapping[str, str]) -> Series:
        """Returns the listed series of this name, or else one that its first value will list."""
        labels = {label: value for label, value in labels.items() if value != ""}
        name = metric, frozenset(labels.items())
        if (listed := self._listed.get(name)) is not None:
            return listed
        _check(metric, labels)
        return Series(self, name)

    def counter_of(self, series: Series, now_ms: int) -> ValueCounter | None:
        """Returns where a value counts, or notes its loss. The caller has the lock."""
        name = series._name
        if name in self._listed:
            series = self._listed[name]
            self._hand_over(series, now_ms)
        if series._values is not None:
            return series._values
        if self.closed:
            self.lose(1, ClosedError("the recorder is closed"))
        elif len(self._listed) >= self._series_max:
            advice = "use labels with fewer values, or raise series_max"
            self.lose(1, OverloadedError(f"too many series have values: {advice}"))
        else:
            values = ValueCounter(now_ms - now_ms % self.interval_ms)
            self._listed[name], series._values = series, values
        return series._values

    def hand_over_ended(self) -> Iterator[None]:
        """Turns the values of ended intervals into cells, and forgets their series.

        It yields after each series, so that many do not hold up an event loop.
        """
        for series in self._listed.copy().values():
            with self.lock:
                self._hand_over(series, time.time_ns() // 1_000_000)
            yield

    def hand_over_all(self) -> None:
        """Does the same for unfinished intervals too, and at once."""
        with self.lock:
            listed = self._listed.copy()
        for series in listed.values():
            with self.lock:
                self._hand_over(series, -1)

    def _hand_over(self, series: Series, now_ms: int) -> None:
        """An interval has also ended if the clock was set back."""
        values = series._values
        if values is None or 0 <= now_ms - values.start_ms < self.interval_ms:
            return
        series._values = None
        del self._listed[series._name]
        if not values.count:
            return
        metric, labels = series._name
        cell = {"metric": metric, "labels": dict(labels), "time_ms": values.last_ms}
        cell["histogram"] = values.histogram_fields()
        encoded = protocol.TIMESERIES_RECORD.request(cells=[cell]).SerializeToString()
        if self._bytes + len(encoded) + _CELL_BYTES > self._bytes_max:
            advice = "check that it serves, or raise backlog_bytes_max"
            self.lose(
                values.count, OverloadedError(f"too many cells wait for the cluster: {advice}")
            )
        else:
            self._bytes += len(encoded) + _CELL_BYTES
            self.cells.append((encoded, values.count))

    def first_cells(self) -> list[WaitingCell]:
        """Returns the cells of the next request."""
        with self.lock:
            cells = list(itertools.islice(self.cells, _REQUEST_CELLS_MAX))
        sizes = itertools.accumulate((len(encoded) for encoded, _ in cells), initial=0)
        return [cell for cell, size in zip(cells, sizes, strict=False) if size < _REQUEST_BYTES]

    def settle(self, count: int, error: Exception | None) -> None:
        """Removes the first cells. With an error, they are lost."""
        with self.lock:
            for _ in range(count):
                encoded, values = self.cells.popleft()
                self._bytes -= len(encoded) + _CELL_BYTES
                if error is not None:
                    self.lose(values, error)
            self.settled += count

    def lose(self, values: int, cause: Exception) -> None:
        """Counts lost values."""
        with self.lock:
            self.lost += values
            self._cause, self.latest = self._cause or cause, cause

    def take_cause(self) -> Exception | None:
        """Says why values were lost since the last call."""
        with self.lock:
            cause, self._cause = self._cause, None
        return cause
