#!/usr/bin/python3
"""Makes each disaster of the manual happen, and types its steps. See ../README.md.

A client remembers every state that has existed. The cluster, a subscriber and the restored backup
may show only such states. A follower whose history has ended must say why.
"""

import time

from tests.harness import network
from tests.harness.waiting import until
from tests.system.drills.drill import FIRST_NODES, OPERATIONS, Drill
from tests.system.drills.manual import Section
from tests.system.drills.shop import Connection


class DrillsTest(Drill):
    def stores_of_ranges(self):
        return [{replica["store_id"] for replica in one["replicas"]}
                for one in self.site.ask("rasputin range ls") or [dict(replicas=[])]]

    def await_placement(self, is_right):
        until(lambda: all(map(is_right, self.stores_of_ranges())),
              lambda: "replicas; the plan says:\n" + self.site.attempt("rasputin plan").output())

    def test_lost_majority(self):
        site, manual = self.site, Section(OPERATIONS, "When a majority is lost")
        self.start_cluster()
        self.open_shop()
        site.stop("node1")
        survived = self.shop.states[-1]
        self.sell(2)
        self.expect_all_to_follow()
        before_the_loss = self.shop.states[-1]
        site.destroy("node2", "node3")

        site.type_on("node1", manual["recover inspect"])
        site.type_on("node1", manual["recover lost-majority"])
        self.start_node("node1")
        site.await_ready("node1")
        self.shop.connection = Connection(site, ["node1"])
        self.assertEqual(self.shop.connection.state(), survived)
        self.shop.go_on_from(survived)
        self.sell(4)
        self.expect_all_to_say_why_they_end("recover")
        for host in FIRST_NODES[1:]:
            self.start_node(host, "--join-as-new-store")
        self.await_placement(lambda stores: len(stores - {2, 3}) == 3)
        site.insist(manual["store forget 2"])
        site.insist(manual["store forget 3"])
        self.forget_backup(manual)
        self.expect_no_problem()
        self.assertEqual(self.shop.connection.state(), self.shop.states[-1])
        self.assertEqual(self.restored_state(), before_the_loss)

    def test_lost_zone(self):
        site, manual = self.site, Section(OPERATIONS, "When a zone is lost")
        survivors = ("node1", "node5", "node6")
        self.start_cluster()
        site.insist("rasputin plan pause")
        for host in ("node4", "node5", "node6"):
            self.start_node(host)
            site.await_ready(host)
        self.open_shop()
        # The zone gets all replicas of one account, and of the log, the objects and the series.
        # It has the majority of all other ranges.
        for one in site.ask("rasputin range ls"):
            if one["collection"] in ("events", "files", "metrics") or one["start_key"] == "b":
                site.insist(f"rasputin range replicas {one['range_id']} replace 1 4")
        self.sell(2)
        self.expect_all_to_follow()
        site.destroy("node2", "node3", "node4")
        until(lambda: "range-without-leader" in site.problems(), "the doctor")

        self.backup.kill()
        for host in survivors:
            site.stop(host)
            site.type_on(host, manual["recover inspect"].replace("store1", "store" + host[-1]))
        for host in survivors:
            self.assertRegex(site.type_on(host, manual["recover lost-majority"]),
                             "gone: collection accounts, from 'b' to 'c'")
        for host in survivors:
            self.start_node(host)
        site.await_ready(*survivors)
        site.type_on("node1", manual["restore week-12 --lost"])
        self.shop.connection = Connection(site, survivors)
        self.assertEqual(self.shop.connection.state(), self.shop.states[-1])
        before_the_loss = self.shop.states[-1]
        self.sell(2)
        self.expect_all_to_say_why_they_end("recover|anew", self.subscriber, self.reader)
        site.insist("rasputin plan resume")
        self.await_placement(lambda stores: stores == {1, 5, 6})
        for store in "234":
            site.insist(manual["store forget"].replace("STORE", store))
        self.forget_backup(manual)
        self.expect_no_problem()
        self.assertEqual(self.shop.connection.state(), self.shop.states[-1])
        self.assertEqual(self.restored_state(), before_the_loss)

    def test_one_wrong_clock_at_a_machine_whose_disk_is_replaced_twice(self):
        site, manual = self.site, Section(OPERATIONS, "Replacing a dead node")
        self.start_cluster()
        self.open_shop()
        site.set_clock("node3", 60 * 86_400)  # That is beyond the coupon and the log's retention.
        for old in (3, 4):
            until(lambda: "clock-differs" in site.problems(), "the doctor")
            site.destroy("node3")
            self.start_node("node3", manual["--join-as-new-store"])
            site.insist(manual["store replace"].replace("3 4", f"{old} {old + 1}"))
            site.insist(manual["store forget"].replace("3", str(old)))
            self.sell(2)
        self.expect_all_to_follow()
        site.set_clock("node3", 0)
        self.expect_no_problem()
        self.sell(2)
        self.expect_all_to_follow()
        self.assertEqual(self.restored_state(), self.shop.states[-1])

    def restart_one_at_a_time(self, flags=""):
        for host in FIRST_NODES:
            self.site.stop(host)
            self.start_node(host, flags)
            self.site.await_ready(host)

    def test_all_clocks_wrong(self):
        site, manual = self.site, Section(OPERATIONS, "The way back from the future")
        self.start_cluster()
        self.open_shop()
        before_the_jump = self.shop.states[-1]
        for host in FIRST_NODES:
            site.set_clock(host, 1800)
        future = int(time.time() + 900) * 1000 << 16
        until(lambda: int((site.ask("rasputin snapshot --collection accounts") or {})
                          .get("version", 0)) > future, "a version in the future")
        # The jump may end the hold on the backup's history before that is renewed.
        until(lambda: int(self.backup.json_lines()[-1]["mark"]) > future or
              (self.backup.code() == 4 and "is gone" in self.backup.complaints()), "the backup")

        for host in FIRST_NODES:
            site.set_clock(host, 0)
        # A backup that has lost its history is a problem too.
        until(lambda: site.problems() - {"backup-failing", "disk-nearly-full"}
              == {"range-in-the-future"},
              lambda: f"the doctor, which says {site.ask('rasputin doctor')}")
        for one in (self.backup, self.subscriber, self.reader):
            one.kill()
        today = time.strftime("%Y-%m-%d", time.gmtime())
        self.restart_one_at_a_time(manual["--rewind-versions"].replace("YYYY-MM-DD", today))
        self.forget_backup(manual)
        self.expect_no_problem()
        self.restart_one_at_a_time()
        self.shop.connection = Connection(site, FIRST_NODES)
        self.sell(2)
        self.assertEqual(self.shop.connection.state(), self.shop.states[-1])
        self.expect_only_states_that_existed()
        # A service manager might start the follower again, which would miss half an hour.
        self.assertIn("taken back", site.type("rasputin backup week-12 --follow", 4))
        self.assertEqual(self.restored_state(), before_the_jump)

    def test_lost_cluster(self):
        site = self.site
        self.start_cluster()
        self.open_shop()
        before_the_loss = self.shop.states[-1]
        site.destroy(*FIRST_NODES)

        # The new cluster takes the old addresses, where the followers are waiting.
        self.start_cluster()
        self.restore()
        self.shop.connection = Connection(site, FIRST_NODES)
        self.assertEqual(self.shop.connection.state(), before_the_loss)
        self.sell(2)
        self.expect_all_to_say_why_they_end("cluster|token|restore")
        self.expect_no_problem()
        self.assertEqual(self.shop.connection.state(), self.shop.states[-1])
        self.assertEqual(self.restored_state(), before_the_loss)


if __name__ == "__main__":
    network.main()
