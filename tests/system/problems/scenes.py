"""Makes each problem happen, and mends it as its advice says.

A play runs its scenes one after the other on a stage of its own. Each scene begins and ends with a
healthy cluster.
"""

import base64
import contextlib
import http.client
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time
import urllib.request
from typing import Callable, Dict, List, NamedTuple, Sequence

from tests.harness import nodes
from tests.harness.callers import Caller
from tests.harness.programs import RELEASE
from tests.harness.remote_write import HEADERS, write_of
from tests.harness.waiting import until
from tests.system.problems.repeating import repeating
from tests.system.problems.stage import DISK_MIB, YEAR_SECONDS, Stage, confirm_date
from tests.system.problems.watch import Problem, Watch

Scene = Callable[[Stage, Watch], None]

SCENES: Dict[str, Scene] = {}
SHORT = "range-short-of-replicas"
ETCD_PORT = 26640  # Node N has four ports for keyspaces, from this one plus 4 N on.


def scene(name: str) -> Callable[[Scene], Scene]:
    """Registers the scene of the problem with this id."""
    return lambda function: SCENES.setdefault(name, function)


def _follow(stage: Stage, problem: Problem) -> None:
    stage.do(problem["command"].removeprefix("rasputin "))


def _lead(stage: Stage, collection: str, store: int) -> None:
    stage.do(f"lease transfer {stage.ranges(collection)[0]['range_id']} {store}")


@scene("store-silent")
def _store_silent(stage: Stage, watch: Watch) -> None:
    stage.process(2).send_signal(signal.SIGSTOP)
    watch.see("store-silent", "Store 3 at .* does not answer", store=3, also=[SHORT])
    stage.process(2).send_signal(signal.SIGCONT)
    watch.see_end("store-silent")


@scene("range-without-leader")
def _range_without_leader(stage: Stage, watch: Watch) -> None:
    # Node 0 has no replica of this range, and no client has made it look the range up.
    stage.do("collection create lonely --replicas 1", node=1)
    (lonely,) = stage.do("range ls --collection lonely", node=1)
    for store in {replica["store_id"] for replica in lonely["replicas"]} - {3}:
        stage.do(f"range replicas {lonely['range_id']} remove {store}", node=1)
    watch.await_health()
    stage.kill(2)
    problem = watch.see("range-without-leader", f"Range {lonely['range_id']} has no leader",
                        also=["store-silent", SHORT])
    assert problem["range_ids"] == [lonely["range_id"]], problem
    # Now the meta range has no leader either.
    stage.kill(1)
    watch.see("range-without-leader", "Ranges 1, .* have no leader", also=["store-silent"])
    stage.restart(1)
    stage.restart(2)
    watch.see_end("range-without-leader")


@scene(SHORT)
def _range_short_of_replicas(stage: Stage, watch: Watch) -> None:
    short = stage.ranges()[0]["range_id"]
    stage.do(f"range replicas {short} remove 2")
    watch.see(SHORT, f"Range {short} has fewer working replicas")
    stage.do(f"range replicas {short} add 2")
    watch.see_end(SHORT)


@scene("requirement-unmet")
def _requirement_unmet(stage: Stage, watch: Watch) -> None:
    stage.do("collection update default --require region=mars")
    problem = watch.see("requirement-unmet", "not met for collection 2")
    assert "default requires region=mars, which no store has" in problem["details"][0], problem
    stage.do("collection update default --require none")
    watch.see_end("requirement-unmet")


@scene("creation-stuck")
def _creation_stuck(stage: Stage, watch: Watch) -> None:
    stage.restart(3, "--locality=disk=ssd")
    until(lambda: b"disk=ssd" in stage.attempt("store ls").stdout, "the label")
    stage.kill(3)
    assert stage.attempt("collection create fast --replicas 1 --require disk=ssd").returncode != 0
    watch.see("creation-stuck", "creation of collection 3 has not ended",
              also=["store-silent", "requirement-unmet"])
    stage.restart(3, "--locality=disk=ssd")
    watch.see_end("creation-stuck")
    stage.do("kv set key value --collection fast")


@scene("preference-unmet")
def _preference_unmet(stage: Stage, watch: Watch) -> None:
    stage.do("collection update default --prefer-leaders zone=moon")
    problem = watch.see("preference-unmet", "cannot lead all of collection 2")
    assert "zone=moon, which no store has" in problem["details"][0], problem
    stage.do("collection update default --prefer-leaders none")
    watch.see_end("preference-unmet")


@scene("range-badly-spread")
def _range_badly_spread(stage: Stage, watch: Watch) -> None:
    for node in (2, 3):
        stage.restart(node, f"--locality=host=machine{node}")
    watch.see("range-badly-spread", "one host can take the majority of ranges 1 and 2")
    for range_id in (1, 2):
        stage.do(f"range replicas {range_id} replace 2 4")
    watch.see_end("range-badly-spread")


def _fill(stage: Stage, node: int, left_bytes: int) -> None:
    """Takes the space as the file of another program would."""
    stage.resize_disk(node, 64)
    with open(stage.storage(node) / "filler", "ab") as filler:
        if (more := shutil.disk_usage(stage.storage(node)).free - left_bytes) > 0:
            try:
                os.posix_fallocate(filler.fileno(), filler.tell(), more)
            except OSError:
                _fill(stage, node, left_bytes)  # The node has written meanwhile.


