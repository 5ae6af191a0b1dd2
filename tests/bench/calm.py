#!/usr/bin/python3
"""Counts the leaderships that move although no node has failed. It needs root.

    tests/bench/calm.py --ordeals overload,busy,loss bazel-bin OLDER_PROGRAMS

Each folder of programs gets three nodes with TLS and 30 ranges for each ordeal. All these clusters
run at the same time, in networks of their own. Splits and the balancer are off. Unless the ordeal
says otherwise, a client makes 100 gets and sets a second.

overload:    Each node has a tenth of a core, and gets sets as fast as it takes them.
busy:        Four processes for each core compute without a pause.
loss:        2% of all packets are lost.
hiccups:     Every ten seconds, either a node is paused for a second, or all connections are reset.
far-hiccups: The same happens in three zones with a round trip of 150 ms.
idle:        There are 1,000 ranges and no client.
"""

import argparse
import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import signal
import subprocess
import tempfile
import time

from clusters import Failure, run
import control_groups
import machine
from results import table
from tests.harness import network
from tests.harness.nodes import Nodes, spawn
from tests.harness.programs import Programs
import zone_network

_ORDEALS = ("overload", "busy", "loss", "hiccups", "far-hiccups", "idle")
_COUNTERS = {"elections": 'rasputin_protocol_events_total{type="became-leader"}',
             "handovers for sickness": "rasputin_sick_handovers_total",
             "supports lost": 'rasputin_protocol_events_total{type="support-lost"}',
             "sets": 'rasputin_requests_total{method="KvService/Set",code="0"}'}
_BENCH = "bench --collection default --keys 3000 --warmup 0 --request-ids".split()
_LOSS = """table ip loss {
    chain got { type filter hook input priority 0; numgen random mod 50 0 drop; }
}"""


def _start(stack: contextlib.ExitStack, programs: Programs, ordeal: str) -> Nodes:
    if not network.enter_own_network():
        raise Failure("this needs the right to make network namespaces; run it as root")
    cores = 0.1 if ordeal == "overload" else None
    prefixes = [stack.enter_context(control_groups.limit(cores, None)) for _ in range(3)]
    folder = stack.enter_context(tempfile.TemporaryDirectory())
    nodes = stack.enter_context(Nodes(folder, programs=programs, flags=["--autopilot=false"]))
    if ordeal == "far-hiccups":
        zones = zone_network.ZoneNetwork(3, 1, round_trip=0.15)
        prefixes = [zones.entry(zone) for zone in range(3)]
        nodes.hosts = [zone_network.address(zone, 0) for zone in range(3)]
    nodes.use_tls()
    for node, prefix in enumerate(prefixes):
        nodes.start(node, prefix=prefix)
    nodes.initialize()
    nodes.check(*_BENCH, "--pipeline", "--operations=get", "--outstanding=1000", "--seconds=0.1",
                "--ranges", 1000 if ordeal == "idle" else 30)
    time.sleep(15)  # The balancer spreads the leaders meanwhile.
    nodes.check("plan", "pause")
    time.sleep(5)
    return nodes


def _count(nodes: Nodes) -> list[float]:
    pages = [nodes.metrics(node) for node in range(3)]
    if not all(pages):
        raise Failure(f"a node shows no metrics; read its log:\n{nodes.log_tails()}")
    return [sum(page.get(name, 0) for page in pages) for name in _COUNTERS.values()]


def _packets() -> int:
    lines = pathlib.Path("/proc/thread-self/net/dev").read_text().splitlines()[2:]
    return sum(int(line.partition(":")[2].split()[1]) for line in lines)


def _hiccup(nodes: Nodes, number: int) -> None:
    if number % 2:
        for node in range(len(set(nodes.hosts))):  # Each host has a network of its own.
            run("nsenter", "--net", "--target", nodes.pid(node), "ss", "--kill", "--tcp")
        return
    process = nodes.process(number % 3)
    process.send_signal(signal.SIGSTOP)
    time.sleep(1)
    process.send_signal(signal.SIGCONT)


def _endure(stack: contextlib.ExitStack, nodes: Nodes, ordeal: str, seconds: int) -> None:
    load = ("--operations=set --pipeline --outstanding=3200" if ordeal == "overload"
            else "--operations=ycsb-a --rate=100")
    commands = [] if ordeal == "idle" else [
        nodes.command_line(*_BENCH, *load.split(), "--skip-load", "--seconds", 2 * seconds)]
    if ordeal == "busy":
        commands += [["sha256sum", "/dev/zero"]] * 4 * len(os.sched_getaffinity(0))
    if ordeal == "loss":
        subprocess.run(["nft", "-f", "-"], input=_LOSS, text=True, check=True)
    processes = [stack.enter_context(spawn(one, stdout=subprocess.DEVNULL)) for one in commands]
    for process in processes:
        stack.callback(process.kill)
    for number in range(seconds // 10):
        time.sleep(5)
        if "hiccups" in ordeal:
            _hiccup(nodes, number)
        time.sleep(5)
    if any(process.poll() is not None for process in processes):
        raise Failure(f"the load of '{ordeal}' has ended early; see its message above")


def _measure(ordeal: str, folder: str, seconds: int) -> list[str]:
    with contextlib.ExitStack() as stack:
        nodes = _start(stack, Programs.of(folder), ordeal)
        before, packets = _count(nodes), _packets()
        with machine.cores_of([nodes.pid(node) for node in range(3)]) as used:
            _endure(stack, nodes, ordeal, seconds)
        rate = (_packets() - packets) / used["seconds"]
        return [ordeal, folder, *(f"{now - was:.0f}" for was, now in zip(before, _count(nodes))),
                f"{used['servers_cores'] / 3:.2%}", f"{rate:.0f}"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs="+", help="a folder with rasputind and rasputin")
    parser.add_argument("--ordeals", required=True, type=lambda text: text.split(","))
    parser.add_argument("--seconds", type=int, default=600, help="at least 10 (default: 600)")
    options = parser.parse_args()
    if not set(options.ordeals) <= set(_ORDEALS) or options.seconds < 10:
        parser.error(f"give at least 10 seconds, and ordeals out of {','.join(_ORDEALS)}")
    pairs = list(itertools.product(options.ordeals, options.programs))
    with concurrent.futures.ProcessPoolExecutor(len(pairs)) as pool:
        runs = [pool.submit(_measure, *pair, options.seconds) for pair in pairs]
    print(table(["ordeal", "programs", *_COUNTERS, "core of a node", "packets/s"],
                [one.result() for one in runs if not one.exception()]))
    for one in runs:
        one.result()


if __name__ == "__main__":
    main()
