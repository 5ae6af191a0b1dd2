#!/usr/bin/python3
"""Plays the examples of the released manual that need downloaded tools or a built package.

Usage: [RASPUTIN_BIN=FOLDER] tests/released/manual_tools.py [-k CASE]...

All is fetched first, because the examples run in a network of their own.
"""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys
import unittest

sys.dont_write_bytecode = True
sys.path.insert(0, os.getcwd())

from tests.etcd.programs import supplies
from tests.harness import control_plane, downloads, network, s3
from tests.harness.programs import RELEASE
from tests.released import manual_examples
from tests.released.manual_desk import MACHINES, Desk

_ROOT = pathlib.Path.cwd()
_PATTERNS = manual_examples.WITH_TOOLS
_SINGLE = "rasputind --single-node --storage-dir=disk/data"
_SERVES = "await 'rasputin kv set greeting hello'"
_GO_TEST = """package main
import ("context"; "testing"; "rasputin.example/rasputin.git/client/go/rasputintest")
%s"""
_SENDER = """
from opentelemetry.exporter.otlp.proto.grpc.metric_exporter import OTLPMetricExporter
from opentelemetry.sdk.metrics import MeterProvider, export
provider = MeterProvider([export.PeriodicExportingMetricReader(OTLPMetricExporter())])
provider.get_meter("shop").create_histogram("rtt").record(4217)
provider.shutdown()"""
_TOOLS: dict[str, pathlib.Path] = {}


def setUpModule() -> None:
    downloads.run("tests/clients/go/run.sh", "prepare")
    downloads.run("third_party/install.sh", "deploy")
    with contextlib.suppress(unittest.SkipTest):  # Only test_s3 is skipped then.
        s3.install()
    library_tools = subprocess.check_output(["tests/clients/python/run.sh", "tools"], text=True)
    grpcurl = subprocess.check_output(["third_party/conda.sh", "--lock", "grpcurl"], text=True)
    _TOOLS.update(
        grpcurl=pathlib.Path(grpcurl.strip()),
        library_python=pathlib.Path(library_tools.strip(), "python"),
        etcd=supplies.etcd(), etcdutl=supplies.etcdutl(), kubernetes=control_plane.install(),
        python=downloads.python_with("otel-python", _ROOT / "tests/senders/requirements.txt"))
    network.require_own_names([*MACHINES.items(), *((f"etcd{n}", f"127.0.0.3{n}") for n in "123")])
    network.NameServer()


