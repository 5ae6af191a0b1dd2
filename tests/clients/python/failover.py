"""Calls through the loss of a leader. tests/bench/failover.py drives and describes it."""

import concurrent.futures
import contextlib
import logging
import pathlib
import sys
import threading
import time

import grpc
from aetcd import rpc

import rasputin

WRITE_PAUSE, READ_PAUSE = 0.01, 0.03
READ_SECONDS = 0.25
# etcd drops a write that went to the lost leader, and would tell so only after 7 s.
ETCD_WRITE_SECONDS = 0.05
FIRST_WRITES = 100
ERRORS = (rasputin.RasputinError, grpc.RpcError)


class Rasputin:
    def __init__(self, endpoints, certs):
        self._client = rasputin.Client(endpoints, certs_dir=certs)
        self.close = self._client.close

    def write(self, key):
        return self._client.set(key, "here").version

    def read(self, key):
        entry = self._client.get(key, timeout=READ_SECONDS)
        return entry.version if entry else 0


class Etcd:
    """The client of aetcd has no TLS, so this uses its stubs."""

    def __init__(self, endpoints, certs):
        files = (pathlib.Path(certs, one).read_bytes() for one in ("ca.crt", "tls.key", "tls.crt"))
        options = [("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1)]
        tls = grpc.ssl_channel_credentials(*files)
        channel = grpc.secure_channel(endpoints.split(",")[0], tls, options)
        self._stub, self.close = rpc.KVStub(channel), channel.close

    def write(self, key):
        request = rpc.PutRequest(key=key.encode(), value=b"here")
        return self._stub.Put(request, timeout=ETCD_WRITE_SECONDS).header.revision

    def read(self, key):
        rows = self._stub.Range(rpc.RangeRequest(key=key.encode()), timeout=READ_SECONDS).kvs
        return rows[0].mod_revision if rows else 0


class Load:
    """The calls around one fault. Threads count by appending to lists."""

    def __init__(self, key):
        self.key, self.over = key, threading.Event()
        self.acknowledged = 0
        self.gaps, self.failures, self.reads = [], [], []

    def write(self, client, key):
        while not self.over.is_set():
            try:
                return client.write(key)
            except ERRORS:
                self.failures.append(key)
        return 0

    def keep_writing(self, client):
        last = time.monotonic()
        while not self.over.wait(WRITE_PAUSE):
            self.acknowledged = self.write(client, self.key)
            before, last = last, time.monotonic()
            self.gaps.append(last - before)

    def keep_reading(self, client):
        while not self.over.wait(READ_PAUSE):
            least = self.acknowledged
            with contextlib.suppress(*ERRORS):
                self.reads.append(client.read(self.key) >= least)

    def await_writes(self, count):
        wanted, end = len(self.gaps) + count, time.monotonic() + 120
        while len(self.gaps) < wanted:
            assert time.monotonic() < end, "the writes do not succeed"
            time.sleep(READ_PAUSE)


def follow_orders(load, writer, threads):
    load.await_writes(FIRST_WRITES)
    input("warm\n")
    load.gaps.clear()
    keys = input("measuring\n").split()
    began = time.monotonic()
    list(threads.map(lambda key: load.write(writer, key), keys))
    seconds = time.monotonic() - began
    load.await_writes(2)
    input(f"{max(load.gaps)} {seconds}\n")


def main(system, certs):
    logging.getLogger("rasputin").setLevel(logging.ERROR)
    connect = Etcd if system == "etcd" else Rasputin
    for line in sys.stdin:
        key, endpoints, victim = line.split()
        load = Load(key)
        writer, *readers = (connect(one, certs) for one in (endpoints, endpoints, victim))
        with concurrent.futures.ThreadPoolExecutor(32) as threads:
            loops = [threads.submit(load.keep_reading, reader) for reader in readers]
            loops.append(threads.submit(load.keep_writing, writer))
            try:
                follow_orders(load, writer, threads)
            finally:
                load.over.set()
                for loop in loops:
                    loop.result()
        for client in (writer, *readers):
            client.close()
        print(len(load.failures), len(load.reads), load.reads.count(False), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
