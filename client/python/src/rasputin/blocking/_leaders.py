# Generated from aio/_leaders.py by client/python/generate.sh. Do not edit.
"""Finds the leaders of keys, and connects to them [L-17] [L-18].

A worker does that, and exists only meanwhile. Calls use only links that are established, so none
waits for it. A node forwards what it does not lead, so only a lookup reveals a stale route.
"""

import contextlib
import functools
import math
import time

from rasputin import _endpoints, _routes
from rasputin import _protocol as protocol
from rasputin._endpoints import Address
from rasputin._failure import Failure
from rasputin._outages import logger
from rasputin._protocol import Message
from rasputin.blocking import _runtime as runtime
from rasputin.blocking._nodes import Link, Nodes
from rasputin.blocking._roll_call import RollCall
from rasputin.blocking._scope import Scope

_LOOKUP_SECONDS = 3.0
_NAME_POLL_SECONDS = 0.005
# While lookups bring no news, only one in this many requests may begin one, and only after this
# time. The number is a prime, so that a program which takes its keys in turn has each of them
# chosen.
_USES_PER_LOOKUP = 61
_SECONDS_PER_LOOKUP = 0.05
# Leaders often move together, so after news this many lookups follow without those pauses.
_LOOKUPS_AFTER_NEWS = 16
# They must do so within this time, or rare bursts would spend them all on their first key.
_SECONDS_AFTER_NEWS = 2.0