@scene("disk-nearly-full")
def _disk_nearly_full(stage: Stage, watch: Watch) -> None:
    _fill(stage, 1, left_bytes=10 << 20)
    watch.see("disk-nearly-full", r"store 2 has only [\d.]+ \w+ of 64.0 MiB free", store=2)
    stage.resize_disk(1, DISK_MIB)
    watch.see_end("disk-nearly-full")


@scene("disk-full")
def _disk_full(stage: Stage, watch: Watch) -> None:
    value = pathlib.Path(stage.folder, "value")
    value.write_bytes(os.urandom(500_000))
    _lead(stage, "default", 2)

    def is_full() -> bool:
        _fill(stage, 1, left_bytes=0)
        stage.attempt(f"kv set key --file {value}", timeout="2s")
        return stage.metrics(1).get("rasputin_disk_full") == 1
    until(is_full, lambda: "a full disk")
    watch.see("disk-full", "disk of store 2 is full", store=2)
    stage.resize_disk(1, DISK_MIB)
    watch.see_end("disk-full")
    stage.do(f"kv set key --file {value}")


@scene("disk-stalled")
def _disk_stalled(stage: Stage, watch: Watch) -> None:
    stage.set_faults(2, syncs_hang=True)
    stage.do("kv set key value")
    watch.see("disk-stalled", "disk of store 3", store=3, also=[SHORT])
    stage.set_faults(2)
    watch.see_end("disk-stalled")


@scene("store-sick")
def _store_sick(stage: Stage, watch: Watch) -> None:
    _lead(stage, "default", 3)
    stage.set_faults(2, sync_delay_ms=200)
    watch.see("store-sick", "Store 3 is sick: a write to its disk takes", store=3)
    until(lambda: stage.ranges()[0]["leader_store_id"] in (1, 2), lambda: "another leader")
    stage.set_faults(2)
    watch.see_end("store-sick")
    for node in 1, 2:
        stage.set_faults(node, sync_delay_ms=400)
    until(lambda: b"is slow: its disk takes" in stage.attempt("doctor").stdout, "a slow majority")
    for node in 1, 2:
        stage.set_faults(node)
    watch.see_end("store-sick")


@scene("compactions-behind")
def _compactions_behind(stage: Stage, watch: Watch) -> None:
    _lead(stage, "default", 2)
    stage.set_faults(1, tables_hang=True)
    stage.do("bench --operations set --outstanding 64 --request-ids --keys 20000 --seconds 0.1 "
             "--warmup 0 --collection default")
    watch.see("compactions-behind", "store 2 are behind", store=2, also=["store-sick"])
    stage.do("kv set key value")
    stage.set_faults(1)
    watch.see_end("compactions-behind")


@scene("shard-hung")
def _shard_hung(stage: Stage, watch: Watch) -> None:
    # After a restart these rows are in no cache, so the scan reads them from the disk.
    rows = pathlib.Path(stage.folder, "rows")
    rows.write_text("".join(f'{{"key": "{number}", "value": "{os.urandom(500).hex()}"}}\n'
                            for number in range(500)))
    stage.do("collection create cold")
    stage.do(f"kv import {rows} --collection cold")

    def scan_hangs() -> bool:
        # It does not if the store had not flushed the rows, or has handed the range on since.
        stage.set_faults(2)
        stage.restart(2)
        _lead(stage, "cold", 3)
        stage.set_faults(2, reads_hang=True)
        return stage.attempt("kv scan --collection cold", node=2, timeout="4s").returncode != 0
    until(scan_hangs, lambda: "a scan that needs the disk")
    watch.see("shard-hung", "Store 3 is stuck", store=3, also=[SHORT])
    stage.set_faults(2)
    watch.see_end("shard-hung")


@scene("replica-damaged")
def _replica_damaged(stage: Stage, watch: Watch) -> None:
    stage.stop(2)
    for table in stage.storage(2).glob("state/*.sst"):
        with open(table, "r+b") as damaged:
            damaged.write(os.urandom(16))
    stage.restart(2, "--quarantine-rejoin=false")
    until((stage.storage(2) / "DAMAGED").exists, lambda: "the node to find the damage")
    stage.kill(2)  # It may have ended by itself, and its supervisor would start it again.
    stage.restart(2, "--quarantine-rejoin=false")
    watch.see("replica-damaged", "Store 3 is damaged", store=3, also=[SHORT])
    stage.restart(2)
    watch.see_end("replica-damaged", remaining=["store-quarantined"])


@scene("store-quarantined")
def _store_quarantined(stage: Stage, watch: Watch) -> None:
    """This scene goes on where that of replica-damaged ends."""
    (folder,) = stage.storage(2).glob("quarantined-3-*")
    watch.see("store-quarantined", re.escape(folder.name), store=4)
    shutil.rmtree(folder)
    watch.see_end("store-quarantined")


