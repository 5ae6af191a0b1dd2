#!/usr/bin/python3
"""Measures remote write and queries with many series; see README.md.

The section `series` of compare.py does so beside VictoriaMetrics. As a program, this file measures
the processor time and the stored bytes for a sample and for a native histogram, beside Prometheus.
"""

import argparse
import contextlib
import functools
import http.client
import json
import math
import pathlib
import random
import struct
import subprocess
import sys
import time
from typing import Callable, Iterator, NamedTuple, Sequence

from clusters import Failure, Json, find_program, read_page
from collection_loads import generate, measure_on
from collection_rows import report_rows
import machine
from results import RATE, Results, cell, ratio, table
from runner import Runner, new_folder
import systems
from systems import System
from target_rows import Figure, Row
from tests.harness.remote_write import HEADERS, write_of

_Load = functools.partial[Json]

_SAMPLES = "samples_per_second"
_REPLICA_US = "us_per_sample_and_replica"
_SAMPLES_IN_A_REQUEST = 1000
_CALLERS = 16
_SPAN_SECONDS = 2 * 3600  # All samples lie in so long a span.
_HOUR_SAMPLES = 240  # A series that is scraped every 15 s has so many in an hour.
_QUERIED_SAMPLES = 2_000_000
_MANY_RANGES = 250
_NODE_BYTES = 2 << 30
_RESTING_CORES = 0.1
_SELECTIONS = {"one": "one series", "host": "1,000 neighbouring series",
               "zone": "1,000 scattered series", "all": "the whole metric"}

_SCRAPE_MS = 15_000
_SAMPLES_IN_A_SEND = 2000  # This is the default of Prometheus's max_samples_per_send.
_OLD_MS = 10 * 86_400_000  # With the default levels, a time of this age lies in the last one.
_BYTES = "bytes_per_sample"


class _Prometheus(System):
    """Is the `prometheus` of the PATH, which scrapes nothing and receives remote writes."""

    program = pathlib.Path("prometheus")

    def __init__(self, client: pathlib.Path, folder: pathlib.Path) -> None:
        super().__init__("prometheus", client, folder, 1)

    def _command(self, node: int) -> list[str]:
        (self.folder / "settings").write_text("{}")
        return [str(self.program), f"--config.file={self.folder / 'settings'}",
                f"--storage.tsdb.path={self.data(0)}", f"--web.listen-address={self.endpoints[0]}",
                "--web.enable-remote-write-receiver", "--web.enable-admin-api",
                "--enable-feature=native-histograms"]

    def _initialise(self) -> None:
        self.wait_until("readiness", lambda: read_page(self.client_ports[0], "/-/ready"))

    def samples_in_blocks(self) -> int:
        return sum(json.loads(path.read_text())["stats"]["numSamples"]
                   for path in self.data(0).glob("snapshots/*/*/meta.json"))


