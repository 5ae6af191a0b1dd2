#!/usr/bin/python3
"""Measures Rasputin beside etcd and the limits of this machine, and prints Markdown.

Flags that are not listed here go to one `rasputin bench --compare`, which then runs instead of the
sections. The exit code is 1 if a measurement failed. Missed goals do not change it.
"""

import argparse
import functools
import math
import pathlib
import platform
import statistics
import sys
from typing import Callable, Sequence

import builds
import changes
import clusters
import collection_loads
import collection_rows
import costs
import crowd_loads
import crowd_rows
import growth
import insertions
import intervals
import keyspace_loads
import keyspace_rows
import machine
import plain
import recovery
from results import Results, current_name, table
from runner import QUIET_IDLE_SHARE, Runner, new_folder
import scale_loads
import scale_rows
import security
import series
import sweeps
import target_loads
import target_rows
import transactions

_SECTIONS: dict[str, tuple[Callable[[Runner], None], Callable[[Results], str]]] = {
    "targets": (target_loads.measure, target_rows.report),
    "scale": (scale_loads.measure, functools.partial(target_rows.report, rows=scale_rows.ROWS)),
    "crowds": (crowd_loads.measure, crowd_rows.report),
    "growth": (growth.measure, growth.report),
    "costs": (costs.measure, costs.report),
    "values": (sweeps.values, functools.partial(sweeps.report_sweep, "values")),
    "ranges": (sweeps.ranges, functools.partial(sweeps.report_sweep, "ranges")),
    "clients": (sweeps.clients, functools.partial(sweeps.report_sweep, "clients")),
    "overload": (sweeps.overload, functools.partial(sweeps.report_sweep, "overload")),
    "ycsb": (sweeps.ycsb, sweeps.report_ycsb),
    "executors": (sweeps.executors, sweeps.report_executors),
    "security": (security.measure, security.report),
    "secret": (security.measure_secret, security.report_secret),
    "transactions": (transactions.measure, transactions.report),
    "changes": (changes.measure, changes.report),
    "collections": (collection_loads.measure, collection_rows.report),
    "series": (series.measure, series.report),
    "keyspace": (keyspace_loads.measure, keyspace_rows.report),
    "plain": (plain.measure, plain.report),
    "insertions": (insertions.measure, insertions.report),
    "intervals": (intervals.measure, intervals.report),
    "recovery": (recovery.measure, recovery.report),
}