@scene("async-writes-lost")
def _async_writes_lost(stage: Stage, watch: Watch) -> None:
    stage.do("collection create hasty --durability async")
    _lead(stage, "hasty", 1)
    with contextlib.closing(Caller(stage.endpoint(0))) as caller:
        def is_early() -> bool:
            answer = caller.call("KvService/Set", collection="hasty", key=b"k")
            return answer.code == "OK" and bool(answer.responses[0].early)
        until(is_early)
        stage.do("kv get k --collection hasty")
        for node in (1, 2):
            stage.process(node).send_signal(signal.SIGSTOP)
            # Its other threads go on until one of them has taken the signal.
            os.waitid(os.P_PID, stage.process(node).pid, os.WSTOPPED | os.WNOWAIT)
        assert is_early()
    for node in range(3):
        stage.kill(node)
    for node in (1, 2):
        stage.restart(node)
    stage.do("kv set other value --collection hasty", node=1)
    stage.restart(0)
    watch.see("async-writes-lost", "Store 1 .* Lost: [1-9]", store=1)
    stage.restart(0)
    watch.see_end("async-writes-lost")


@scene("messages-damaged")
def _messages_damaged(stage: Stage, watch: Watch) -> None:
    _lead(stage, "default", 1)
    stage.set_faults(1, flips=1)
    stage.do("kv set account balance=100")
    watch.see("messages-damaged", "Store 2 has dropped messages", store=2)
    stage.set_faults(1)
    stage.restart(1)
    watch.see_end("messages-damaged")


@scene("replicas-differ")
def _replicas_differ(stage: Stage, watch: Watch) -> None:
    stage.falsify(1, "change")
    stage.falsify(2, "add", catch_up=False)
    until(lambda: b"no majority" in stage.attempt("range verify").stdout, "a dispute")
    watch.see("replicas-differ", "range 2 differ")
    stage.do("range verify 2 --trust-store 1")
    watch.see_end("replicas-differ", remaining=["replica-replaced"])


@scene("replica-replaced")
def _replica_replaced(stage: Stage, watch: Watch) -> None:
    """This scene goes on where that of replicas-differ ends."""
    watch.see("replica-replaced", "evidence/range-2-", store=2)
    for node in (1, 2):
        shutil.rmtree(stage.storage(node) / "evidence")
    watch.see_end("replica-replaced")


@scene("replica-halted")
def _replica_halted(stage: Stage, watch: Watch) -> None:
    entry = stage.poison("account")
    watch.see("replica-halted", "Range 2 has halted .* stores 1, 2 and 3")
    stage.restart(1, "--skip-entries=" + entry)
    watch.see_end("replica-halted", remaining=["replica-replaced"])


@scene("split-brain")
def _split_brain(stage: Stage, watch: Watch) -> None:
    """Store 3 is recovered by mistake, and then gets its directory back."""
    stage.stop(2)
    with tempfile.TemporaryDirectory() as kept:
        shutil.copytree(stage.storage(2), kept, dirs_exist_ok=True)
        subprocess.run([stage.programs.rasputind, "recover", "lost-majority", "--lost-stores=1,2",
                        f"--storage-dir={stage.storage(2)}",
                        "--accept-loss-of-acknowledged-writes"], check=True)
        stage.restart(2)
        watch.see("split-brain", "Store 1 was declared lost", store=3, also=[SHORT])
        assert b"split-brain" in stage.attempt("doctor", node=2).stdout
        stage.stop(2)
        for folder in "log", "state":
            shutil.rmtree(stage.storage(2) / folder)
        shutil.copytree(kept, stage.storage(2), dirs_exist_ok=True)
    stage.restart(2)
    watch.see_end("split-brain")


@scene("collection-damaged")
def _collection_damaged(stage: Stage, watch: Watch) -> None:
    """Leaves the collection set aside, for the next scene."""
    stage.do("collection create lonely --replicas 1")
    (lonely,) = stage.ranges("lonely")
    stores = {replica["store_id"] for replica in lonely["replicas"]}
    for verb, changed in (("add", {4} - stores), ("remove", stores - {4})):
        for store in changed:
            stage.do(f"range replicas {lonely['range_id']} {verb} {store}")
    # A recovery would go on from a replica whose store has not yet noticed the removal.
    listed = sum(len(one["replicas"]) for one in stage.do("range ls"))
    until(lambda: listed == sum(stage.metrics(node).get("rasputin_replicas", 0)
                                for node in range(stage.count)), "the stores to let go")
    for node in range(stage.count):
        stage.kill(node)
    reports = [f"{stage.folder}/report{node}.json" for node in range(3)]
    recovery = ["lost-majority", "--lost-stores=4", "--reports=" + ",".join(reports),
                "--accept-loss-of-acknowledged-writes"]
    for node, words in [*enumerate(["inspect", f"--report={one}"] for one in reports),
                        *enumerate([recovery] * 3)]:
        subprocess.run([stage.programs.rasputind, "recover", *words,
                        f"--storage-dir={stage.storage(node)}"], check=True)
    for node in range(3):
        stage.restart(node)
    stage.do("store forget 4")
    watch.see("collection-damaged", r"Clients cannot use collection \d")
    stage.do("collection create spare --replicas 1")
    stage.do("collection swap lonely spare --yes")
    watch.see_end("collection-damaged", remaining=["collection-set-aside"])


