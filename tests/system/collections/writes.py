"""Each kind of write behind one interface: write number n, and find the numbers."""

import random
import time


def content(number, size):
    return number.to_bytes(4, "big") + random.Random(number).randbytes(size - 4)


def number_of(value, size):
    number = int.from_bytes(value[:4], "big")
    assert value == content(number, size), f"write {number} has wrong bytes"
    return number


class Writes:
    """Creates a collection. `request` gives the RPC and the fields of one write."""

    TYPE = "kv"

    def __init__(self, cluster, name, size, *flags):
        self.cluster, self.name, self.size = cluster, name, size
        cluster.rasputin("collection", "create", name, "--type", self.TYPE, *flags)

    def call(self, rpc, **fields):
        return self.cluster.call(rpc, collection=self.name, **fields)

    def write(self, number, seconds=30):
        """Makes one attempt, and returns the Answer."""
        rpc, fields = self.request(number)
        return self.cluster.callers[number % 3].call(rpc, seconds, collection=self.name, **fields)


class Sets(Writes):
    def request(self, number):
        return "KvService/Set", dict(key=b"%d" % number, value=content(number, self.size))

    def stored(self):
        return [number_of(row.value, self.size)
                for page in self.call("KvService/Scan") for row in page.rows]


class Appends(Writes):
    TYPE = "log"

    def request(self, number):
        return "LogService/Append", dict(stream=b"s",
                                         records=[dict(value=content(number, self.size))])

    def stored(self):
        return [number_of(record.value, self.size)
                for page in self.call("LogService/Read", stream=b"s")
                for batch in page.batches for record in batch.records]


class Puts(Writes):
    TYPE = "object"

    def request(self, number):
        return "ObjectService/Put", dict(name=b"%d" % number, data=content(number, self.size))

    def names(self):
        start = None
        while start != b"":
            (page,) = self.call("ObjectService/List", start=start)
            yield from (one.name for one in page.objects)
            start = page.next_start

    def stored(self):
        pages = (self.call("ObjectService/Get", name=name) for name in self.names())
        return [number_of(b"".join(page.data for page in one), self.size) for one in pages]


class Records(Writes):
    """A write adds one value to each of many new series."""

    TYPE = "timeseries"
    LABEL_BYTES = 800

    def request(self, number):
        pads = random.Random(number)
        return "TimeseriesService/Record", dict(cells=[
            dict(metric="m", values=[1],
                 labels=dict(n=str(number), pad=pads.randbytes(self.LABEL_BYTES // 2).hex()))
            for _ in range(self.size // self.LABEL_BYTES)])

    def stored(self):
        now = int(time.time() * 1000)
        points = [point for page in self.call("TimeseriesService/Query", metric="m", group_by=["n"],
                                              from_ms=now - 3_600_000, to_ms=now + 60_000)
                  for point in page.points]
        assert all(point.histogram.count == self.size // self.LABEL_BYTES for point in points)
        return [int(point.labels["n"]) for point in points]


KINDS = {
    "large-set": (Sets, 500_000),
    "small-set": (Sets, 30_000),
    "async-set": (Sets, 30_000, "--durability", "async"),
    "small-append": (Appends, 30_000),
    "large-append": (Appends, 500_000),
    "small-object": (Puts, 30_000),
    "upload": (Puts, 3_500_000),
    "record": (Records, 200_000),
}


def create(cluster, kind):
    return KINDS[kind][0](cluster, kind, *KINDS[kind][1:])
