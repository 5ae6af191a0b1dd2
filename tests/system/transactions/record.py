"""Collects what clients saw, judges it, and exports it for Elle. Threads may add to a record."""

import bisect
import collections
import threading
import time


class Record:
    def __init__(self, money):
        self._money = money
        self.commits = []  # Each is a version and the values that it wrote, by key.
        self.reads = []  # Each is a version and the values at it; None stands for an absent key.
        self.sums = []  # Each is the money in one snapshot.
        self.responses = []  # Each is a subscriber's (version, key, value) triples and their mark.
        self._events = []
        self._lock = threading.Lock()

    def add_event(self, kind, process, steps):
        """Notes the beginning or the end of a transaction on lists."""
        with self._lock:
            self._events.append((kind, process, time.monotonic_ns(), steps))

    def write_elle(self, path):
        """Writes one EDN map a line, as Jepsen does for list-append. Returns how many."""
        def edn(value):
            if isinstance(value, (list, tuple)):
                return "[" + " ".join(map(edn, value)) + "]"
            return "nil" if value is None else str(value)

        with open(path, "w", encoding="ascii") as out:
            for index, (kind, process, nanoseconds, steps) in enumerate(self._events):
                out.write(f"{{:index {index}, :time {nanoseconds - self._events[0][2]}, "
                          f":type :{kind}, :process {process}, :f :txn, :value {edn(steps)}}}\n")
        return len(self._events)

    def streamed(self):
        return [change for changes, _ in self.responses for change in changes]

    def count_faults(self):
        """Returns how often each guarantee was broken."""
        written = {(version, *write) for version, writes in self.commits
                   for write in writes.items()}
        streamed = self.streamed()
        seen = set(streamed)
        return {
            "snapshots with a wrong sum": sum(total != self._money for total in self.sums),
            "reads unlike the commits up to their version": self._count_wrong_reads(written),
            "changes missing": len(written - seen),
            "changes doubled": len(streamed) - len(seen),
            "changes that nobody committed": len(seen - written),
            "responses out of order or beyond their marks": self._count_disorder(),
            "transactions half done": sum(
                len({(version, *write) in seen for write in writes.items()}) > 1
                for version, writes in self.commits),
        }

    def _count_wrong_reads(self, written):
        lives = collections.defaultdict(lambda: [(0, None)])
        for version, key, value in sorted(written):
            lives[key].append((version, value))

        def value_at(key, version):
            return lives[key][bisect.bisect(lives[key], version, key=lambda life: life[0]) - 1][1]

        return sum(any(value_at(key, version) != value for key, value in values.items())
                   for version, values in self.reads)

    def _count_disorder(self):
        wrong, last = 0, 0
        for changes, mark in self.responses:
            wrong += (mark < last or changes != sorted(changes) or
                      any(not last < version <= mark for version, _, _ in changes))
            last = mark
        return wrong
