"""A client that writes and reads keys through random nodes, and judges every answer.

Half of its keys are written only once, so that no later write hides their loss.
"""

import contextlib
import random
import threading
import time
from typing import Callable, Iterator

from tests.harness.callers import Caller
from tests.harness.outcomes import Failed
from tests.swarm.careless.site import Site

KEYS = [f"k{number:03}" for number in range(120)]


class Ledger:
    def __init__(self, site: Site, name: str) -> None:
        self._site, self._name = site, name
        self._dice = random.Random(name)
        self._lock = threading.Lock()
        self._count = 0
        self._acknowledged: dict[str, str] = {}
        self._unknown: dict[str, set[str]] = {key: set() for key in KEYS}  # These may come late.

    def _call(self, method: str, **fields: str) -> str:
        node = self._dice.choice(self._site.running() or [0])
        with contextlib.closing(Caller(self._site.endpoint(node))) as caller:
            answer = caller.call(f"KvService/{method}", 2,
                                 **{name: text.encode() for name, text in fields.items()})
        if answer.code != "OK":
            raise Failed(str(answer))
        return getattr(answer.responses[0], "value", b"").decode().partition(" ")[0]

    def write(self, key: str) -> bool:
        with self._lock, contextlib.suppress(Failed):
            self._count += 1
            stamp = f"{self._name}-{self._count}"
            self._unknown[key].add(stamp)
            size = 40_000 if KEYS.index(key) % 3 == 0 else 10_000  # The first go to bulk files.
            self._call("Set", key=key, value=f"{stamp} {self._dice.randbytes(size).hex()}")
            self._unknown[key].remove(stamp)
            self._acknowledged[key] = stamp
            return True
        return False

    def read(self, key: str) -> bool:
        """Returns whether the cluster has answered."""
        with self._lock, contextlib.suppress(Failed):
            stamp = self._call("Get", key=key)
            if stamp not in {self._acknowledged.get(key, stamp), *self._unknown[key]}:
                self._site.record.find("answer", f"{key} is {stamp!r}, although "
                                       f"{self._acknowledged.pop(key)} was acknowledged")
            return True
        return False

    def for_all(self, call: Callable[[str], bool], keys: list[str], seconds: float) -> list[str]:
        """Returns the keys that are left once one of them has failed for so long."""
        for place, key in enumerate(keys):
            if not self._site.wait(seconds, lambda: call(key)):
                return keys[place:]
        return []

    def excuse(self, start: str, end: str) -> None:
        """An operator has accepted the loss of these keys' writes."""
        with self._lock:
            self._acknowledged = {key: stamp for key, stamp in self._acknowledged.items()
                                  if not start <= key < (end or "z")}

    def list_excused(self) -> list[str]:
        return [key for key in KEYS if key not in self._acknowledged]

    @contextlib.contextmanager
    def working(self) -> Iterator[None]:
        stop = threading.Event()

        def work() -> None:
            with self._site.record.judging("the client"):
                while not stop.is_set():
                    self.write(self._dice.choice(KEYS[::2]))
                    self.read(self._dice.choice(KEYS))
                    time.sleep(0.1)
        thread = threading.Thread(target=work, name="client")
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()