def _list_of(choices: Sequence[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        names = [current_name(name) for name in text.split(",")]
        if not set(names) <= set(choices):
            raise argparse.ArgumentTypeError(f"choose from {','.join(choices)}")
        return names
    return parse


def _numbers_of_series(text: str) -> list[int]:
    numbers = [int(word) for word in text.split(",")]
    if any(number <= 0 or number % 1000 or 1_000_000 % number for number in numbers):
        raise argparse.ArgumentTypeError("each must be a multiple of 1000 that divides 1000000")
    return numbers


def _options() -> tuple[argparse.Namespace, list[str]]:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    add = parser.add_argument
    add("--sections", type=_list_of(list(_SECTIONS)), default=["targets"], metavar="LIST",
        help=f"any of {', '.join(_SECTIONS)} (default: targets)")
    rows = tuple(dict.fromkeys(name for section in (
        target_rows, scale_rows, crowd_rows, growth, collection_rows, keyspace_rows)
        for name in section.NAMES))
    add("--rows", type=_list_of(rows), default=rows, metavar="LIST",
        help="the rows of targets, scale, crowds, growth, collections and keyspace: "
             f"{', '.join(rows)} (default: all)")
    add("--profile", action="store_true",
        help="records a profile of Rasputin with perf in the first round of scale, "
             "crowds, collections, series and keyspace, which slows that round")
    add("--no-request-ids", action="store_false", dest="request_ids",
        help="sends writes without the request ids that the client libraries always send")
    for flag, kind, default, sentence in (
            ("--rounds", int, 5, "how often each figure is measured"),
            ("--seconds", float, 10, "how long each loop is counted"),
            ("--keys", int, 100_000, "the number of keys"),
            ("--quiet-patience", float, 1, "the seconds that a loop waits for an idle machine"),
            ("--fill-seconds", float, 600, "how long splitting and loading one cluster may take"),
            ("--bulk-mib", int, 1024, "the size in the rows log-reads and upload"),
            ("--query-minutes", int, 60, "the span of the query in the row quantile"),
            ("--series-nodes", int, 3, "the number of nodes in the section series"),
            ("--large-gb", float, 30, "the size of the values in the row large"),
            ("--large-nodes", int, 3, "the number of nodes in the row large"),
            ("--absence-gb", float, 4.2, "the size of the values in the row absence"),
            ("--absence-seconds", float, 120, "how long a node is away in the row absence"),
            ("--settle-seconds", float, 240, "the longest wait for placement in growth"),
            ("--state-gib", float, 10, "the size of the state for the recovery"),
            ("--log-gib", float, 1, "the size of the log for the recovery")):
        add(flag, type=kind, default=default, metavar="N", help=f"{sentence} (default: {default})")
    add("--series", type=_numbers_of_series, default=[100_000, 1_000_000], metavar="LIST",
        help="the sizes of the section series (default: 100000,1000000)")
    add("--warmup", type=float, metavar="N", help="the uncounted seconds (default: --seconds / 10)")
    for flag, sentence in (
            ("--programs", "a folder with rasputind and rasputin, which are then not built"),
            ("--etcd-program", f"an etcd to use instead of building {builds.ETCD_VERSION}"),
            ("--folder", "where each run makes its folder (default: _rasputin_bench)"),
            ("--report", "measure nothing, and print the tables of this results.jsonl")):
        add(flag, type=pathlib.Path, metavar="PATH", help=sentence)
    add("--before", type=pathlib.Path, action="append", default=[], metavar="PATH",
        help="a folder with an older rasputind, for the sections costs, crowds, intervals, "
             "insertions and plain; the last two also take a second one")
    add("--server-flag", action="append", default=[], metavar="FLAG",
        help="a flag for rasputind, as in --server-flag=--autopilot=false")
    options, bench_flags = parser.parse_known_args()
    for name in ("rounds", "seconds", "keys", "fill_seconds", "state_gib", "log_gib", "bulk_mib",
                 "query_minutes", "large_gb", "large_nodes", "absence_gb", "absence_seconds",
                 "series_nodes"):
        if not 0 < getattr(options, name) < math.inf:
            parser.error(f"--{name.replace('_', '-')} must be a number above 0")
    if options.report and not options.report.is_file():
        parser.error("--report must name the results.jsonl of an earlier run")
    if {"plain", "insertions"} & set(options.sections) and not options.before:
        parser.error("the sections plain and insertions need --before, a folder with the older "
                     "rasputind")
    if len(options.before) > 2:
        parser.error("give --before at most twice")
    if {"collections", "series"} & set(options.sections) and bench_flags:
        parser.error(f"the sections collections and series do not know {bench_flags[0]}")
    if options.warmup is None:
        options.warmup = options.seconds / 10
    return options, bench_flags


def _settings(runner: Runner) -> clusters.Json:
    options = runner.options
    server = clusters.find_program(options.programs, "rasputind")
    settings = {name: str(value) if isinstance(value, pathlib.Path) else value
                for name, value in vars(options).items() if value is not None}
    settings["before"] = list(map(str, options.before))
    settings["machine"] = f"{machine.CORES} cores, {platform.machine()}, Linux {platform.release()}"
    settings["file system"] = clusters.run("df", "--output=fstype", runner.folder).split()[-1]
    settings["rasputind"] = clusters.run(server, "--version").splitlines()[0]
    tuned = set(options.sections) & {"targets", "scale", "ycsb", "security", "transactions",
                                     "changes", "crowds", "secret", "intervals"}
    if tuned or "keyspace" in options.sections:
        version = clusters.run(options.etcd_program or builds.etcd(), "--version").splitlines()[0]
        settings["etcd"] = [version, *(clusters.ETCD_FLAGS if tuned else ())]
    if "targets" in options.sections:
        settings["db_bench"] = machine.DB_BENCH_FLAGS
    return settings


def _conditions(results: Results) -> str:
    gated = [record["quiet"] for record in results.records if "quiet" in record]
    others = [record["others_share"] for record in results.records if "others_share" in record]
    text = "Figures are medians. Brackets hold the spread: highest minus lowest, over the median.\n"
    if others:
        text += (f"{sum(gated)} of {len(gated)} measurements began on a machine that was at least "
                 f"{QUIET_IDLE_SHARE:.0%} idle. Other processes took "
                 f"{statistics.median(others):.0%} during a loop, at most {max(others):.0%}.\n")
    for record in results.records:
        if record.get("failure") or record.get("errors"):
            trouble = record.get("failure") or (
                f"{record['errors']} errors: {record.get('first_error', '')}")
            text += f"- {record['name']}, round {record['round']}: {trouble.strip()}\n"
    return text


def _report(results: Results) -> str:
    options = results.named("options")[0]
    settings = {name: " ".join(map(str, value)) or "none" if isinstance(value, (list, tuple))
                else value for name, value in options.items() if name not in ("name", "round")}
    loads: dict[str, set[str]] = {}
    for record in results.records:
        if "flags" in record:
            loads.setdefault(record["flags"], set()).add(record["name"])
    settings.update({"; ".join(sorted(names)): f"`{flags}`" for flags, names in loads.items()})
    parts = {"settings": table(("setting or load", "value"), settings.items()),
             **{name: _SECTIONS[name][1](results) for name in options["sections"]},
             "conditions": _conditions(results)}
    return "\n".join(f"## {title}\n\n{text}" for title, text in parts.items())


def _compare_once(runner: Runner, flags: list[str]) -> None:
    options = runner.options
    with runner.rasputin() as ours, runner.etcd() as etcd:
        print(clusters.run(
            runner.client, "--endpoints", ",".join(ours.endpoints), "bench", "--compare",
            "--etcd", ",".join(etcd.endpoints), "--operations", "set,get", "--keys", options.keys,
            "--rounds", options.rounds, "--seconds", options.seconds, "--warmup", options.warmup,
            "--result", runner.folder.parent / "result.json", *flags,
            *(["--request-ids"] if options.request_ids and "--request-ids" not in flags else []),
            timeout=None), end="")


def main() -> int:
    options, bench_flags = _options()
    if options.report:
        print(_report(Results(options.report)), end="")
        return 0
    options.programs = options.programs or builds.rasputin()
    folder = new_folder(options.folder)
    results = Results(folder / "results.jsonl")
    runner = Runner(options, folder, results)
    if bench_flags:
        _compare_once(runner, bench_flags)
        return 0
    results.add("options", 0, _settings(runner))
    try:
        for section in options.sections:
            with runner.attempt(section):
                _SECTIONS[section][0](runner)
    except KeyboardInterrupt:
        runner.record("the run", {"failure": "it was interrupted"})
    report = _report(results)
    print(report, end="")
    (folder / "report.md").write_text(report)
    return int(any("failure" in record for record in results.records))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (clusters.Failure, OSError) as error:
        sys.exit(f"compare.py: {error}")
