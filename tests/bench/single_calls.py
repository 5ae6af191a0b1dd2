#!/usr/bin/python3
"""Measures one call at a time: 1 MiB through the JSON gateway, and one run of the command line.

Each folder of programs gets a cluster with a keyspace. A put and a get of 1 MiB go to its leader
over HTTP/1.1 and over gRPC. Requests are encoded beforehand and answers are not decoded, so the
client's own work hardly counts. `rasputin kv get` and the `etcdctl` of the PATH then read a small
value from that node. The two sides of a ratio take turns call by call, and a round gives the median
of each.
"""

import argparse
import base64
import contextlib
import functools
import http.client
import json
import os
import pathlib
import statistics
import sys
import time
from typing import Callable

import grpc

import clusters
import keyspace_clusters
from results import Series, cell, ratio, table
from runner import new_folder

_Call = Callable[[], object]
_KEY = b"large"


def _post(connection: http.client.HTTPConnection, path: str, body: bytes) -> bytes:
    connection.request("POST", path, body)
    response = connection.getresponse()
    text = response.read()
    if response.status != 200:
        raise clusters.Failure(f"{path} got {response.status}: {text[:200]!r}")
    return text


def _json(**fields: bytes) -> bytes:
    return json.dumps({name: base64.b64encode(one).decode()
                       for name, one in fields.items()}).encode()


def _command(*words: object) -> _Call:
    # With a timeout, Python would poll for the end of the process.
    return functools.partial(clusters.run, *words, timeout=None)


def _pairs(stack: contextlib.ExitStack,
           cluster: keyspace_clusters.Rasputin) -> dict[str, tuple[_Call, _Call]]:
    leader = cluster.leader()
    address = cluster.addresses[leader]
    web = stack.enter_context(contextlib.closing(http.client.HTTPConnection(address, timeout=60)))
    channel = stack.enter_context(grpc.insecure_channel(address, [("grpc.enable_http_proxy", 0)]))
    methods = keyspace_clusters.protos().methods("etcdserverpb.KV", channel)

    def both(method: str, **fields: bytes) -> tuple[_Call, _Call]:
        return (functools.partial(_post, web, f"/v3/kv/{method.lower()}", _json(**fields)),
                functools.partial(channel.unary_unary(f"/etcdserverpb.KV/{method}"),
                                  methods[method][1](**fields).SerializeToString(), timeout=60))

    ours = (cluster.client, "--endpoints", cluster.endpoints[leader], "kv")
    theirs = ("etcdctl", "--endpoints", address)
    clusters.run(*ours, "set", "small", "value")
    clusters.run(*theirs, "put", "small", "value")
    return {"put of 1 MiB, JSON over gRPC": both("Put", key=_KEY, value=os.urandom(1 << 20)),
            "get of 1 MiB, JSON over gRPC": both("Range", key=_KEY),
            "rasputin kv get over etcdctl get": (_command(*ours, "get", "small"),
                                                 _command(*theirs, "get", "small"))}


def _median_ms(pair: tuple[_Call, _Call], calls: int) -> list[float]:
    times: tuple[list[float], list[float]] = ([], [])
    for _ in range(calls):
        for call, taken in zip(pair, times):
            began = time.perf_counter()
            call()
            taken.append(1000 * (time.perf_counter() - began))
    return [statistics.median(taken) for taken in times]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=pathlib.Path, nargs="+",
                        help="a folder with rasputind and rasputin")
    parser.add_argument("--nodes", type=int, default=1, help="of each cluster (default: 1)")
    parser.add_argument("--rounds", type=int, default=3, help="(default: 3)")
    parser.add_argument("--calls", type=int, default=15, help="of each kind a round (default: 15)")
    parser.add_argument("--folder", type=pathlib.Path, help="for data (default: _rasputin_bench)")
    options = parser.parse_args()
    folder = new_folder(options.folder)
    figures: dict[tuple[str, pathlib.Path], tuple[Series, Series]] = {}
    with contextlib.ExitStack() as stack:
        sides = [(programs, _pairs(stack, stack.enter_context(
            keyspace_clusters.Rasputin(programs, folder, options.nodes, []))))
            for programs in options.programs]
        for index in range(options.rounds):
            for programs, pairs in sides[::-1] if index % 2 else sides:
                for name, pair in pairs.items():
                    above, below = figures.setdefault((name, programs), ({}, {}))
                    above[index], below[index] = _median_ms(pair, options.calls)
    print(table(("call", "programs", "ms", "beside, ms", "ratio"),
                ([*key, cell(above), cell(below), cell(ratio(above, below))]
                 for key, (above, below) in sorted(figures.items()))), end="")


if __name__ == "__main__":
    try:
        main()
    except (clusters.Failure, OSError) as error:
        sys.exit(f"single_calls.py: {error}")
