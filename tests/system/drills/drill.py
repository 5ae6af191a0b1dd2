"""What every drill has: a secured cluster, a shop that writes, and those who follow its changes."""

import os
import pathlib
import shutil
import tempfile
import unittest

from tests.harness.waiting import until
from tests.system.drills import machines
from tests.system.drills.manual import Section
from tests.system.drills.shop import ACCOUNTS, COLLECTIONS, Connection, Shop

OPERATIONS, BACKUP = "docs/operate/*.md", "docs/operate/backup.md"
FIRST_NODES = ("node1", "node2", "node3")


class Drill(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        machines.name_machines()

    def setUp(self):
        folder = pathlib.Path(tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR")))
        self.addCleanup(shutil.rmtree, folder)
        self.site = machines.Site(folder)
        self.addCleanup(self.site.close)
        self.addCleanup(lambda: print(self.site.logs()))

    def start_node(self, host, flags=""):
        line = Section(OPERATIONS, "With the same flags everywhere")["rasputind"]
        self.site.start(host, f"{line.replace('-host=node1', '-host=' + host)} {flags}")

    def start_cluster(self, flags=lambda host: ""):
        manual = Section(OPERATIONS, "With the same flags everywhere")
        for host in FIRST_NODES:
            self.start_node(host, flags(host))
        self.site.type(manual["export"])
        self.site.insist(manual["cluster init"])
        self.site.await_ready(*FIRST_NODES)

    def open_shop(self, hosts=FIRST_NODES):
        """Also starts a followed backup, and as the shop's user a subscriber and a reader."""
        site = self.site
        for name, flags in COLLECTIONS.items():
            site.insist(f"rasputin collection create {name} {flags}")
        for key in ACCOUNTS[1:]:
            site.insist(f"rasputin range split {key.decode()} --collection accounts")
        site.type("rasputin role create shop " +
                  " ".join(f"--allow read,write:{name}" for name in COLLECTIONS))
        site.type("rasputin user create shop --role shop")
        site.type("rasputin token create shop --out shop.token --wait")
        as_shop = dict(RASPUTIN_CERTS_DIR="certs/public", RASPUTIN_TOKEN_FILE="shop.token")
        self.backup = site.spawn(Section(BACKUP, "Following every change")["--follow"] +
                                 " --output json")
        patient = "rasputin --timeout 60s"  # A recovery stops all nodes.
        self.subscriber = site.spawn(f"{patient} subscribe --collection accounts --output json",
                                     **as_shop)
        self.reader = site.spawn(f"{patient} log read sales --collection events --follow",
                                 **as_shop)
        until(lambda: self.backup.json_lines() and self.subscriber.json_lines(), "the first marks")
        self.shop = Shop(Connection(site, hosts))
        self.sell(3)
        self.expect_all_to_follow()

    def sell(self, count):
        for _ in range(count):
            self.shop.sell()

    def copies(self):
        """Returns the balances that the subscriber has had at each of its marks."""
        rows, copies = {}, []
        for line in self.subscriber.json_lines():
            if line["event"] == "mark":
                copies.append(tuple(int(rows[key]) for key in ACCOUNTS if key in rows))
            else:
                rows[line["key"].encode()] = line["value"]
        return copies

    def records(self):
        return tuple(line.encode() for line in self.reader.output().split("\n")[:-1])

    def expect_only_states_that_existed(self):
        self.assertLessEqual(set(self.copies()), {state.balances for state in self.shop.states})
        self.assertIn(self.records(), {state.events for state in self.shop.states})

    def expect_all_to_follow(self):
        """The cluster has all that was acknowledged, and the three followers get it too."""
        newest = self.shop.states[-1]
        self.assertEqual(self.shop.connection.state(), newest)
        version = self.shop.version

        def caught_up():
            for one in (self.backup, self.subscriber, self.reader):
                self.assertIsNone(one.code(), one.complaints())
            return (int(self.backup.json_lines()[-1]["mark"]) >= version and
                    self.copies()[-1] == newest.balances and self.records() == newest.events)
        until(caught_up, "the followers")
        self.expect_only_states_that_existed()

    def expect_all_to_say_why_they_end(self, cause, *followers):
        for one in followers or (self.backup, self.subscriber, self.reader):
            until(lambda: one.code() is not None, f"the end of {one.popen.args[-1]}")
            print(f"{one.popen.args[-1]}: exit code {one.code()}, {one.complaints()}", end="")
            self.assertEqual(one.code(), 4, one.complaints())
            self.assertRegex(one.complaints(), cause)
        self.expect_only_states_that_existed()

    def expect_no_problem(self):
        """Allows only a warning about the disk of the machine that runs the test."""
        site = self.site
        until(lambda: site.attempt("rasputin doctor").code() == 0
              or site.problems() == {"disk-nearly-full"},
              lambda: "the doctor, who says:\n" + site.attempt("rasputin doctor").output(), 120)

    def forget_backup(self, manual):
        """Ends the warnings about the backup that has ended."""
        for one in self.site.ask("rasputin backups ls"):
            self.site.insist(manual["backups forget"].replace("NAME", one["name"]))

    def restore(self, flags=""):
        line = Section(BACKUP, "Permissions")["restore monday --with-rights"]
        self.site.type(f"{line.replace('monday', 'week-12')} {flags}")

    def restored_state(self):
        """Restores the followed backup into a new node, and reads it with the shop's old token."""
        self.backup.kill()
        self.site.type("rasputin verify-backup week-12")
        self.site.start("new1", "rasputind --single-node --advertise-host=new1 "
                                "--storage-dir=/var/lib/rasputin/data")
        self.site.await_ready("new1")
        self.restore("--endpoints new1:8880")
        return Connection(self.site, ["new1"]).state()
