"""Reads the records of one partition or of all, and goes on behind them when its stream breaks."""

from rasputin import _log_messages
from rasputin._protocol import Message
from rasputin.aio._feed import Feed
from rasputin.logs import Record

_NO_END = 2**64 - 1


class LogReader:
    """The state of one read. The request of its feed always says where it goes on."""

    def __init__(self, feed: Feed, limit: int | None) -> None:
        self._feed = feed
        self._left = _NO_END if limit is None else limit
        # The first response decides where each partition begins and ends.
        self._next: dict[int, int] = {}
        self._ends: dict[int, int] = {}
        self._unfinished: set[int] = set()
        self._places: dict[int, Message] = {}

    async def next(self) -> list[Record] | None:
        """Returns the records of the next response, or None at the end."""
        if self._left <= 0 or (self._ends and not self._unfinished):
            return None
        response, is_first = await self._feed.read()
        request = self._feed.request
        if not is_first:
            self._feed.note_progress()
        if not self._ends:
            self._begin(response)
        history = request.history = response.history or request.history
        if response.places:
            for place in response.places:
                self._advance(place.partition, place.next_offset)
            return []
        partition = response.partition if request.all_partitions else request.partition
        until = min(self._ends[partition], self._next[partition] + self._left)
        self._advance(partition, response.next_offset)
        return [
            record
            for batch in response.batches
            for record in _log_messages.records(batch, partition, history)
            if record.offset < until
        ]

    def _begin(self, response: Message) -> None:
        request = self._feed.request
        # "From the end" must not begin again at another node, which would skip records.
        request.ClearField("start")
        request.ClearField("positions")
        request.places.extend(response.places)
        self._places = {place.partition: place for place in request.places}
        for partition, place in (self._places or {request.partition: response}).items():
            self._next[partition] = place.next_offset
            self._ends[partition] = _NO_END if request.follow else place.end_offset
            self._unfinished.add(partition)

    def _advance(self, partition: int, offset: int) -> None:
        request, end = self._feed.request, self._ends[partition]
        if request.limit:
            self._left -= min(offset, end) - min(self._next[partition], end)
            request.limit = max(self._left, 1)
        self._next[partition] = offset
        if offset >= end:
            self._unfinished.discard(partition)
        if self._places:
            self._places[partition].next_offset = offset
        else:
            request.from_offset = offset