def _beginning_ms() -> int:
    """VictoriaMetrics indexes each series anew for each day, so the span avoids midnight."""
    return (int(time.time()) // _SPAN_SECONDS - 1) * _SPAN_SECONDS * 1000


def _is_resting(system: System) -> bool:
    with machine.cores_of(system.pids) as used:
        time.sleep(1)
    return bool(used["servers_cores"] < _RESTING_CORES * len(system.pids))


def _post(connection: http.client.HTTPConnection, body: bytes,
          path: str = "/api/v1/write?collection=bench") -> None:
    connection.request("POST", path, body, HEADERS)
    with connection.getresponse() as response:
        answer = response.read()
        if response.status // 100 != 2:
            raise Failure(f"{path} has failed with {response.status}: {answer!r}")


def _has_empty_journal(system: systems.Rasputin) -> bool:
    time.sleep(0.2)  # Reading the metrics must take little from the servers.
    return system.metrics()["rasputin_timeseries_journal_bytes"] == 0


def _store_for_good(system: System, address: str) -> float:
    """Has all samples brought into their final form, and returns when that was done."""
    if isinstance(system, systems.VictoriaMetrics):
        read_page(system.client_ports[0], "/internal/force_flush")
        return time.monotonic()
    with contextlib.closing(http.client.HTTPConnection(address, timeout=60)) as connection:
        if isinstance(system, _Prometheus):  # A snapshot writes the samples in memory as a block.
            _post(connection, b"", "/api/v1/admin/tsdb/snapshot")
            return time.monotonic()
        # A deletion that concerns the journal begins its handover. A second write goes there.
        for time_ms in (_beginning_ms(), _beginning_ms() + 1):
            _post(connection, write_of([({"__name__": "last"}, 1)], time_ms))
    system.cli("metrics", "delete", "last", "--collection", "bench", "--yes", "--timeout", "10m")
    assert isinstance(system, systems.Rasputin)
    system.wait_until("the handover", lambda: _has_empty_journal(system), seconds=600)
    return time.monotonic()


def _stored_bytes(system: System) -> int:
    """Returns the size of one copy. A log is left out, because it does not grow."""
    if isinstance(system, systems.Rasputin):
        system.stop(0)  # This writes its memtable to a file.
        return sum(path.stat().st_size for path in system.data(0).rglob("*.sst"))
    names = ("snapshots",) if isinstance(system, _Prometheus) else ("data", "indexdb")
    files = (path for name in names for path in (system.data(0) / name).rglob("*"))
    return sum(path.stat().st_size for path in filter(pathlib.Path.is_file, files))


def _write(system: System, load: _Load, first: int, end: int) -> Json:
    result = load("write", callers=_CALLERS, first=first, end=end)
    return {**result, _SAMPLES: result[RATE] * _SAMPLES_IN_A_REQUEST}


def _write_for_good(system: System, load: _Load, first: int, end: int) -> Json:
    """The time and the processors' time include all the work that the samples cause later."""
    samples = (end - first) * _SAMPLES_IN_A_REQUEST
    with machine.cores_of(system.pids) as used:
        began = time.monotonic()
        result = _write(system, load, first, end)
        seconds = _store_for_good(system, load.keywords["address"]) - began
        system.wait_until("the compactions", lambda: _is_resting(system), seconds=600)
    replica_seconds = used["servers_cores"] * used["seconds"] / len(system.pids)
    return {**result, _SAMPLES: samples / seconds, _REPLICA_US: 1e6 * replica_seconds / samples,
            "peak_mib": max(map(system.peak_bytes, system.nodes)) >> 20}


def _split(system: systems.Rasputin, series: int) -> None:
    for first in range(0, series, series // _MANY_RANGES):
        texts = ("load", "host", str(1000 + first // 1000), "path", str(1000 + first % 1000))
        key = "".join(text + "\0\1" for text in texts)
        system.cli("range", "split", "--hex", key.encode().hex(), "--collection", "bench")


@contextlib.contextmanager
def _backing_up(system: System) -> Iterator[None]:
    command = [str(system.client), "--endpoints", ",".join(system.endpoints), "backup",
               str(system.data(0).parent / "backup"), "--follow"]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as follower:
        try:
            assert follower.stdout is not None
            follower.stdout.readline()  # It has saved the first restore point.
            yield
        finally:
            follower.terminate()
            follower.communicate()
    if follower.returncode != 0:
        raise Failure(f"the backup has ended with {follower.returncode}")


def _measure_system(runner: Runner, system: System, series: int, variant: str) -> None:
    """A variant, which is "split " or "saved ", measures only the writes."""
    options = runner.options
    requests = series // _SAMPLES_IN_A_REQUEST  # So many fill an interval of 10 s.
    stored = max(_QUERIED_SAMPLES // series, 2)
    load = functools.partial(generate, options.programs, system, series=series,
                             from_ms=_beginning_ms(), **system.target("write"))

    def measure(name: str, measurement: Callable[[], Json]) -> None:
        title = f"{series} {variant}{name} {system.name}"
        measure_on(runner, title, system, measurement)

    def measure_sums(prefix: str, selections: list[str]) -> None:
        for select in [] if variant else selections:
            measure(prefix + select, functools.partial(
                load, "sum", select=select, stored=stored, seconds=options.seconds,
                warmup=0 if select == "all" else options.warmup))

    def await_samples(intervals: int) -> None:
        if isinstance(system, systems.VictoriaMetrics):
            system.await_values(intervals * _SAMPLES_IN_A_REQUEST,
                                f'sum(count_over_time(load{{host="{999 + requests}"}}[1d]))')

    if variant == "split " and isinstance(system, systems.Rasputin):
        _split(system, series)
    measure("new", lambda: _write(system, load, 0, requests))
    _write(system, load, requests, stored * requests)
    await_samples(stored)
    system.wait_until("rest", lambda: _is_resting(system), seconds=600)
    measure_sums("", list(_SELECTIONS))
    total = stored + _HOUR_SAMPLES
    with _backing_up(system) if variant == "saved " else contextlib.nullcontext():
        measure("write", lambda: _write_for_good(system, load, stored * requests, total * requests))
    if variant:
        return
    await_samples(total)
    measure_sums("packed ", ["zone"])
    measure("size", lambda: {_BYTES: _stored_bytes(system) / (total * series)})


def measure(runner: Runner) -> None:
    options = runner.options
    find_program(options.programs, "generator")

    def ours() -> System:
        flags = [f"--memory-bytes={_NODE_BYTES}", *options.server_flag]
        return systems.Rasputin(options.programs, runner.folder, flags, "--type timeseries",
                                options.series_nodes)

    for _ in runner.rounds():
        for series in options.series:
            sides = [(ours, ""),
                     (lambda: systems.VictoriaMetrics(runner.client, runner.folder), "")]
            if series == min(options.series):
                sides += [(ours, "split "), (ours, "saved ")]
            for side, variant in runner.in_turn(sides):
                with runner.attempt(f"set-up of {series} series"), side() as system:
                    _measure_system(runner, system, series, variant)


def report(results: Results) -> str:
    loads = (("new", "new series a second", _SAMPLES, ""),
             ("write", "samples a second", _SAMPLES, ">= 0.5"),
             ("write", "us for a sample and replica", _REPLICA_US, "<= 0.5"),
             ("write", "peak memory of a node, MiB", "peak_mib", ""),
             ("size", "bytes for a packed sample", _BYTES, "<= 1.5"),
             *((select, f"the sum of {what}, ms", "p50_ms", "<= 2" if select == "zone" else "")
               for select, what in _SELECTIONS.items()),
             ("packed zone", "the scattered series after the handover, ms", "p50_ms", "<= 2"))
    sizes = results.named("options")[0]["series"]
    rows = [Row(f"{series:,} series", title, Figure(f"{series} {load} rasputin", field),
                Figure(f"{series} {load} victoriametrics", field), goal)
            for series in sizes for load, title, field, goal in loads]
    rows.append(Row(f"{min(sizes):,} series", f"us for a sample with {_MANY_RANGES} ranges",
                    Figure(f"{min(sizes)} split write rasputin", _REPLICA_US),
                    Figure(f"{min(sizes)} write rasputin", _REPLICA_US), "<= 1.3"))
    rows.append(Row(f"{min(sizes):,} series", "samples a second beside a continuous backup",
                    Figure(f"{min(sizes)} saved write rasputin", _SAMPLES),
                    Figure(f"{min(sizes)} write rasputin", _SAMPLES), ""))
    return report_rows(results, rows)


def _varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + _varint(number >> 7)


@functools.cache
def _signed(number: int) -> bytes:
    return _varint(2 * number if number >= 0 else -2 * number - 1)


def _field(number: int, payload: bytes) -> bytes:
    return bytes([number << 3 | 2]) + _varint(len(payload)) + payload


def _plain_course(dice: random.Random) -> Iterator[bytes]:
    """Yields the samples of a counter or of a gauge with two decimals, without their times."""
    is_counter, step, units = dice.random() < 0.5, dice.choice((1, 10, 1000)), dice.randrange(10**6)
    while True:
        units += int(dice.random() * (2 * step + 1)) - (0 if is_counter else step)
        yield struct.pack("<BdB", 9, units if is_counter else units / 100, 16)


def _native_course(dice: random.Random) -> Iterator[bytes]:
    """Yields a histogram of latencies without its time. It has 20 to 40 buckets of the schema 3."""
    size, first, values = dice.randint(20, 40), dice.randint(-70, -40), dice.choice((30, 150, 1500))
    weights = [math.exp(-(4 * index / size - 2) ** 2 / 2) for index in range(size)]
    means = [values * weight / sum(weights) for weight in weights]
    middles = [2 ** ((first + index - 0.5) / 8) for index in range(size)]
    counts = [1 + int(_HOUR_SAMPLES * mean) for mean in means]  # It has run for an hour.
    shape = (b"\x20" + _signed(3) + struct.pack("<Bd", 0x29, 2.0 ** -128) + b"\x30\x00"
             + _field(11, b"\x08" + _signed(first) + b"\x10" + _varint(size)))
    while True:
        # The noise has the variance of a Poisson distribution, or less for a mean below 3.
        counts = [count + int(mean + min(mean, (3 * mean) ** 0.5) * (2 * dice.random() - 1)
                              + dice.random()) for count, mean in zip(counts, means)]
        total = sum(count * middle for count, middle in zip(counts, middles))
        steps = b"".join(_signed(count - before) for before, count in zip([0, *counts], counts))
        yield (b"\x08" + _varint(sum(counts)) + struct.pack("<Bd", 0x19, total) + shape
               + _field(12, steps) + b"\x78")


class _Scrapes(NamedTuple):
    """Has the requests for an hour of some series, and before them those that make the series."""

    first: list[bytes]
    hour: list[bytes]
    series: int


def _scrapes(is_native: bool, series: int, from_ms: int) -> _Scrapes:
    """Gives the same values each time. As from Prometheus, each sample has its labels."""
    dice = random.Random(1)
    courses = [(_native_course if is_native else _plain_course)(dice) for _ in range(series)]
    labels = [b"".join(_field(1, _field(1, name.encode()) + _field(2, text.encode()))
                       for name, text in (("__name__", f"http_load_{number % 10}"),
                                          ("instance", f"10.0.0.{number // 100}:9100"),
                                          ("job", "shop"), ("path", f"/{number // 10 % 10}")))
              for number in range(series)]
    requests: list[list[bytes]] = []
    for scrape in range(_HOUR_SAMPLES):
        at = _varint(from_ms + scrape * _SCRAPE_MS)
        samples = [_field(1, names + _field(4 if is_native else 2, next(course) + at))
                   for names, course in zip(labels, courses)]
        messages = (b"".join(samples[first:first + _SAMPLES_IN_A_SEND])
                    for first in range(0, series, _SAMPLES_IN_A_SEND))
        # Snappy lets a block be one literal.
        requests.append([_varint(len(one)) + struct.pack("<BI", 63 << 2, len(one) - 1) + one
                         for one in messages])
    return _Scrapes(requests[0], [one for later in requests[1:] for one in later], series)


def _cost(system: System, scrapes: _Scrapes, seconds: float) -> Json:
    """Spreads the requests over the seconds, unless the server needs longer."""
    address = system.target("write")["address"]
    with contextlib.closing(http.client.HTTPConnection(address, timeout=60)) as connection:
        for body in scrapes.first:
            _post(connection, body)
        with machine.cores_of(system.pids) as used:
            began = time.monotonic()
            for sent, body in enumerate(scrapes.hour, 1):
                _post(connection, body)
                time.sleep(max(0, began + seconds * sent / len(scrapes.hour) - time.monotonic()))
            _store_for_good(system, address)
            system.wait_until("the compactions", lambda: _is_resting(system), seconds=600)
    samples = scrapes.series * _HOUR_SAMPLES
    if isinstance(system, _Prometheus) and system.samples_in_blocks() != samples:
        raise Failure(f"Prometheus has {system.samples_in_blocks()} of {samples} samples")
    replica_seconds = used["servers_cores"] * used["seconds"] / len(system.pids)
    return {**used, _REPLICA_US: 1e6 * replica_seconds / (samples - scrapes.series),
            _BYTES: _stored_bytes(system) / samples, "version": system.version()}


def _measure_costs(runner: Runner) -> dict[str, list[str]]:
    """Returns the sides of each load."""
    options, from_ms = runner.options, _beginning_ms()
    sides: dict[str, Callable[[], System]] = {
        str(folder): functools.partial(systems.Rasputin, folder, runner.folder, [],
                                       "--type timeseries", options.nodes)
        for folder in options.folders}
    ours = list(sides)
    sides["Prometheus"] = functools.partial(_Prometheus, runner.client, runner.folder)
    loads = {"plain samples": (list(sides), _scrapes(False, options.plain_series, from_ms)),
             "native histograms": (list(sides), _scrapes(True, options.native_series, from_ms)),
             "native histograms, 10 days old":
                 (ours, _scrapes(True, options.native_series, from_ms - _OLD_MS))}
    for round_number in runner.rounds():
        # The last load is there for its bytes, which hardly vary.
        for load, (names, scrapes) in list(loads.items())[:None if round_number == 1 else -1]:
            for name in runner.in_turn(names):
                with runner.attempt(f"{load}: {name}"), sides[name]() as system:
                    runner.measure(f"{load}: {name}", _cost, system, scrapes, options.seconds)
    return {load: names for load, (names, _) in loads.items()}


def _report_costs(results: Results, loads: dict[str, list[str]]) -> str:
    def cells(load: str, name: str, field: str) -> Sequence[str]:
        own, first = (results.series(f"{load}: {one}", field) for one in (name, loads[load][0]))
        return cell(own), cell(ratio(own, first))
    quiet = [record["quiet"] for record in results.records if "quiet" in record]
    return table(
        ("load", "side", "us for a sample and replica", "over the first side",
         "bytes for a sample", "over the first side"),
        ([load, name, *cells(load, name, _REPLICA_US), *cells(load, name, _BYTES)]
         for load, names in loads.items() for name in names)) + (
        "\nFigures are medians. Brackets hold the spread: highest minus lowest, over the median.\n"
        f"{sum(quiet)} of {len(quiet)} measurements began on an idle machine.\n")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    add = parser.add_argument
    add("folders", nargs="+", type=pathlib.Path, metavar="DIR", help="has rasputind and rasputin")
    add("--folder", type=pathlib.Path, help="where the run makes its own, as for compare.py")
    for flag, kind, default, sentence in (
            ("--rounds", int, 3, "how often each figure is measured"),
            ("--seconds", float, 10, "the least duration of each loop"),
            ("--nodes", int, 1, "the number of Rasputin's nodes"),
            ("--plain-series", int, 10_000, "the number of series with plain samples"),
            ("--native-series", int, 500, "the number of series with native histograms")):
        add(flag, type=kind, default=default, metavar="N", help=f"{sentence} (default: {default})")
    options = parser.parse_args(namespace=argparse.Namespace(quiet_patience=1))
    for name in ("rounds", "seconds", "nodes", "plain_series", "native_series"):
        if not 0 < getattr(options, name) < math.inf:
            parser.error(f"--{name.replace('_', '-')} must be a number above 0")
    for programs in options.folders:
        find_program(programs, "rasputind")
    options.programs = options.folders[0]
    folder = new_folder(options.folder)
    results = Results(folder / "results.jsonl")
    text = _report_costs(results, _measure_costs(Runner(options, folder, results)))
    print(text, end="")
    (folder / "report.md").write_text(text)
    return int(any("failure" in record for record in results.records))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (Failure, OSError) as error:
        sys.exit(f"series.py: {error}")