@scene("collection-set-aside")
def _collection_set_aside(stage: Stage, watch: Watch) -> None:
    watch.see("collection-set-aside", r"set the damaged collection \d aside")
    stage.do("collection drop spare --yes")
    watch.see_end("collection-set-aside")


@scene("flags-differ")
def _flags_differ(stage: Stage, watch: Watch) -> None:
    stage.restart(2, "--store-dead-after-seconds=77")
    watch.see("flags-differ", "--store-dead-after-seconds differs.* 77 at store 3")
    stage.restart(2)
    watch.see_end("flags-differ")


@scene("clock-differs")
def _clock_differs(stage: Stage, watch: Watch) -> None:
    # The wrong clock is that of the node which is asked.
    stage.set_faults(0, clock_ahead_seconds=-3)
    watch.see("clock-differs", r"store 1 is [23]\.\d s behind", store=1)
    stage.set_faults(0)
    watch.see_end("clock-differs")


@scene("clock-unconfirmed")
def _clock_unconfirmed(stage: Stage, watch: Watch) -> None:
    stage.stop(0)
    stage.set_faults(0, clock_ahead_seconds=YEAR_SECONDS)
    stage.restart(0)
    watch.see("clock-unconfirmed", "store 1 has jumped 365 days ahead", store=1)
    stage.restart(0, confirm_date(YEAR_SECONDS))
    watch.see_end("clock-unconfirmed")


@scene("range-in-the-future")
def _range_in_the_future(stage: Stage, watch: Watch) -> None:
    """This scene goes on where that of clock-unconfirmed ends."""
    stage.do("snapshot")
    stage.set_faults(0)
    stage.restart(0)
    problem = watch.see("range-in-the-future", r"versions of range.* 365 days in the future")
    assert stage.ranges()[0]["range_id"] in problem["range_ids"], problem
    stage.restart(0, "--rewind-versions", confirm_date())
    watch.see_end("range-in-the-future")


@scene("open-to-network")
def _open_to_network(stage: Stage, watch: Watch) -> None:
    stage.check("secret", "create", f"{stage.folder}/secret")
    # This network has nothing but its loopback.
    stage.restart(2, "--listen-host=0.0.0.0", "--tls=optional",
                  f"--secret-file={stage.folder}/secret")
    watch.see("open-to-network", "Store 3 takes plaintext at 0.0.0.0", store=3)
    stage.restart(2, "--listen-host=0.0.0.0", "--tls=off")
    watch.see_end("open-to-network")


@scene("too-few-files")
def _too_few_files(stage: Stage, watch: Watch) -> None:
    stage.restart(2, "--connections-max=16384", prefix=["prlimit", "--nofile=1024"])
    watch.see("too-few-files", "may open 1024 files", store=3)
    stage.restart(2, "--connections-max=100", prefix=["prlimit", "--nofile=1024"])
    watch.see_end("too-few-files")


@scene("certificate-expires")
def _certificate_expires(stage: Stage, watch: Watch) -> None:
    def renew(days: int) -> None:
        stage.do(f"certs node 127.0.0.1 --renew --days {days} --dir {stage.folder}/certs "
                 f"--out {stage.folder}/own")
        stage.process(2).send_signal(signal.SIGUSR1)
    renew(days=3)
    watch.see("certificate-expires", "Store 3 .* expires in [23] days", store=3)
    renew(days=400)
    watch.see_end("certificate-expires")


@scene("tls-folder-refused")
def _tls_folder_refused(stage: Stage, watch: Watch) -> None:
    key = pathlib.Path(stage.folder, "own/tls.key")
    sound = key.read_bytes()
    key.write_bytes(b"")
    stage.process(2).send_signal(signal.SIGUSR1)
    watch.see("tls-folder-refused", "Store 3 refuses its new certificates", store=3)
    key.write_bytes(sound)
    stage.process(2).send_signal(signal.SIGUSR1)
    watch.see_end("tls-folder-refused")


@scene("clients-suffer")
def _clients_suffer(stage: Stage, watch: Watch) -> None:
    stage.restart(1, "--calls-max=8")
    caller = Caller(stage.endpoint(1), pathlib.Path(stage.folder, "certs/root"))
    sets = [{"id": number, "set": {"key": b"key"}} for number in range(20)]
    with repeating(lambda: caller.call("KvService/Pipeline", operations=sets)):
        watch.see("clients-suffer", "collection 2 at store 2 .*meet a limit", store=2)
        watch.await_alert_text("clients-suffer",
                               f"At {stage.http_address(1)}: limit, collection 2, see --calls-max")
    stage.restart(1)  # In Python's gRPC 1.51, a stream that meets a restart can hang for ever.
    caller = Caller(stage.endpoint(1), pathlib.Path(stage.folder, "certs/root"))
    with repeating(lambda: caller.call("KvService/Pipeline", operations=sets)):
        watch.see_end("clients-suffer")