class ToolsTest(unittest.TestCase):
    """The case test_NAME must pass all examples that WITH_TOOLS[NAME] finds."""

    def setUp(self) -> None:
        pattern = _PATTERNS[self._testMethodName.removeprefix("test_")]
        self.results: dict[manual_examples.Example, str] = {}
        self.desk = self.enterContext(Desk(
            [one for one in manual_examples.load(RELEASE) if re.search(pattern, one.labelled())],
            self.results))

    def tearDown(self) -> None:
        self.assertTrue(self.desk.examples)
        for example in self.desk.examples:
            wrong = self.results.get(example, "It was not played.")
            with self.subTest(str(example)):
                self.assertTrue(not wrong, wrong)

    def start_with_tls(self) -> None:
        self.desk.do(f"""rasputin certs create --nodes=node1,node2,node3,etcd1
            for ON in node1 node2 node3; do
              rasputind --seed-peers=node1:7770,node2:7770,node3:7770 --storage-dir=disk/data \
                --certs-dir=../certs/$ON --etcd-keyspace=k8s
            done
            export RASPUTIN_ENDPOINTS=node1:8880 RASPUTIN_CERTS_DIR=certs/root
            rasputin --timeout 1m cluster init; {_SERVES}""")

    def test_grpcurl(self) -> None:
        self.desk.do(f"{_SINGLE}; {_SERVES}; ln -s {_TOOLS['grpcurl']}/bin/grpcurl bin")
        for example in self.desk.examples:
            self.desk.play_with_output(example)

    def test_etcd(self) -> None:
        desk = self.desk
        self.start_with_tls()
        desk.do(f"""ln -s {_TOOLS['etcdutl']} bin; cp certs/root/ca.crt .
            cp certs/root/tls.crt client.crt; cp certs/root/tls.key client.key
            {_TOOLS['etcd']} --listen-client-urls=https://127.0.0.31:2379 --trusted-ca-file=ca.crt \
              --advertise-client-urls=https://etcd1:2379 --cert-file=certs/etcd1/tls.crt \
              --key-file=certs/etcd1/tls.key &>etcd.log &
            tls="--cacert=ca.crt --cert=client.crt --key=client.key"
            await 'etcdctl --endpoints=https://etcd1:2379 $tls put moved yes'
            await 'etcdctl --endpoints=https://node1:2379 $tls get moved'""")
        desk.play("etcd import k8s --follow", ("client.key", """client.key &>import.log &
            await 'grep "caught up" import.log'; kill -USR1 $!; wait $!"""))
        self.assertIn("yes", desk.do("etcdctl --endpoints=https://node1:2379 $tls get moved"))
        desk.do("rasputin etcd export k8s k8s.db")
        desk.play("^etcdutl", ("/var/lib/etcd", "restored"))
        # The manual adds its flags to the API server's others.
        desk.do("openssl ecparam -name prime256v1 -genkey -noout -out accounts.key")
        desk.do(f"""kube-apiserver() {{
              {_TOOLS['kubernetes']}/kube-apiserver "$@" --cert-dir=. --bind-address=127.0.0.1 \
                --advertise-address=127.0.0.1 --endpoint-reconciler-type=none \
                --authorization-mode=RBAC --service-account-issuer=https://127.0.0.1 \
                --service-account-{{,signing-}}key-file=accounts.key &>api.log &
              until curl -fsk https://127.0.0.1:6443/readyz; do
                kill -0 $! || {{ tail api.log; return 1; }}
                sleep 0.1
              done
            }}""")
        desk.play("kube-apiserver", shows="ok")

    def test_metrics(self) -> None:
        desk = self.desk
        desk.do(f"""{_SINGLE}; {_SERVES}; ON=node1 {_SINGLE}; ln -s {_ROOT}/deploy .
            for name in metrics web; do rasputin collection create $name --type timeseries; done
            send() {{ (source $2; {_TOOLS['python']} -Bc '{_SENDER}') &&
                      rasputin metrics query rtt --collection $1; }}
            ask() {{ await "curl -s 127.0.0.1:9099/api/v1/query?query=$1 | grep $2"; }}
            both_ways() {{
              prometheus --config.file=$1 --web.listen-address=127.0.0.1:9099 &>log &
              rasputin metrics record sent 7 --label by=hand --label prometheus=berlin \
                --label prometheus_replica=a --collection web && ask sent hand &&
                await 'rasputin metrics query up --collection web' && kill $! && wait $! &&
                rasputin metrics delete up --yes --collection web
            }}""")
        desk.play_file("OTLP_ENDPOINT", "send metrics variables", shows="4217")
        desk.play_file("OTEL_RESOURCE", "send metrics variables",
                       "%s" + desk.find("OTLP_ENDPOINT")[0].text, shows="4217")
        desk.play("^prometheus", ("\n", " &>log &\nask rasputin_replicas node1; kill $!; wait $!"))
        scrapes = ("scrape_configs: [{job_name: a, scrape_interval: 1s, "
                   "static_configs: [{targets: ['node1:9090']}]}]")
        for half, other in (("remote_write:", "remote_read:"), ("remote_read:", "remote_write:")):
            desk.play_file(half, "both_ways remote.yaml", f"%s{desk.find(other)[0].text}{scrapes}")

    def test_s3(self) -> None:
        desk = self.desk
        try:
            server = self.enterContext(s3.Server(desk.home))
        except unittest.SkipTest:
            self.results.update(dict.fromkeys(desk.examples, ""))
            raise
        keys = {"Version": 1, "AccessKeyId": s3.KEY_ID, "SecretAccessKey": s3.SECRET}
        (desk.home / "bin/aws").write_text(f"#!/bin/sh\necho '{json.dumps(keys)}'\n")
        desk.do(f"""{_SINGLE}; {_SERVES}; export AWS_ENDPOINT_URL={server.endpoint}
            chmod +x bin/aws; openssl rand -hex 32 >backup.key
            with_profile() {{
              AWS_PROFILE=rasputin AWS_CONFIG_FILE=$1 rasputin backup {server.url('once')} \
                --key-file backup.key
            }}
            until_saved() {{
              rasputin backup "$@" $added &
              await "rasputin verify-backup $1 ${{*:4}}" && kill $! && wait $!
            }}""")
        desk.play_file("credential_process", "with_profile config")
        # A bucket now needs a key, or else CHANGELOG.md says to add --unencrypted.
        for pattern, added in (("^export AWS", "--unencrypted"), ("^rasputin backup", "")):
            desk.do(f"added={added}")
            desk.play(pattern, ("ID=...", f"ID={s3.KEY_ID}"), ("KEY=...", f"KEY={s3.SECRET}"),
                      ("example-backups", s3.BUCKET), ("rasputin backup", "until_saved"))

    def test_fixtures(self) -> None:
        desk = self.desk
        pytest = (f"PYTHONPATH={_ROOT}/client/python/src {_TOOLS['library_python']} -B -m pytest "
                  "order_test.py")
        desk.play_file("^pytest_plugins", pytest, shows="1 passed")
        desk.play_file("^import pytest", pytest, "%s" + desk.find("^pytest_plugins")[0].text,
                       shows="1 passed")
        source = desk.home / "order_test.go"
        source.write_text(_GO_TEST % desk.find("^func Test")[0].text)
        subprocess.run(["bash", "-ec", 'source client/go/toolchain.sh; use_go; '
                        'cd tests/clients/go; go test -c -o "${0%.go}" "$0"', source], check=True)
        desk.play_file("^func Test", "./order_test -test.v unused", shows="--- PASS")

    def test_tarball(self) -> None:
        home = self.desk.home
        downloads.run("deploy/package.sh", "--programs", home / "bin", "--output", home, "tarball")
        (tarball,) = home.glob("*.tar.gz")
        for example in self.desk.examples:
            then = example.text.split()[2].removesuffix(".tar.gz")
            self.desk.play(then, (then, tarball.name.removesuffix(".tar.gz")), shows="version")
            self.desk.do("kill $!; wait $!; cd")


if __name__ == "__main__":
    if os.environ.get("RASPUTIN_TEST_TOOLS") == "locked":
        print("SKIPPED: the examples of the released manual use Debian's packages")
        sys.exit(77)
    unittest.main(verbosity=2)
