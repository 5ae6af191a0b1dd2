# Generated from aio/member.py by client/python/generate.sh. Do not edit.
"""A member of a group of readers [L-16] [L-22]."""

import collections
import math
import time
from typing import Self

from rasputin import _log_messages
from rasputin import _protocol as protocol
from rasputin._arguments import Duration
from rasputin._deliveries import InHand
from rasputin._outages import logger
from rasputin._protocol import Message
from rasputin.blocking import _runtime as runtime
from rasputin.blocking._caller import Caller
from rasputin.blocking._tenure import Tenure
from rasputin.blocking.cursor import Cursor
from rasputin.errors import NotFoundError
from rasputin.logs import Delivery
from rasputin.operations import SetPosition

# Only a poll stores the marks and shares the partitions, so it comes before older deliveries.
_POLL_AGAIN_SECONDS = 1.0


class _Polls:
    """The state of a member. Another thread may make it leave while it polls."""

    def __init__(
        self, caller: Caller, template: Message, ttl: Duration, processing_timeout: float | None
    ) -> None:
        self.tenure = Tenure(caller, ttl)
        self._caller = caller
        self._template = template
        self._lock = runtime.Lock()
        self._cursor = b""
        self._polled_at = 0.0
        self._waiting: collections.deque[Message] = collections.deque()
        # These are the Progress of the user's delivery, and those that no poll has noted yet.
        self._in_hand: list[Message] = []
        self._processed: list[Message] = []
        self._delivery: InHand | None = None
        self._processing_timeout = processing_timeout or math.inf
        self._needs_watchdog = processing_timeout is not None
        # The delivery in hand is given up at this time.
        self._due = math.inf

    def next(self) -> list[Delivery]:
        """Returns the next delivery, or none after a poll without any."""
        with self._lock:
            if self._delivery is not None and not self._delivery.given_to_commit:
                self._processed += self._in_hand
            self._in_hand, self._due = [], math.inf
            if time.monotonic() - self._polled_at >= _POLL_AGAIN_SECONDS:
                self._waiting.clear()
            if self.tenure.lease is None or self.tenure.lease.lost:
                self._waiting.clear()
                self._processed, self._cursor = [], b""
            request = self._request()
        if not self._waiting:
            response = self.tenure.call(protocol.LOG_POLL, request, self._caller.timeout)
            if response is None:
                return []
            self._processed, self._cursor = [], response.cursor
            self._waiting.extend(response.deliveries)
            self._polled_at = time.monotonic()
        if not self._waiting:
            return []
        delivery = self._waiting.popleft()
        self._in_hand = [delivery.progress]
        self._due = time.monotonic() + self._processing_timeout
        if self._needs_watchdog:
            self._needs_watchdog = False
            self.tenure.scope.start(self._watch_handler, "member")
        converted = self._convert(delivery)
        self._delivery = InHand(converted.position)
        return [converted]

    def leave(self) -> None:
        """Notes what was processed, and revokes the lease."""
        if self.tenure.scope.inherited:
            return
        with self._lock:
            request, lease, self._processed = self._request(), self.tenure.lease, []
        try:
            if request.processed and lease is not None and not self._caller.scope.ended:
                request.lease_id, request.leaving = lease.id, True
                self._caller.call(protocol.LOG_POLL, request, None)
        except NotFoundError:
            pass  # The lease has ended, and other members have the partitions.
        finally:
            self.tenure.revoke(self._caller.timeout)

    def _watch_handler(self) -> None:
        tenure, seconds = self.tenure, self._processing_timeout
        while True:
            tenure.scope.pause(min(self._due - time.monotonic(), seconds))
            with self._lock:
                if tenure.scope.ended:
                    return
                if time.monotonic() < self._due:
                    continue
                (progress,), self._in_hand, self._due = self._in_hand, [], math.inf
                lease, tenure.lease = tenure.lease, None
            logger.warning(
                "a member of the Rasputin group %s gives up its partitions, because a delivery of "
                "partition %d is in hand for over %g s; mend the handler, or raise "
                "processing_timeout",
                self._template.group,
                progress.partition,
                seconds,
            )
            tenure.revoke_former(lease, self._caller.timeout)

    def _request(self) -> Message:
        request = protocol.LOG_POLL.request(processed=self._processed, cursor=self._cursor)
        request.MergeFrom(self._template)
        return request

    def _convert(self, delivery: Message) -> Delivery:
        progress, group = delivery.progress, self._template
        position = SetPosition(
            group.collection,
            group.stream,
            group.group,
            progress.next_offset,
            partition=progress.partition,
            claim=progress.claim,
            expected_offset=progress.expected_offset,
        )
        records = [
            one
            for batch in delivery.batches
            for one in _log_messages.records(batch, progress.partition)
        ]
        return Delivery(progress.partition, tuple(records), position, delivery.failures)


class Member(Cursor[Delivery]):
    """An endless iterator over the records of the member's share of the partitions.

    Asking for a delivery marks the former one as processed, unless its position was given to a
    commit or a transaction. Only that commit then moves the group, so the records come again if it
    fails. They also do after a transaction that has met an outage. The delivery in hand comes
    again, here or at another member, unless its position was committed. The member waits through
    outages, and joins again if its lease is lost. Use it in a `with` block: one that is only
    dropped keeps its partitions for its time to live.
    """

    def __init__(
        self, caller: Caller, template: Message, ttl: Duration, processing_timeout: float | None
    ) -> None:
        polls = self._polls = _Polls(caller, template, ttl, processing_timeout)
        super().__init__(polls.tenure.scope, polls.next)

    def close(self) -> None:
        """Leaves the group. After an error, deliveries that were marked may come again."""
        super().close()
        self._polls.leave()

    def __enter__(self) -> Self:
        return self