@scene("token-expires")
def _token_expires(stage: Stage, watch: Watch) -> None:
    certs = pathlib.Path(stage.folder, "certs")
    stage.do("user create web")
    made = Caller(stage.endpoint(0), certs / "root").ok("AuthService/CreateToken", user="web",
                                                        lifetime_seconds=5)
    caller = Caller(stage.endpoint(2), certs / "public", made.text)
    with repeating(lambda: caller.call("AuthService/WhoAmI")):
        problem = watch.see("token-expires", "a token that has expired")
        assert problem["details"] == [f"the token {made.token.id} of user web has expired"], problem
        until(lambda: "event=token-expires" in stage.said(2), stage.log_tails)
        stage.do(f"token revoke {made.token.id}")
        watch.see_end("token-expires")


@scene("collection-over-quota")
def _over_quota(stage: Stage, watch: Watch) -> None:
    stage.do("collection create small --quota-bytes 1000000")
    for number in range(4):
        stage.do(f"kv set --collection small {number} {os.urandom(20000).hex()}")
    stage.do("collection update small --quota-bytes 1000")
    watch.see("collection-over-quota", r"refuses writes that add data to collection \d")
    stage.do("collection update small --quota-bytes 0")
    watch.see_end("collection-over-quota")


def _etcd_ports(node: int) -> str:
    return f"--etcd-ports={ETCD_PORT + 4 * node}-{ETCD_PORT + 4 * node + 3}"


def _call_etcd(slot: int, path: str, **fields: object) -> None:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def answers() -> bool:
        try:
            opener.open(f"http://127.0.0.1:{ETCD_PORT + slot}/v3/{path}",
                        json.dumps(fields).encode(), timeout=30).close()
        except OSError:
            return False
        return True
    until(answers, lambda: f"an answer to {path}")


def _put_zeros(slot: int, size_bytes: int) -> None:
    _call_etcd(slot, "kv/put", key="aw==", value=base64.b64encode(bytes(size_bytes)).decode())


@scene("etcd-port-closed")
def _etcd_port_closed(stage: Stage, watch: Watch) -> None:
    with socket.create_server(("127.0.0.1", ETCD_PORT + 8)):
        stage.do("collection create blocked --type etcd --slot 0")
        watch.see("etcd-port-closed", f"Store 3 does not listen .*{ETCD_PORT + 8}", store=3)
    watch.see_end("etcd-port-closed")


@scene("etcd-open-elsewhere")
def _etcd_open_elsewhere(stage: Stage, watch: Watch) -> None:
    stage.do("collection create guarded --type etcd --slot 3")
    _call_etcd(3, "auth/user/add", name="root", password="secret")
    _call_etcd(3, "auth/user/grant", user="root", role="root")
    _call_etcd(3, "auth/enable")
    watch.see("etcd-open-elsewhere", "the --cli-port of stores 1, 2 and 3 can read")
    stage.do("collection drop guarded --yes")
    watch.see_end("etcd-open-elsewhere")


@scene("etcd-tls-differs")
def _etcd_tls_differs(stage: Stage, watch: Watch) -> None:
    stage.do(f"certs create --nodes 127.0.0.1 --dir {stage.folder}/certs")
    files = f"{stage.folder}/certs/127.0.0.1"
    flag = f"--etcd-tls=filling:cert={files}/tls.crt,filling:key={files}/tls.key"
    stage.restart(1, _etcd_ports(1), flag, "--etcd-tls=filling:ca=none")
    watch.see("etcd-tls-differs", r"serves collection \d without the keyspace's own TLS", store=3)
    stage.restart(1, _etcd_ports(1))
    watch.see_end("etcd-tls-differs")


@scene("collection-near-quota")
def _near_quota(stage: Stage, watch: Watch) -> None:
    stage.do("collection create filling --type etcd --slot 1 --quota-bytes 100000")
    _put_zeros(1, 90000)
    watch.see("collection-near-quota", r"80% of the quota is in use in collection \d")
    stage.do("collection update filling --quota-bytes 1000000")
    watch.see_end("collection-near-quota")


@scene("backup-overdue")
def _backup_overdue(stage: Stage, watch: Watch) -> None:
    with tempfile.TemporaryDirectory() as folder:
        stage.do(f"backup {folder} --name nightly --overdue-after 1s")
    problem = watch.see("backup-overdue", "1 backup is overdue")
    assert "'nightly' has had no new restore point" in problem["details"][0], problem
    watch.await_value('max(rasputin_backup_overdue{backup="nightly"})', 1)
    stage.do("backups forget nightly")
    watch.see_end("backup-overdue")


@scene("backup-failing")
def _backup_failing(stage: Stage, watch: Watch) -> None:
    Caller(stage.endpoint(0)).ok("BackupService/ReportBackup", backup=dict(
        name="hourly", overdue_after_ms=3_600_000, problem="the disk is full"))
    problem = watch.see("backup-failing", "1 backup is failing")
    assert problem["details"] == ["Backup 'hourly' reports: the disk is full"], problem
    with tempfile.TemporaryDirectory() as folder:
        stage.do(f"backup {folder} --name hourly --overdue-after 1h")
    watch.see_end("backup-failing")