class Leaders:
    """The routes of a client in one process, and its links to leaders.

    Unless it is `forced`, it calls leaders only once an endpoint has proved to be no proxy.
    """

    def __init__(self, nodes: Nodes, roll_call: RollCall, scope: Scope, *, forced: bool) -> None:
        self._nodes = nodes
        self._roll_call = roll_call
        self._scope = scope
        self._routes = _routes.Routes()
        self._lock = runtime.Lock()
        self._worker: runtime.Worker | None = None
        # Threads share the count without the lock, because a lost update only delays a lookup.
        # The first one waits too, because a link to a leader costs more than a few calls save.
        self._uses_left = _USES_PER_LOOKUP
        self._calm_until = -math.inf
        self._calm = False
        # Only the worker changes what follows.
        self._may_route = forced
        self._links: dict[str, Link] = {}
        self._avoided_until: dict[str, float] = {}
        self._eager_lookups = 0
        self._eager_until = -math.inf

    def find(self, collection: str, key: bytes) -> Link | None:
        """Returns the link to the leader of a key, if any. `serves` must confirm it before use."""
        collection = collection or "default"
        address, due = self._routes.find(collection, key)
        link = self._links.get(address)
        if link is not None and (link.broken or not self._roll_call.is_calm()):
            link = None
        self._uses_left -= 1
        if self._uses_left <= 0:
            self._uses_left = _USES_PER_LOOKUP if self._calm else 0
            now = time.monotonic()
            if now >= due and not (self._calm and now < self._calm_until):
                self._begin_lookup(collection, key, link)
        return link

    def find_for(self, request: Message) -> Link | None:
        """Does the same for a request. Any replica can answer a read of an older state."""
        if type(request) is protocol.GET.request and (request.at or request.staleness_max_ms):
            return None
        return self.find(request.collection, request.key)

    def serves(self, link: Link) -> bool:
        """Tells whether a link still has the connection that was checked. If not, it never will."""
        if link.broken or self._nodes.is_outdated(link) or not link.connection.is_ready():
            link.broken = True
        return not link.broken

    def _begin_lookup(self, collection: str, key: bytes, leader: Link | None) -> None:
        with self._lock:
            if self._scope.ended or (self._worker and runtime.is_running(self._worker)):
                return
            # The node that gets the key's requests must have found the leader.
            link = leader or self._nodes.established_link()
            if link is None or not self._roll_call.admits(link):
                return
            self._calm, self._calm_until = True, time.monotonic() + _SECONDS_PER_LOOKUP
            request = protocol.LOOKUP_RANGE.request(collection=collection, key=key)
            # A process that is ending, or has too many threads, gets no further one.
            with contextlib.suppress(RuntimeError):
                self._worker = self._scope.start(
                    functools.partial(self._look_up, link, request), "leaders"
                )

    def _look_up(self, link: Link, request: Message) -> None:
        try:
            # Only the worker asks, since a signal can leave a user's thread with a lock of gRPC.
            if link.direct and not self.serves(link):
                endpoint = self._nodes.established_link()
                if endpoint is None or not self._roll_call.admits(endpoint):
                    return
                link = endpoint
            self._learn(request, self._ask(link, request))
        except Exception as error:
            # It may be that of an interceptor. The routes stay, and a later call asks again.
            logger.debug("a lookup of a leader at %s has failed: %r", link.address, error)

    def _ask(self, link: Link, request: Message) -> Message:
        method = protocol.LOOKUP_RANGE
        answer = link.call(self._scope, method.path, request.SerializeToString(), _LOOKUP_SECONDS)
        return method.response.FromString(answer)

    def _learn(self, request: Message, answer: Message) -> None:
        start, end = _routes.interval_of(answer)
        if request.key < start or (end and request.key >= end):
            return
        cluster = answer.cluster_id
        self._drop_links(cluster)
        self._may_route = self._may_route or self._names_an_endpoint(answer)
        # Without an id, nothing could prove where an address leads.
        leader = _routes.leader_of(answer) if cluster and self._may_route else ""
        news = self._routes.learn(request.collection, start, end, leader, time.monotonic())
        if leader and leader not in self._links and leader not in self._avoided_until:
            self._connect(leader, cluster, request)
        self._eager_lookups = _LOOKUPS_AFTER_NEWS if news else max(self._eager_lookups - 1, 0)
        if news:
            self._eager_until = time.monotonic() + _SECONDS_AFTER_NEWS
        if self._eager_lookups and time.monotonic() < self._eager_until:
            self._calm, self._uses_left = False, 0

    def _names_an_endpoint(self, answer: Message) -> bool:
        """An address that is no endpoint is avoided, so its name is not looked up each time."""
        rotation = self._nodes.rotation
        ports = {one.rpartition(":")[2] for one in rotation.endpoints}
        targets = {one.target for one in rotation.addresses}
        for address in _routes.addresses_in(answer):
            if address.rpartition(":")[2] not in ports or address in self._avoided_until:
                continue
            if address in rotation.endpoints or any(
                one.target in targets for one in self._addresses_of(address)
            ):
                self._avoided_until.clear()
                return True
            self._avoided_until[address] = time.monotonic() + _endpoints.AVOID_SECONDS
        return False

    def _ways_to(self, leader: str) -> list[Address]:
        """Returns the addresses at which a leader may be called, and prefers the endpoints'."""
        rotation = self._nodes.rotation
        if leader in rotation.endpoints:
            return self._addresses_of(leader)
        found = self._addresses_of(leader)
        targets = {one.target for one in found}
        return [one for one in rotation.addresses if one.target in targets] + found

    def _addresses_of(self, endpoint: str) -> list[Address]:
        found, end = _endpoints.begin_lookup(endpoint), time.monotonic() + _LOOKUP_SECONDS
        while not found.done() and not self._scope.ended and time.monotonic() < end:
            self._scope.pause(_NAME_POLL_SECONDS)
        return found.result() if found.done() else []

    def _drop_links(self, cluster: int) -> None:
        """Drops those that have failed, and those of a cluster that the endpoints have left."""
        for leader, link in list(self._links.items()):
            if not self.serves(link) or link.cluster != cluster:
                del self._links[leader]
                self._avoided_until[leader] = link.avoided_until
                self._nodes.retire_direct(link)
        now = time.monotonic()
        self._avoided_until = {one: end for one, end in self._avoided_until.items() if now < end}
        self._nodes.close_retired()

    def _connect(self, leader: str, cluster: int, request: Message) -> None:
        """The leader must tell the same cluster id [L-18]."""
        try:
            for address in self._ways_to(leader):
                link = self._nodes.open_direct(address, cluster)
                try:
                    if (self._ask(link, request)).cluster_id == cluster:
                        link.established = True
                        self._links[leader] = link
                        return
                except Failure as failure:
                    logger.debug("the leader at %s cannot be used: %s", address, failure.message)
                finally:
                    if not link.established:
                        self._nodes.retire_direct(link)
        finally:
            if leader not in self._links:
                self._avoided_until[leader] = time.monotonic() + _endpoints.AVOID_SECONDS
                self._nodes.close_retired()
