#!/usr/bin/python3
"""The .deb files, the tarball and the wheel, as far as they can be judged without a bare system."""

import base64
import csv
import hashlib
import json
import os
import re
import signal
import tarfile
import tomllib
import zipfile

import harness
from harness import run
from manual_test import dead_links


class PackagesTest(harness.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.packages = harness.package("deb", "tarball", "wheel", umask=0o077)
        cls.debs = sorted(cls.packages.glob("*.deb"))
        (cls.tarball,) = cls.packages.glob("*.tar.gz")
        (cls.wheel,) = cls.packages.glob("*.whl")
        cls.environment = harness.environment()
        cls.unpacked = harness.scratch(cls.addClassCleanup)
        run("tar", "-xf", cls.tarball, "--strip-components=1", "-C", cls.unpacked)
        cls.unzipped = harness.scratch(cls.addClassCleanup)
        with zipfile.ZipFile(cls.wheel) as wheel:
            wheel.extractall(cls.unzipped)
        (cls.wheel_data,) = cls.unzipped.glob("*.data/data")
        cls.root = harness.scratch(cls.addClassCleanup)
        for deb in cls.debs:
            run("dpkg-deb", "--extract", deb, cls.root)
        cls.rasputind = cls.root / "usr/bin/rasputind"
        cls.settings = (cls.root / "etc/rasputin/rasputind.conf").read_text()

    def ask(self, node, command, code=0):
        return run(self.root / "usr/bin/rasputin", f"--endpoints=127.0.0.{node}:8880",
                   f"--secret-file={self.folder}/secret", "--timeout=60s", *command.split(),
                   code=code)

    def node(self, number, *lines):
        """Starts a node whose packaged settings have `lines` in the place of single-node."""
        file = self.folder / f"{number}.conf"
        file.write_text(self.settings.replace("single-node = true", "\n".join(lines))
                        .replace("/var/lib/rasputin", str(self.folder)))
        return self.start(self.rasputind, "--config", file, f"--storage-dir={self.folder}/{number}")

    def need_locks(self):
        if not self.environment:
            self.skipTest("only the programs of the locked toolchain promise this")

    def test_lintian_has_no_error_and_no_warning(self):
        run("lintian", "--fail-on=error,warning", *self.debs)

    def test_the_server_keeps_the_names_for_the_stack_of_a_crash(self):
        for folder in (self.root / "usr", self.unpacked):
            self.assertTrue(" main\n" in run("nm", folder / "bin/rasputind"), folder)

    def test_programs_and_packages_have_the_one_version(self):
        self.assertEqual([run("dpkg-deb", "--field", deb, "Version") for deb in self.debs],
                         [harness.VERSION] * 2)
        for name in ("rasputin", "rasputind"):
            self.assertRegex(run(self.root / "usr/bin" / name, "--version"),
                             rf"^{name} {harness.VERSION} \(commit [-\w]+; reads formats: .+\)$")
        self.assertEqual(run("sha256sum", "-c", "SHA256SUMS", cwd=self.packages).count(": OK"),
                         len(list(self.packages.glob("rasputin*"))))

    def test_manual_pages_have_the_flags_of_help(self):
        for name, *command in (["rasputind", "--help-all"], ["rasputin", "kv", "import", "--help"]):
            page = run("zcat", self.root / f"usr/share/man/man1/{name}.1.gz").replace("\\-", "-")
            text = run(self.root / "usr/bin" / name, *command)
            flags = re.findall(r"^  (--[-a-z]+)", text, re.MULTILINE)
            self.assertGreater(len(flags), 5)
            self.assertEqual([flag for flag in flags if "\\fB\\&" + flag not in page], [])
            self.assertNotIn("Flags:", page)

    def test_no_link_of_the_manual_is_dead(self):
        self.assertEqual(dead_links(self.unpacked / "share/doc/rasputin"), [])
        self.assertEqual(dead_links(self.root / "usr/share/doc/rasputin-server"), [])

    def test_every_commented_setting_is_valid(self):
        text = re.sub(r"(?m)^#(?=\w)|^single-node.*", "", self.settings)
        (self.folder / "all.conf").write_text(text)
        run(self.rasputind, "--config", self.folder / "all.conf", "--version")

    def test_one_setting_serves_a_keyspace(self):
        self.node(1, "single-node = true", re.search(r"(?m)^#(etcd-keyspace.*)", self.settings)[1])
        self.ask(1, f"credential create app --allow read,write:etcd --certificate "
                    f"--out {self.folder}/app")
        tls = harness.tls_of(self.folder / "app")
        harness.put_through_etcd(2379, tls)
        self.assertIn(harness.ETCD_VALUE, harness.get_through_etcd(2379, tls))
        self.assertNotIn(harness.ETCD_VALUE, harness.get_through_etcd(2379))

    def test_one_flag_in_the_environment_lets_the_tarball_serve_a_keyspace(self):
        server = self.unpacked / "bin/rasputind"
        self.assertIn("RASPUTIND_FLAGS", run("env", "RASPUTIND_FLAGS=--etcd", server, code=2))
        # The command line wins.
        self.start("env", "RASPUTIND_FLAGS= --etcd-keyspace=etcd  --cli-port=2379", server,
                   "--single-node", "--cli-port=8880", cwd=self.folder)
        harness.put_through_etcd(2379)
        self.assertIn(harness.ETCD_VALUE, harness.get_through_etcd(2379))

    def test_the_tarball_is_one_folder_of_root_that_everybody_may_read(self):
        with tarfile.open(self.tarball) as archive:
            found = {(one.name.split("/")[0], one.uid, one.gid, one.mode | 0o111)
                     for one in archive}
        self.assertEqual(found, {(self.tarball.name.removesuffix(".tar.gz"), 0, 0, 0o755)})

    def test_the_tarball_takes_only_glibc_from_the_system(self):
        loaded = set(re.findall(r"=> (\S+)", run("ldd", *self.unpacked.glob("bin/*"))))
        loaded.update(re.findall(r"=> (\S+)", run(
            "env", "LD_TRACE_LOADED_OBJECTS=1", "LD_PRELOAD=libcurl.so.4",
            self.unpacked / "bin/rasputin")))
        self.assertIn("libcurl.so.4", map(os.path.basename, loaded))
        foreign = {os.path.basename(path) for path in loaded if str(self.unpacked) not in path}
        glibc = {os.path.basename(path) for path in run("dpkg", "--listfiles", "libc6").split()}
        self.assertIn("libc.so.6", foreign)
        self.assertEqual(foreign - glibc, set())

    def test_with_debians_libraries_the_command_line_loads_no_part_of_grpc(self):
        if self.environment:
            self.skipTest("the locked toolchain has no archives")
        self.assertNotRegex(run("ldd", self.root / "usr/bin/rasputin"), "grpc|protobuf|absl")

    def test_each_package_lists_its_libraries_with_their_licences(self):
        compiled_in = {"boost": "Boost Software License", "nlohmann": "Niels Lohmann"}
        shared = {**compiled_in, "protobuf": "Google", "libstdc": "GNU GENERAL PUBLIC LICENSE"}
        client = {**shared, "grpc": "Apache License", "curl": "Daniel Stenberg"}
        linked_in = {**compiled_in, "protobuf": "Google", "grpc": "Apache License"}
        server = {**shared, "rocksdb": "Apache License"}
        documents = self.root / "usr/share/doc"
        for folder, expected in (
                (self.unpacked / "share/doc/rasputin", client | server),
                (self.wheel_data / "share/doc/rasputin", client | server),
                (documents / "rasputin", client if self.environment else linked_in),
                (documents / "rasputin-server", server if self.environment else compiled_in)):
            listed = harness.libraries(folder)
            for part, words in expected.items():
                self.assertTrue(any(part in name and words in text
                                    for name, (_, _, text) in listed.items()), (folder, part))
            components = json.loads((folder / "libraries.cdx.json").read_text())["components"]
            self.assertEqual([one["name"] for one in components], list(listed))

    def test_the_wheel_records_each_file_and_keeps_to_its_own_name_and_folders(self):
        (record,) = self.unzipped.glob("*.dist-info/RECORD")
        rows = {self.unzipped / name: rest
                for name, *rest in csv.reader(record.read_text().splitlines())}
        self.assertCountEqual(rows, filter(os.path.isfile, self.unzipped.rglob("*")))
        for path in rows.keys() - {record}:
            digest = base64.urlsafe_b64encode(hashlib.sha256(path.read_bytes()).digest()).decode()
            self.assertEqual(rows[path], ["sha256=" + digest[:-1], str(path.stat().st_size)])
        client = tomllib.loads((harness.ROOT / "client/python/pyproject.toml").read_text())
        self.assertNotEqual(self.wheel.name.split("-")[0], client["project"]["name"])
        self.assertEqual({path.parent for path in self.unzipped.rglob("*.so*")},
                         {self.wheel_data / "libexec/rasputin"})

    def test_no_file_leads_to_the_builder_or_needs_more_than_glibc_2_28(self):
        self.need_locks()
        trees = (self.root, self.unpacked, self.unzipped)
        libraries = [path for tree in trees for path in tree.rglob("*.so*")]
        programs = [*self.root.glob("usr/bin/*"), *self.unpacked.glob("bin/*"),
                    *self.unzipped.glob("*/scripts/*")]
        run("grep", "-lF", "-e", self.environment, "-e", "_placehold_", *libraries, code=1)
        headers = run("objdump", "--private-headers", *programs, *libraries)
        places = re.findall(r"R(?:UN)?PATH +(.*)", headers)
        self.assertEqual(len(places), 6)
        for place in ":".join(places).split(":"):
            self.assertRegex(place, r"^(\$ORIGIN/\.\.|/usr)/lib(exec)?/rasputin(-server)?$")
        self.assertLessEqual(max(map(int, re.findall(r"GLIBC_2\.(\d+)", headers))), 28)
        self.assertIn("-manylinux_2_28_", self.wheel.name)
        self.assertCountEqual([run("dpkg-deb", "--field", deb, "Depends") for deb in self.debs],
                              ["libc6 (>= 2.28)", "adduser, libc6 (>= 2.28)"])

    def test_the_tarball_serves_on_glibc_2_28(self):
        self.need_locks()
        (loader,) = self.environment.glob("*/sysroot/lib64/ld-2.28.so")
        old = ("env", "LD_BIND_NOW=1", loader, "--inhibit-cache", "--library-path", loader.parent)
        node = self.start(*old, self.unpacked / "bin/rasputind", "--single-node", cwd=self.folder)
        self.assertIn("libc-2.28.so", run("cat", f"/proc/{node.pid}/maps"))
        client = (*old, self.unpacked / "bin/rasputin", "--timeout=60s", "kv")
        run(*client, "set", "greeting", "hello")
        self.assertEqual(run(*client, "get", "greeting"), "hello")

    def test_one_node_grows_to_three_as_the_readme_says(self):
        first = self.node(1, "single-node = true")
        self.ask(1, "kv set greeting hello")
        first.stop(signal.SIGKILL)
        first = self.node(1, "seed-peers = 127.0.0.11:7770", "advertise-host = 127.0.0.11")
        for number in (12, 13):
            self.node(number, "seed-peers = 127.0.0.11:7770", f"advertise-host = 127.0.0.{number}")

        def fewest_voters():
            ranges = json.loads(self.ask(11, "range ls --output json"))
            return str(min(json.dumps(one).count('"voter"') for one in ranges))

        harness.wait_for("3", fewest_voters)
        self.assertEqual(first.stop(), 0)
        self.assertEqual(self.ask(13, "kv get greeting"), "hello")
        self.ask(13, "collection create needs-the-meta-range")


if __name__ == "__main__":
    harness.main()