@scene("metrics-refused")
def _metrics_refused(stage: Stage, watch: Watch) -> None:
    def export() -> int:
        with contextlib.closing(http.client.HTTPConnection(stage.endpoint(1))) as connection:
            connection.request("POST", "/v1/metrics?collection=sent", "{}",
                               {"Content-Type": "application/json"})
            return connection.getresponse().status
    until(lambda: export() == 503, "the refusal")
    watch.see("metrics-refused", "Metrics were refused at store 2")
    stage.do("collection create sent --type timeseries")
    until(lambda: export() == 200, "an export")
    watch.see_end("metrics-refused")


@scene("metrics-doubled")
def _metrics_doubled(stage: Stage, watch: Watch) -> None:
    stage.do("collection create relayed --type timeseries")
    start = int(time.time()) - 60

    def export(second: int) -> int:
        resource = {"telemetry.sdk.name": "opentelemetry", "host.name": f"gateway-{second % 2}"}
        point = {"startTimeUnixNano": start * 10 ** 9, "timeUnixNano": (start + second) * 10 ** 9,
                 "asInt": second}
        orders = {"aggregationTemporality": 2, "isMonotonic": True, "dataPoints": [point]}
        part = {"resource": {"attributes": [{"key": key, "value": {"stringValue": value}}
                                            for key, value in resource.items()]},
                "scopeMetrics": [{"metrics": [{"name": "orders", "sum": orders}]}]}
        with contextlib.closing(http.client.HTTPConnection(stage.endpoint(1))) as connection:
            connection.request("POST", "/v1/metrics?collection=relayed",
                               json.dumps({"resourceMetrics": [part]}),
                               {"Content-Type": "application/json"})
            return connection.getresponse().status
    until(lambda: all(export(second) == 200 for second in (1, 2, 3)), "the exports")
    (line,) = watch.see("metrics-doubled", "may count more than once")["details"]
    assert line.endswith("differ in host.name"), line
    stage.restart(1)  # The node would otherwise remember the sender for 10 minutes.
    watch.see_end("metrics-doubled")


@scene("samples-slow")
def _samples_slow(stage: Stage, watch: Watch) -> None:
    def write() -> None:
        series = [({"__name__": "up", "host": str(host)}, 1) for host in range(2000)]
        with contextlib.closing(http.client.HTTPConnection(stage.endpoint(1))) as connection:
            connection.request("POST", "/api/v1/write?collection=scraped",
                               write_of(series, int(time.time() * 1000)), HEADERS)
            connection.getresponse().read()
    stage.do("collection create scraped --type timeseries --history 1s")
    with repeating(write):
        command = watch.see("samples-slow", "cannot take the fast way")["details"][-1]
        stage.do(" ".join(shlex.split(command)[1:]))
        stage.do("collection update scraped --history 0 --yes")
        watch.see_end("samples-slow")


@scene("etcd-not-compacted")
def _etcd_not_compacted(stage: Stage, watch: Watch) -> None:
    stage.do("collection create ageing --type etcd --slot 2 --quota-bytes 100000")
    for size_bytes in (60000, 1, 1):
        _put_zeros(2, size_bytes)
    watch.see("etcd-not-compacted", r"half of the quota in collection \d")
    _call_etcd(2, "kv/compaction", revision=4, physical=True)
    watch.see_end("etcd-not-compacted")


def _let_a_group_lag(stage: Stage, collection: str) -> str:
    """Leaves nine records of 100 bytes unread. Returns the words that name their stream."""
    stage.do(f"collection create {collection} --type log")
    for _ in range(10):
        stage.do(f"log append sales {'x' * 100} --collection {collection}")
    stage.do(f"log set-position sales 1 --group billing --collection {collection}")
    return f"sales --collection {collection}"


@scene("log-group-behind")
def _log_group_behind(stage: Stage, watch: Watch) -> None:
    stream = _let_a_group_lag(stage, "slow")
    size_bytes = stage.do(f"log describe {stream}")["partitions"][0]["size_bytes"]
    stage.do(f"collection update slow --retention-bytes {size_bytes} --yes")
    watch.see("log-group-behind", r"in collection \d+ have unread records")
    stage.do("collection update slow --retention-bytes 1MiB")
    watch.see_end("log-group-behind")


@scene("subscriber-behind")
def _subscriber_behind(stage: Stage, watch: Watch) -> None:
    stage.do("collection create parcels --history 2s")
    stage.do("subscriber create tracker --collection parcels")
    details = watch.see("subscriber-behind", "fallen out of the history")["details"]
    assert "'tracker' in collection 'parcels'" in details[0], details
    stage.do("subscriber remove tracker --collection parcels")
    watch.see_end("subscriber-behind")


@scene("log-stream-lopsided")
def _log_stream_lopsided(stage: Stage, watch: Watch) -> None:
    stage.do("collection create narrow --type log --partitions 4 --retention-bytes 500")
    for _ in range(10):
        stage.do(f"log append sales {'x' * 100} --collection narrow")
    details = watch.see("log-stream-lopsided", "other partitions are empty")["details"]
    assert details == [
        "Stream 'sales' in collection 'narrow' has records only in partition 0 of its 4."], details
    stage.do("log append sales x --collection narrow --partition 3")
    watch.see_end("log-stream-lopsided")


