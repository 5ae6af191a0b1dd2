"""The steps of the long suite, as data: what is run, how much of it, and how its output is read.

Amounts are for one run of the suite. `{amount}` and `{first}` in a command are the step's own share
and the first seed; `{bin}` is bazel's output folder, `{folder}` one for what the step leaves
behind.
"""

import re
import sys

_RELEASE = "4447a99"  # It is RELEASE of tests/harness/programs.py.


class Step:
    """One step.

    measure: what `amount` counts, for the ledger. targets: what bazel must build. shards: processes
    that share the amount; each takes seeds of its own. alone: it measures time, or fills both cores
    by itself, so nothing may run beside it. amounts, violations: patterns whose numbers (all groups
    of all matches) are added up; no pattern: the amount asked for, and one violation if the exit
    code says so. also: (measure, pattern) of other things that the same run counts. seconds_max:
    it is broken if it takes longer. skip_code: exit code that says it cannot run here. weak_code:
    exit code that says it came to its end, but met too little of what it is for. release: a
    commit whose programs it needs; it is skipped where they cannot be built.
    """

    def __init__(self, name, measure, amount, targets, command, shards=1, alone=False,
                 amounts=None, violations=None, also=(), seconds_max=1800, skip_code=None,
                 weak_code=None, environment=(), release=None):
        self.name = name
        self.measure = measure
        self.amount = amount
        self.targets = targets
        self.command = [sys.executable, *command] if command[0].endswith(".py") else command
        if release:
            self.command = ["sh", "-c", 'tests/released/programs.sh "$0" && exec "$@"', release,
                            *self.command]
        self.shards = shards
        self.alone = alone
        self.amounts = amounts and re.compile(amounts, re.M)
        self.violations = violations and re.compile(violations, re.M)
        self.also = tuple((measure, re.compile(pattern, re.M)) for measure, pattern in also)
        self.seconds_max = seconds_max
        self.skip_code = _SKIPPED if release else skip_code
        self.weak_code = weak_code
        self.environment = dict(environment)


_SIM = "{bin}/tests/sim/sim"
_SEEDS = r"^(\d+) seeds, \d+ violations"
_VIOLATED = r"^\d+ seeds, (\d+) violations"
_CHECKED = (("operations", r" (\d+) checked for linearizability"),)
_PARTITION = ["tests/system/partition/partition.py", "--systems", "rasputin", "--bin", "{bin}",
              "--folder", "{folder}"]
_PARTITION_TARGETS = ("//server:rasputind", "//client:rasputin",
                      "//tests/system/partition:partition_load",
                      "//tests/system/partition:clock_shim.so")
_RUNS = r"^(\d+) runs, \d+ findings"
_FINDINGS = r"^\d+ runs, (\d+) findings"
_PROGRAMS = ("//server:rasputind", "//client:rasputin")
_CASES = r"; Rasputin (\d+) passed, "
_DIFFERENCES = r"^\d+ .*, (\d+) differences$"
_SKIPPED = 77


def _fuzz(what, runs=1_000_000, alone=False):
    """A step of tests/system/fuzz: so many inputs for each of its tests."""
    name = what + "_fuzz_test"
    return Step("fuzz-" + what, "fuzz-inputs", runs,
                ("//tests/system/fuzz:" + name, "//server:rasputind"),
                ["{bin}/tests/system/fuzz/" + name], alone=alone, seconds_max=3600,
                amounts=r"^(\d+) inputs, ",
                environment={"FUZZ_RUNS": "{amount}", "TEST_TMPDIR": "{folder}",
                             "FUZZ_SNAPSHOTS": "{bin}/api/etcd_snapshot/testdata",
                             "FUZZ_RASPUTIND": "{bin}/server/rasputind"}.items())


def _etcd(name, judge, measure, amount, *arguments, seconds_max=2 * 3600, **more):
    """A step of tests/etcd. Its first run also builds the judge."""
    return Step(name, measure, amount, _PROGRAMS,
                ["tests/etcd/run.sh", "--only", judge, *arguments], alone=True,
                seconds_max=seconds_max, skip_code=_SKIPPED,
                environment={"RASPUTIN_BIN": "{bin}"}.items(), **more)


