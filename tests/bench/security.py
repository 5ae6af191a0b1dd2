"""Measures what TLS and rights cost, in Rasputin and in etcd."""

import contextlib

import builds
import clusters
from results import RATE, SERVERS_US, Results, cell, ratio, table
from runner import LOADS, Runner
from secure_clusters import SecretRasputin, SecureEtcd, SecureRasputin

# The part before the comma names the same system in plaintext.
_SIDES = ("Rasputin", "Rasputin, TLS as root", "Rasputin, TLS and a user's token",
          "etcd", "etcd, TLS", "etcd, TLS and a user's rights")
_SECRET_SIDES = ("Rasputin, a secret", "Rasputin", "etcd, TLS")
_LARGE_DATA = "--value-size 65536 --keys 512"
_SMALL = {name: LOADS[name] for name in ("get", "pipelined get", "set")}
_LARGE = {f"{name} of 64 KiB": f"--operations {name} --outstanding 32 {_LARGE_DATA}"
          for name in ("get", "set")}


def _take_turns(runner: Runner, sides: list[tuple[str, clusters.Cluster]],
                loads: dict[str, str]) -> None:
    for load, flags in loads.items():
        for _ in runner.rounds():
            for side, cluster in runner.in_turn(sides):
                runner.measure(f"{side}/{load}", runner.loop, cluster, f"{flags} --lean-client")


def measure(runner: Runner) -> None:
    options = runner.options
    ours = (options.programs, runner.folder, options.server_flag)
    etcd = (options.etcd_program or builds.etcd(), runner.client, runner.folder)
    with contextlib.ExitStack() as stack:
        sides = []
        for side, cluster in zip(_SIDES, (
                runner.rasputin(), SecureRasputin(*ours, restricted=False),
                SecureRasputin(*ours, restricted=True), runner.etcd(),
                SecureEtcd(*etcd, restricted=False), SecureEtcd(*etcd, restricted=True))):
            sides += runner.start_filled(stack, side, cluster)
        _take_turns(runner, sides, _SMALL)
        for side, cluster in sides:
            with runner.attempt(f"large values of {side}"):
                runner.fill(cluster, _LARGE_DATA)
        _take_turns(runner, sides, _LARGE)


def measure_secret(runner: Runner) -> None:
    """Measures only what a secure start gives, beside plaintext and beside etcd with TLS."""
    options = runner.options
    with contextlib.ExitStack() as stack:
        sides = []
        for side, cluster in zip(_SECRET_SIDES, (
                SecretRasputin(options.programs, runner.folder, options.server_flag),
                runner.rasputin(),
                SecureEtcd(options.etcd_program or builds.etcd(), runner.client, runner.folder,
                           restricted=False))):
            sides += runner.start_filled(stack, side, cluster)
        _take_turns(runner, sides, {name: LOADS[name] for name in ("get", "set")})


def report_secret(results: Results) -> str:
    rows = []
    for load in ("get", "set"):
        ours, plaintext, etcd = (results.series(f"{side}/{load}", RATE) for side in _SECRET_SIDES)
        rows.append([f"{load}s/s", cell(ours), cell(etcd), cell(ratio(ours, etcd)),
                     cell(plaintext), cell(ratio(ours, plaintext)),
                     *(results.errors(f"{side}/{load}") for side in _SECRET_SIDES[::2])])
    return table(("figure", "with a secret", "etcd with TLS", "ratio", "in plaintext", "ratio",
                  "errors", "etcd's errors"), rows)


def report(results: Results) -> str:
    rows = []
    for load in (*_SMALL, *_LARGE):
        for side in _SIDES:
            name = f"{side}/{load}"
            rate = results.series(name, RATE)
            plaintext = results.series(f"{side.partition(',')[0]}/{load}", RATE)
            rows.append([load, side, cell(rate), cell(ratio(rate, plaintext)),
                         *(cell(results.series(name, field)) for field in (
                             "p50_ms", "p99_ms", SERVERS_US, "client_us_per_operation")),
                         results.errors(name)])
    return table(("load", "system", "operations/s", "over plaintext", "p50 ms", "p99 ms",
                  "servers' us", "client's us", "errors"), rows)