@scene("log-group-stuck")
def _log_group_stuck(stage: Stage, watch: Watch) -> None:
    stream = _let_a_group_lag(stage, "trimmed")
    stage.do(f"log trim {stream} --before 5")
    watch.see("log-group-stuck", r"in collection \d+ have positions outside")
    stage.do(f"log set-position {stream} --group billing --skip-trimmed")
    watch.see_end("log-group-stuck")
    _hang_a_member(stage, watch)
    _crash_members(stage, watch, stream)


def _take_a_delivery(caller: Caller, collection: str) -> int:
    """Returns the lease of a new member, which has a delivery in hand."""
    lease: int = caller.ok("LeaseService/Grant", ttl_ms=600_000).lease_id
    until(lambda: caller.ok("LogService/Poll", collection=collection, stream=b"sales",
                            group="billing", lease_id=lease).deliveries, "a delivery")
    return lease


def _hang_a_member(stage: Stage, watch: Watch) -> None:
    _let_a_group_lag(stage, "hung")
    lease = _take_a_delivery(Caller(stage.endpoint(0)), "hung")
    problem = watch.see("log-group-stuck", "do not move on")
    assert re.search(f"'billing' of stream 'sales' .* offset 1 of partition 0 .* lease {lease}",
                     problem["details"][0]), problem
    collection = re.findall(r"collection (\d+)", problem["text"])[0]
    watch.await_value(
        f'sum(rasputin_group_lag_records{{collection="{collection}",group="billing"}})', 9)
    until(lambda: any("event=log-group-stuck" in pathlib.Path(stage.log(node)).read_text()
                      for node in range(stage.count)), "the line in the log", 120)
    stage.do(f"client-lease revoke {lease}")
    watch.see_end("log-group-stuck")


def _crash_members(stage: Stage, watch: Watch, stream: str) -> None:
    caller = Caller(stage.endpoint(0))
    for _ in range(6):
        caller.ok("LeaseService/Revoke", lease_id=_take_a_delivery(caller, "trimmed"))
    details = watch.see("log-group-stuck", "members keep ending")["details"]
    assert "keeps failing at offset 5 of partition 0 (3 failures)" in details[0], details
    stage.do(f"log set-position {stream} 6 --group billing")
    watch.see_end("log-group-stuck")


def _crowd_a_metric(stage: Stage, watch: Watch, series: int, name: str, text: str) -> None:
    stage.do(f"collection create {name} --type timeseries")
    for user in range(series):
        stage.do(f"metrics record hits 1 --collection {name} --label user={user}")
    command = watch.see(name, text)["details"][-1]
    stage.do(" ".join([*shlex.split(command)[1:], "--yes"]))
    watch.see_end(name)


@scene("metric-many-series")
def _metric_many_series(stage: Stage, watch: Watch) -> None:
    _crowd_a_metric(stage, watch, 4, "metric-many-series", "very many series")


@scene("metric-at-series-limit")
def _metric_at_series_limit(stage: Stage, watch: Watch) -> None:
    _crowd_a_metric(stage, watch, 5, "metric-at-series-limit", "no new series")


@scene("placement-paused")
def _placement_paused(stage: Stage, watch: Watch) -> None:
    stage.do("plan pause")
    _follow(stage, watch.see("placement-paused", "paused the placement"))
    watch.see_end("placement-paused")


@scene("versions-differ")
def _versions_differ(stage: Stage, watch: Watch) -> None:
    # A copy of the program with another number stands for the next release. The real former one is
    # in tests/released/upgrade.py.
    said = subprocess.check_output([stage.programs.rasputind, "--version"], text=True)
    version = re.findall(r"\d+\.\d+\.\d+", said)[0]
    later = "9" + version[1:]
    program = pathlib.Path(stage.folder, "rasputind")
    shutil.copy(stage.programs.rasputind, program)
    program.chmod(0o700)
    subprocess.run(["sed", "-i", f"s/{re.escape(version)}\\x00/{later}\\x00/g", program],
                   env={**os.environ, "LC_ALL": "C"}, check=True)
    stage.restart(2, programs=stage.programs._replace(rasputind=str(program)))
    watch.see("versions-differ", f"{version}.* at stores 1 and 2; {later}.* at store 3")
    stage.restart(2)
    watch.see_end("versions-differ")


@scene("upgrade-not-finished")
def _upgrade_not_finished(stage: Stage, watch: Watch) -> None:
    """This scene begins with the directories of the last release."""
    watch.see("upgrade-not-finished", r"still uses version 15.* by itself in 2[34]")
    stage.do("cluster upgrade --hold")
    watch.see("upgrade-not-finished", "upgrade is paused")
    stage.do("cluster upgrade --finish")
    watch.see_end("upgrade-not-finished")


def _change_ranges(stage: Stage, number: int) -> None:
    name = f"brief{number}"
    stage.do(f"collection create {name}")
    halves = stage.do(f"range split bench-{number}")
    for store in [replica["store_id"] for replica in halves["right"]["replicas"]]:
        # The cluster may have moved the replicas, so these two may be refused.
        stage.attempt(f"lease transfer {halves['right']['range_id']} {store}", timeout="5s")
    if number % 3 != 0:
        stage.attempt(f"range merge {halves['left']['range_id']}", timeout="5s")
    stage.do(f"collection drop {name} --yes")