def _full_size(name, module, measure, amount, *arguments):
    """A trial of tests/system that fails by an assertion. Its nodes' data goes into the folder."""
    return Step(name, measure, amount, _PROGRAMS,
                [sys.executable, "-B", "-m", "tests.system." + module, *arguments], alone=True,
                seconds_max=3600,
                environment={"RASPUTIN_BIN": "{bin}", "TMPDIR": "{folder}"}.items())


def _replacements(name, script, **more):
    """A step in which nodes go from the last release to today's program and back."""
    return Step(name, "replacements", 2, (*_PROGRAMS, "//tests/released:upgrade_load"),
                ["tests/released/" + script, "--bin", "{bin}", "--folder", "{folder}", "--rounds",
                 "{amount}"], alone=True, amounts=r"^(\d+) replacements, ",
                violations=r"^\d+ replacements, (\d+) wrong", seconds_max=2 * 3600,
                release=_RELEASE, **more)


def _mixed(name, release, script, *arguments):
    """A test of tests/released in which the programs of that release take part."""
    return Step(name, "finishes", 1, _PROGRAMS, ["tests/released/" + script, *arguments],
                alone=True, amounts=r"^Ran (\d+) tests", seconds_max=2 * 3600, release=release,
                environment={"RASPUTIN_BIN": "{bin}"}.items())


def _released_drivers(libraries):
    """A step in which the drivers of the last release play with those libraries."""
    return Step(f"{libraries}-libraries", "released-scenarios", 1, _PROGRAMS,
                ["tests/released/libraries.sh", libraries], alone=True,
                amounts=r"^clients: (\d+) passed", violations=r"^clients: \d+ passed, (\d+) failed",
                seconds_max=2 * 3600, skip_code=_SKIPPED,
                environment={"RASPUTIN_BIN": "{bin}"}.items())


