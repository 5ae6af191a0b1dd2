"""What a scenario works with: a driver, three nodes with their script, and the real servers."""

import errno
import pathlib
import secrets
import tempfile
import time
from typing import Callable, NamedTuple

from tests.clients import proxy
from tests.clients.driver import PATIENCE_SECONDS, error_of, result_of
from tests.clients.relay import Relay

# With these times, a busy machine causes no attempt that the scenario does not expect.
_PATIENT = dict(timeout_ms=30000, attempt_timeout_ms=15000)


class Scenario(NamedTuple):
    play: Callable
    without: tuple  # These languages have nothing that the scenario could test.


SCENARIOS = {}


class NotApplicable(Exception):
    """The language has nothing that the scenario could test."""


class NotPermitted(Exception):
    """The system does not allow what the scenario needs."""


def scenario(play=None, without=()):
    if play is None:
        return lambda play: scenario(play, without)
    assert play.__name__ not in SCENARIOS
    SCENARIOS[play.__name__] = Scenario(play, without)
    return play


def same(actual, expected):
    assert actual == expected, f"got {str(actual)[:500]}, expected {str(expected)[:500]}"


def until(condition, what, pause=0.01):
    end = time.monotonic() + PATIENCE_SECONDS
    while not (result := condition()):
        assert time.monotonic() < end, f"waited in vain for {what}"
        time.sleep(pause)
    return result


class Scene:
    """It begins with a client of all three nodes. `prefix` belongs to this scene alone."""

    def __init__(self, language, driver, servers, upstream, direct):
        self.language, self.driver, self.servers, self.direct = language, driver, servers, direct
        self.prefix = secrets.token_hex(6).encode() + b"/"
        self.key = self.prefix + b"key"
        self._script = proxy.Script()
        self.nodes = [proxy.Node(upstream, self._script) for _ in range(3)]
        self._relays = []
        self._folder = tempfile.TemporaryDirectory()
        self.folder = pathlib.Path(self._folder.name)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node in self.nodes:
            node.stop()
        for relay in self._relays:
            relay.release()
        self._folder.cleanup()

    def connect(self, nodes=None, **options):
        endpoints = [node.address for node in nodes or self.nodes]
        self.call("connect", **{"endpoints": endpoints, **_PATIENT, **options})

    def add_node(self, **options):
        self.nodes.append(proxy.Node(self.nodes[0].upstream, self._script, **options))
        return self.nodes[-1]

    def add_secure_node(self):
        return self.add_node(certs_dir=self.servers.certs / "localhost")

    def add_relay(self, target, **options):
        """Returns an open relay to an address of 127.0.0.1."""
        self._relays.append(Relay(int(target.split(":")[1]), **options))
        self._relays[-1].open()
        return self._relays[-1]

    def behind_name(self, name, targets):
        """Returns an endpoint with this name, and for each of its addresses a relay to a target."""
        first, *others = self.driver.hosts.addresses[name]
        while True:
            relays = [self.add_relay(targets[0], host=first)]
            try:
                relays += [self.add_relay(target, host=host, port=relays[0].port)
                           for host, target in zip(others, targets[1:], strict=True)]
                return f"{name}:{relays[0].port}", relays
            except OSError as error:
                if error.errno != errno.EADDRINUSE:
                    raise

    def node_in_use(self):
        """Makes a call, which also pays for the connection and for a slow start of the runtime."""
        self.call("get", key=self.prefix + b"probe", timeout_ms=_PATIENT["timeout_ms"])
        node = self.calls("Kv/Get")[-1].node
        self._script.calls.clear()
        return node

    def on(self, name, *faults):
        """Gives each of the next calls of this name one fault, at whichever node it arrives."""
        self._script.queued[name].extend(faults)

    def always(self, name, fault):
        self._script.lasting[name] = fault

    def calls(self, name=None):
        return [call for call in self._script.calls if name in (None, call.name)]

    def requests(self, name):
        return [call.request for call in self.calls(name)]

    def call(self, op, **fields):
        return self.driver.call(op, **fields)

    def refused(self, reason, op, **fields):
        """Returns the error of a command that must fail for this reason, with a known outcome."""
        return self.check_refused(reason, self.driver.ask(op, **fields))

    def check_refused(self, reason, answer):
        error = error_of(answer)
        assert (error.reason or error.code) == reason and not error.outcome_unknown, \
            f"expected {reason} with a known outcome, got {error}"
        return error

    def unknown(self, op, **fields):
        return self.check_unknown(self.driver.ask(op, **fields))

    def check_unknown(self, answer):
        error = error_of(answer)
        assert error.outcome_unknown, f"expected an unknown outcome, got {error}"
        if self.language != "cpp":
            assert error.code == "UNKNOWN", error
            assert error.reason in ("OUTCOME_UNKNOWN", "SESSION_EXPIRED"), error
        return error

    def take(self, count):
        """Returns exactly so many items of the open iterator."""
        got = self.call("next", count=count)
        assert len(got["items"]) == count and not got.error, str(got)[:600]
        return got["items"]

    def drain(self, op=None, **fields):
        """Returns the remaining items of the open iterator, or all of a new one."""
        if op:
            self.call(op, **fields)
        got = self.call("next", count=100000)
        assert got.ended and not got.error, str(got)[-600:]
        return got["items"] or []

    def drain_to_error(self, op, **fields):
        """Returns the items of a new iterator that must fail, and an answer with its error."""
        opened = self.driver.ask(op, **fields)
        if opened.error:
            return [], opened
        got = result_of(self.driver.ask("next", count=100000))
        error_of(got)
        return got["items"] or [], got

    def put(self, key, value=b"v", **fields):
        """Writes past the library, and returns the version."""
        return self.direct.ok("KvService/Set", key=key, value=value, **fields).version

    def put_rows(self, count):
        keys = [self.prefix + b"%05d" % number for number in range(count)]
        for first in range(0, count, 1000):
            self.direct.ok("KvService/Batch", operations=[
                {"set": dict(key=key, value=key)} for key in keys[first:first + 1000]])
        return keys

    def create(self, collection, kind="KV"):
        """Creates a collection past the library."""
        self.direct.ok("CollectionService/CreateCollection", name=collection,
                       type="COLLECTION_TYPE_" + kind)

    def create_with_history(self, suffix=""):
        """Creates a collection that keeps its changes, and returns the field that names it."""
        name = self.prefix[:-1].decode() + suffix
        self.direct.ok("CollectionService/CreateCollection", name=name, type="COLLECTION_TYPE_KV",
                       options=dict(history_retention_ms=3600000))
        return dict(collection=name)

    def drop(self, collection):
        self.direct.ok("CollectionService/DropCollection", name=collection)

    def stored(self, key):
        """Reads past the library, and returns the value or None."""
        response = self.direct.ok("KvService/Get", key=key)
        return response.value if response.found else None