def no_problem(stage: Stage, watch: Watch) -> None:
    """All nodes are asked all the time, while ranges under load split, merge and move."""
    alarms: List[object] = []
    over = threading.Event()

    def ask() -> None:
        while not over.wait(0.3):
            alarms.extend(found for found in map(watch.doctor, range(stage.count)) if found != [])
    asker = threading.Thread(target=ask)
    load = [stage.programs.rasputin, "--endpoints", stage.endpoints(),
            *"bench --collection default --operations ycsb-a --outstanding 16 --rate 300 "
             "--keys 2000 --warmup 0 --seconds 30".split()]
    with subprocess.Popen(load, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as bench:
        asker.start()
        rounds = 0
        try:
            while rounds < 6 or bench.poll() is None:
                _change_ranges(stage, rounds)
                rounds += 1
                over.wait(1)
        finally:
            over.set()
            asker.join()
        complaints = bench.communicate()[1]
        assert bench.returncode == 0, complaints
    assert not alarms, f"false alarms: {alarms}"
    watch.await_health()


def _plain(*flags: str) -> Scene:
    def begin(stage: Stage, watch: Watch) -> None:
        stage.start_all(*flags)
        watch.await_health()
    return begin


def _with_etcd_ports(stage: Stage, watch: Watch) -> None:
    stage.flags.append("--tls=off")
    for node in range(stage.count):
        stage.restart(node, _etcd_ports(node))
    stage.do("cluster init")
    watch.await_health()


def _with_tls(stage: Stage, watch: Watch) -> None:
    stage.do(f"certs create --nodes 127.0.0.1 --dir {stage.folder}/certs")
    shutil.copytree(f"{stage.folder}/certs/127.0.0.1", f"{stage.folder}/own")
    stage.client_flags = [f"--certs-dir={stage.folder}/certs/root"]
    stage.start_all(f"--certs-dir={stage.folder}/certs/127.0.0.1")
    stage.restart(2, f"--certs-dir={stage.folder}/own")
    watch.await_health()


def _released(stage: Stage, _: Watch) -> None:
    for node in range(stage.count):
        nodes.unpack(f"tests/released/{RELEASE}/node{node}.tar.xz", stage.folder)
        stage.restart(node)


class Play(NamedTuple):
    """The ports of its nodes begin at `base`."""

    base: int
    begin: Scene
    ids: Sequence[str]
    node_count: int = 3


# The recorded directories have the ports from 26000 on. The placement would undo what two of the
# plays arrange.
PLAYS = {
    "upgrade": Play(26000, _released,
                    ["upgrade-not-finished", "replica-damaged", "store-quarantined"]),
    "ranges": Play(26100, _plain("--placement=false"),
                   [SHORT, "split-brain", "store-silent", "range-without-leader"]),
    "domains": Play(26150, _plain("--placement=false"),
                    ["requirement-unmet", "preference-unmet", "range-badly-spread"], node_count=4),
    "creations": Play(27750, _plain("--placement=false"), ["creation-stuck"], node_count=4),
    "losses": Play(27850, _plain("--placement=false"),
                   ["collection-damaged", "collection-set-aside"], node_count=4),
    "disks": Play(26200, _plain("--placement=false"),
                  ["disk-nearly-full", "disk-stalled", "shard-hung", "disk-full"]),
    "sickness": Play(27650, _plain("--placement=false", "--memtable-bytes=1048576"),
                     ["store-sick", "compactions-behind"]),
    "flags": Play(26300, _plain(),
                  ["flags-differ", "too-few-files", "open-to-network", "collection-over-quota"]),
    "tls": Play(26400, _with_tls,
                ["certificate-expires", "tls-folder-refused", "placement-paused", "clock-differs",
                 "versions-differ"]),
    "clients": Play(26450, _with_tls, ["clients-suffer", "token-expires"]),
    "keyspaces": Play(26600, _with_etcd_ports,
                      ["etcd-port-closed", "collection-near-quota", "etcd-not-compacted",
                       "etcd-open-elsewhere", "etcd-tls-differs"]),
    "logs": Play(26700, _plain("--group-stall-seconds=5"),
                 ["log-group-behind", "log-group-stuck", "log-stream-lopsided", "metrics-refused",
                  "samples-slow", "metrics-doubled"]),
    "series": Play(26850, _plain("--metric-series-max=5"),
                   ["metric-many-series", "metric-at-series-limit", "backup-overdue",
                    "backup-failing", "subscriber-behind"]),
    "clocks": Play(26900, _plain(), ["clock-unconfirmed", "range-in-the-future"], node_count=1),
    "integrity": Play(27500, _plain("--placement=false"),
                      ["messages-damaged", "async-writes-lost", "replicas-differ",
                       "replica-replaced", "replica-halted"]),
    # The long leases do not lapse on a busy machine. The fourth store makes replicas move.
    "healthy": Play(26500, _plain("--lease-duration-ms=6000"), [], node_count=4),
}