STEPS = (
    # One core each, two at a time.
    Step("safety", "safety-seeds", 20000, ("//tests/sim:sim",),
         [_SIM, "--first_seed={first}", "--seeds={amount}", "--seconds=30"], shards=4,
         amounts=_SEEDS, violations=_VIOLATED, also=_CHECKED, seconds_max=3 * 3600),
    Step("placement", "safety-seeds", 6000, ("//tests/sim:sim",),
         [_SIM, "--placement", "--first_seed={first}", "--seeds={amount}", "--seconds=30"],
         shards=2, amounts=_SEEDS, violations=_VIOLATED, also=_CHECKED, seconds_max=2 * 3600),
    Step("determinism", "safety-seeds", 300, ("//tests/sim:sim",),
         [_SIM, "--twice", "--first_seed={first}", "--seeds={amount}",
          "--seconds=30"], amounts=_SEEDS, violations=_VIOLATED),
    Step("transactions", "safety-seeds", 50000, ("//tests/sim:sim",),
         [_SIM, "--transactions", "--first_seed={first}", "--seeds={amount}"], shards=4,
         amounts=_SEEDS, violations=_VIOLATED, seconds_max=3 * 3600),
    Step("collections", "safety-seeds", 30000, ("//tests/sim:sim",),
         [_SIM, "--collections", "--first_seed={first}", "--seeds={amount}"], shards=4,
         amounts=_SEEDS, violations=_VIOLATED, seconds_max=3 * 3600),
    Step("keyspaces", "safety-seeds", 20000, ("//tests/sim:sim",),
         [_SIM, "--keyspaces", "--first_seed={first}", "--seeds={amount}"], shards=4,
         amounts=_SEEDS, violations=_VIOLATED, seconds_max=3 * 3600),
    Step("liveness", "topologies", 1000, ("//tests/sim:sim",),
         [_SIM, "--liveness", "--first_seed={first}", "--seeds={amount}", "--seconds=30"], shards=2,
         amounts=_SEEDS, violations=_VIOLATED, also=_CHECKED),
    Step("damage", "damages", 500, ("//tests/sim:sim",),
         [_SIM, "--damage", "--first_seed={first}", "--seeds={amount}", "--seconds=30"], shards=2,
         amounts=r"^all +(\d+)", violations=_VIOLATED, also=_CHECKED),
    Step("topologies", "topologies", 2000, ("//tests/sim/compare:compare",),
         ["{bin}/tests/sim/compare/compare", "--protocols=harpoon", "--scenario=random",
          "--first_seed={first}", "--topologies={amount}"], shards=2),
    Step("scenarios", "scenario-seeds", 100, ("//tests/sim/compare:compare",),
         ["{bin}/tests/sim/compare/compare", "--protocols=harpoon", "--seeds={amount}",
          "--topologies=1", "--first_seed={first}"]),
    _fuzz("log"), _fuzz("frame"), _fuzz("request"), _fuzz("row"), _fuzz("call"),
    _fuzz("otlp", runs=100_000),
    _fuzz("prometheus", runs=20_000),
    _fuzz("etcd", runs=50_000),
    _fuzz("snapshot", runs=200_000),
    _fuzz("gateway", runs=200_000),
    Step("site", "site-builds", 1, (), ["docs/site.sh"]),
    # Both cores.
    Step("mutants", "mutants", 1, ("//tests/mutants:mutants_test",),
         ["{bin}/tests/mutants/mutants_test"], alone=True, amounts=r"^(\d+) mutants hunted",
         violations=r"^\d+ mutants hunted, (\d+) missed; \d+ controls, (\d+) found",
         seconds_max=3600),
    _fuzz("rpc", runs=5000, alone=True),
    Step("kills-with-changes", "kills", 200,
         ("//server:rasputind", "//tests/system/process:kill_servers"),
         ["{bin}/tests/system/process/kill_servers", "--rasputind={bin}/server/rasputind",
          "--directory={folder}", "--changes", "--kills={amount}", "--kills_of_all=10",
          "--seed={first}"], alone=True,
         amounts=r"^kill -9: (\d+) kills .* and (\d+) of all",
         violations=r"lost increments (\d+), with doubled ones (\d+)", weak_code=3,
         also=(("operations", r"^  history of (\d+) operations"),)),
    Step("kills-with-transactions", "kills", 300, ("//server:rasputind", "//client:rasputin"),
         [sys.executable, "-m", "tests.system.transactions.kills", "--bin={bin}",
          "--folder={folder}", "--kills={amount}", "--elle={folder}/history.edn"], alone=True,
         amounts=r"^(\d+) kills, ", violations=r"^  (\d+) [a-z]"),
    _full_size("laggards", "transactions.laggards", "trials", 1, "--bin={bin}"),
    _full_size("long-log", "collections.long_log", "records", 10_000_000, "--records={amount}"),
    # The object needs 3.6 times its size on the disk.
    _full_size("long-upload", "collections.long_upload", "object-mib", 4096, "--mib={amount}"),
    Step("flips", "damages", 30, ("//server:rasputind", "//tests/system/process:flip_servers"),
         ["{bin}/tests/system/process/flip_servers", "{bin}/server/rasputind", "{folder}",
          "{amount}", "{first}"], alone=True, amounts=r"^damage: (\d+) rounds",
         violations=r"lost increments (\d+), with doubled ones (\d+); other wrong answers (\d+)|"
                    r"not noticed, (\d+) not repaired",
         also=(("operations", r"^  history of (\d+) operations"),)),
    _replacements("upgrades", "upgrade.py", also=(("operations", r", history of (\d+) "),)),
    _replacements("rollback", "rollback.py"),
    _mixed("finish", _RELEASE, "finish_test.py", "--mixed"),
    _mixed("older-cluster", "56288b8", "older_test.py", "--commit", "56288b8"),
    _mixed("released-totals", _RELEASE, "totals_test.py"),
    _mixed("older-totals", "56288b8", "totals_test.py", "--commit", "56288b8"),
    _released_drivers("released"), _released_drivers("today"),
    Step("released-examples", "released-scenarios", 1, _PROGRAMS,
         ["tests/released/manual_tools.py"], alone=True, amounts=r"^Ran (\d+) tests",
         seconds_max=3600, skip_code=_SKIPPED, environment={"RASPUTIN_BIN": "{bin}"}.items()),
    Step("caught-nodes", "replacements", 1, _PROGRAMS,
         ["tests/system/sessions/caught_nodes.py", "--bin", "{bin}"], alone=True,
         release="055c51e"),
    Step("install", "installations", 1, ("//server:rasputind", "//client:rasputin"),
         ["tests/packaging/install/run.sh"], alone=True, amounts=r"^Ran (\d+) tests",
         seconds_max=2 * 3600, skip_code=_SKIPPED),
    Step("kubelet", "installations", 1, (), ["tests/packaging/kubelet/run.sh"], alone=True,
         amounts=r"^Ran (\d+) tests", seconds_max=2 * 3600, release=_RELEASE),
    *(Step(f"first-run-{debian}-{user}", "installations", 1, (),
           ["tests/packaging/install/first_run.sh", debian, user], alone=True, seconds_max=3600,
           skip_code=_SKIPPED)
      for debian, user in (("12", "root"), ("13", "root"), ("13", "user"))),
    Step("porcupine", "operations", 200_000, ("//server:rasputind",),
         ["tests/system/porcupine/run.sh", "--rasputind={bin}/server/rasputind",
          "--folder={folder}", "--operations={amount}", "--seed={first}"], alone=True,
         amounts=r"^porcupine: (\d+) operations",
         violations=r"^  (\d+) histories not linearizable, \d+ undecided, (\d+) wrong answers",
         also=(("kills", r"^  (\d+) kills"),), skip_code=_SKIPPED, weak_code=3),
    Step("senders", "sender-figures", 12, _PROGRAMS,
         ["tests/senders/run.sh", "--folder={folder}", "--rounds={amount}", "--seed={first}"],
         alone=True, amounts=r"^(\d+) figures, ", violations=r"^\d+ figures, (\d+) wrong",
         also=(("kills", r"; (\d+) kills of nodes"),), skip_code=_SKIPPED,
         environment={"RASPUTIN_BIN": "{bin}"}.items()),
    Step("prometheus", "promql-seeds", 20, _PROGRAMS,
         ["sh", "-c", '"$0" --vet && exec "$0" "$@"', "tests/prometheus/run.sh",
          "--folder={folder}", "--seeds={amount}", "--seed={first}"], alone=True,
         violations=r"^\d+ queries, .*; (\d+) unexplained$", seconds_max=3600,
         also=(("promql-answers", r"^(\d+) queries, "),), skip_code=_SKIPPED, weak_code=3,
         environment={"RASPUTIN_BIN": "{bin}"}.items()),
    _etcd("etcd-requests", "requests", "etcd-answers", 1_000_000, "--folder={folder}",
          "--requests={amount}", "--seed={first}", amounts=r"^(\d+) requests of seed ",
          violations=_DIFFERENCES),
    _etcd("etcdctl", "etcdctl", "etcd-answers", 1, "--folder={folder}",
          amounts=r"^(\d+) commands of etcdctl", violations=_DIFFERENCES),
    _etcd("etcd-programs", "programs", "etcd-cases", 1, amounts=_CASES),
    _etcd("etcd-reports", "reports", "etcd-cases", 1, amounts=_CASES),
    _etcd("etcd-suites", "suites", "etcd-cases", 1, "--logs={folder}", amounts=_CASES),
    _etcd("etcd-production", "production", "etcd-cases", 1, "--folder={folder}", amounts=_CASES),
    _etcd("etcd-alerts", "alerts", "etcd-cases", 1, amounts=_CASES),
    _etcd("etcd-move", "move", "etcd-cases", 1),
    _etcd("etcd-robustness", "robustness", "kills", 100, "--kills={amount}"),
    _etcd("etcd-kubernetes", "kubernetes", "etcd-cases", 20, "--minutes={amount}", amounts=_CASES),
    # The full size of the row `large` would need 135 GB of disk.
    Step("etcd-benchmark", "benchmark-rounds", 1, _PROGRAMS,
         ["tests/bench/compare_etcd.sh", "--sections=keyspace", "--programs={bin}",
          "--folder={folder}", "--rounds={amount}", "--large-gb=12", "--large-nodes=1"],
         alone=True, seconds_max=4 * 3600),
    Step("client-kills", "kills", 30,
         ("//server:rasputind", "//client:rasputin",
          "//tests/harness/linearizability:judge_history"),
         ["env", "RASPUTIN_BIN={bin}", "client/test.sh", "--steps=kills", "--kills={amount}"],
         alone=True, violations=r"^clients: \d+ passed, (\d+) failed",
         also=(("operations", r": (\d+) operations linearizable"),), seconds_max=3600),
    Step("swarm", "swarm-seeds", 40, ("//tests/swarm:programs",),
         ["tests/swarm/run.sh", "--seed={first}", "--seeds={amount}", "--jobs=2",
          "--folder={folder}"], alone=True, amounts=r"^swarm: (\d+) seeds",
         violations=r"^swarm: \d+ seeds, (\d+) failed", seconds_max=4 * 3600, skip_code=_SKIPPED,
         also=(("swarm-minutes", r"^swarm: .* (\d+) minutes"),),
         environment={"RASPUTIN_BIN": "{bin}"}.items()),
    Step("careless", "careless-seeds", 40, _PROGRAMS,
         ["tests/swarm/run.sh", "--careless", "--seed={first}", "--seeds={amount}", "--jobs=4",
          "--folder={folder}"], alone=True, amounts=r"^careless: (\d+) seeds",
         violations=r"^careless: \d+ seeds, (\d+) failed", seconds_max=2 * 3600,
         skip_code=_SKIPPED, environment={"RASPUTIN_BIN": "{bin}"}.items()),
    Step("careless-backups", "careless-backup-seeds", 24, _PROGRAMS,
         ["tests/swarm/run.sh", "--careless", "--seed={first}", "--seeds={amount}", "--jobs=4",
          "--backups", "--folder={folder}"], alone=True, amounts=r"^careless: (\d+) seeds",
         violations=r"^careless: \d+ seeds, (\d+) failed", seconds_max=2 * 3600,
         skip_code=_SKIPPED, environment={"RASPUTIN_BIN": "{bin}"}.items()),
    Step("careless-losses", "careless-loss-seeds", 16, _PROGRAMS,
         ["tests/swarm/run.sh", "--careless", "--seed={first}", "--seeds={amount}", "--jobs=4",
          "--losses", "--folder={folder}"], alone=True, amounts=r"^careless: (\d+) seeds",
         violations=r"^careless: \d+ seeds, (\d+) failed", seconds_max=2 * 3600,
         skip_code=_SKIPPED, environment={"RASPUTIN_BIN": "{bin}"}.items()),
    Step("soak", "soak-minutes", 120, _PROGRAMS,
         ["tests/soak/run.sh", "--minutes={amount}", "--folder={folder}", "--seed={first}"],
         alone=True, amounts=r"^soak: (\d+) minutes", seconds_max=3 * 3600, skip_code=_SKIPPED,
         weak_code=3, environment={"RASPUTIN_BIN": "{bin}"}.items()),
    Step("backup-window", "backup-minutes", 30, _PROGRAMS,
         [sys.executable, "-B", "-m", "tests.soak.backup_window", "--minutes={amount}",
          "--folder={folder}", "--seed={first}"], alone=True,
         amounts=r"^backup window: (\d+) minutes", violations=r"^backup window: .* (\d+) wrong",
         also=(("kills", r"; (\d+) kills of nodes"),), seconds_max=3 * 3600, skip_code=_SKIPPED,
         weak_code=3, environment={"RASPUTIN_BIN": "{bin}"}.items()),
    Step("pauses", "pauses", 100, _PARTITION_TARGETS, _PARTITION + ["--pauses", "{amount}"],
         alone=True, amounts=r": (\d+) pauses of the leader", violations=_FINDINGS,
         also=(("operations", r"; (\d+) operations, "),), skip_code=_SKIPPED),
    Step("disks", "partition-runs", 1, _PARTITION_TARGETS,
         _PARTITION + ["--disks", "--rounds", "{amount}"], alone=True, amounts=_RUNS,
         violations=_FINDINGS, skip_code=_SKIPPED),
    Step("clocks", "partition-runs", 1, _PARTITION_TARGETS,
         _PARTITION + ["--clocks", "--rounds", "{amount}"], alone=True, amounts=_RUNS,
         violations=_FINDINGS, skip_code=_SKIPPED),
    Step("partitions", "partition-runs", 1, _PARTITION_TARGETS,
         _PARTITION + ["--rounds", "{amount}"], alone=True, amounts=_RUNS, violations=_FINDINGS,
         skip_code=_SKIPPED),
)
