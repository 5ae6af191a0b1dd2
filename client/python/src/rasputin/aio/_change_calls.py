"""The client's calls for subscriptions, named subscribers and watches."""

import datetime
import math

from rasputin import _arguments as arguments
from rasputin import _protocol as protocol
from rasputin._arguments import Data, Duration, Position
from rasputin._protocol import Message
from rasputin._signatures import checked
from rasputin.aio._caller import Caller
from rasputin.aio._changes import Wait, Watch
from rasputin.aio.cursor import Cursor
from rasputin.aio.subscription import Subscription
from rasputin.errors import InvalidArgumentError
from rasputin.operations import Interval
from rasputin.results import Entry, SubscriberInfo, WaitResult


def _subscriber_info(one: Message) -> SubscriberInfo:
    lag = datetime.timedelta(milliseconds=one.lag_ms)
    return SubscriberInfo(one.name, one.user, one.start, one.end, one.complete_to, lag)


@checked
class ChangeCalls:
    """The part of `Client` that tells of changes."""

    _caller: Caller

    def subscribe(
        self,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        after: Position | None = None,
        after_version: int | None = None,
        name: str | None = None,
        previous: bool = False,
        by_key: bool = False,
        keys_only: bool = False,
        collection: str = "",
        timeout: Duration | None = None,
    ) -> Subscription:
        """Returns every change of some keys once, in batches of whole transactions.

        At most one of `after`, `after_version` and `name` says where the changes begin. Without
        any, they include every write that begins after this call has returned; with asyncio, await
        the call. The first batch is empty, and later ones may be empty too. `HistoryGoneError`
        means that the changes are no longer kept, or that the position belongs to another cluster,
        collection or history.

        Args:
            prefix: Only keys with this prefix count.
            start: Only keys from this one on count.
            end: Only keys before this one count.
            after: Goes on behind the saved `position` of a batch.
            after_version: Begins above the version of a snapshot. Do not save a version to resume
                with it, because another cluster would accept it.
            name: Goes on where this subscriber has stopped; see `create_subscriber`. The keys must
                be the same as there. Call `Subscription.acknowledge` for each processed batch.
            previous: Each change also has what its key held before.
            by_key: Only the changes of each key are in order, and those above `complete_to` may
                come again.
            keys_only: Leaves the values out.
            collection: The name of the collection. Without it, that is "default".
            timeout: The subscription fails when no node has served it for this long.
        """
        if (after, after_version, name).count(None) < 2:
            raise InvalidArgumentError("give at most one of after, after_version and name")
        first, last = arguments.interval(prefix, start, end)
        request = protocol.SUBSCRIBE.request(
            collection=collection,
            start=first,
            end=last,
            position="" if after is None else arguments.position(after),
            after=arguments.version("after_version", after_version),
            name="" if name is None else arguments.subscriber_name(name),
            previous=previous,
            by_key=by_key,
            keys_only=keys_only,
        )
        return Subscription(self._caller, request, self._caller.seconds(timeout))

    async def create_subscriber(
        self,
        name: str,
        *,
        prefix: Data | None = None,
        start: Data | None = None,
        end: Data | None = None,
        after: Position | None = None,
        collection: str = "",
        timeout: Duration | None = None,
    ) -> SubscriberInfo:
        """Makes a subscriber of some keys, whose position the cluster stores.

        It begins now, or behind the position `after`. To begin with a copy of its keys, scan them
        at the result's `complete_to`. The name belongs to the caller and the collection, and has 1
        to 64 letters, digits, dots, hyphens and underscores. A name in use raises
        `AlreadyExistsError`. The collection needs a `history_retention`, which bounds how long the
        subscriber may pause.
        """
        first, last = arguments.interval(prefix, start, end)
        request = protocol.SUBSCRIBER_CREATE.request(
            collection=collection,
            name=arguments.subscriber_name(name),
            start=first,
            end=last,
            position="" if after is None else arguments.position(after),
        )
        response = await self._caller.write(protocol.SUBSCRIBER_CREATE, request, timeout)
        return _subscriber_info(response.subscriber)

    async def list_subscribers(
        self, *, collection: str = "", timeout: Duration | None = None
    ) -> list[SubscriberInfo]:
        """Returns the caller's subscribers, or with the right `inspect` those of all users."""
        request = protocol.SUBSCRIBER_LIST.request(collection=collection)
        response = await self._caller.call(protocol.SUBSCRIBER_LIST, request, timeout)
        return list(map(_subscriber_info, response.subscribers))

    async def remove_subscriber(
        self, name: str, *, collection: str = "", timeout: Duration | None = None
    ) -> bool:
        """Removes one of the caller's subscribers with its position, and tells if it existed."""
        method = protocol.SUBSCRIBER_REMOVE
        request = method.request(collection=collection, name=arguments.subscriber_name(name))
        return bool((await self._caller.write(method, request, timeout)).found)

    def watch(
        self, key: Data, *, collection: str = "", timeout: Duration | None = None
    ) -> Cursor[Entry | None]:
        """Returns the present state of a key, and then each newer one that it finds.

        None says that the key is absent. States that follow each other quickly may be skipped.
        """
        watch = Watch(self._caller, collection, arguments.key(key), self._caller.seconds(timeout))
        return Cursor(watch.scope, watch.next)

    async def wait_for_change(
        self,
        key: Data | Interval,
        *,
        after: int | None = None,
        wait: Duration | None = None,
        collection: str = "",
        timeout: Duration | None = None,
    ) -> WaitResult:
        """Waits until a key or an interval has changed. It may report a change too many.

        Args:
            key: The key, or an interval.
            after: Waits for a change above this version. Without it, the wait is from now on.
            wait: Returns a false result after this time. Without it, the wait has no end.
            collection: The name of the collection, unless the interval has one.
            timeout: The wait fails when no node has answered for this long.
        """
        request = protocol.WATCH.request(collection=collection)
        request.after = arguments.version("after", after)
        if isinstance(key, Interval):
            request.key, request.end = arguments.interval(key.prefix, key.start, key.end)
            request.to_end = not request.end
            request.collection = key.collection or collection
            if b"" < request.end <= request.key:
                raise InvalidArgumentError("the interval is empty, so it would never change")
        else:
            request.key = arguments.key(key)
        seconds = math.inf if wait is None else arguments.seconds("wait", wait)
        caller = self._caller
        return await Wait(caller, caller.scope, request, seconds).run(caller.seconds(timeout))
