#!/usr/bin/python3
"""Checks a node's copy of the rights after damage to its files and after a lost majority."""

import subprocess
from concurrent.futures import ThreadPoolExecutor

from tests.harness.callers import PATIENCE_SECONDS, UNKNOWN_CALLER
from tests.harness.programs import RASPUTIND
from tests.harness.waiting import until
from tests.system.security.cluster import META_RANGE, SecurityCase, grant, main

READ = grant("read", "default")


class SavedRightsTest(SecurityCase):

    def test_a_damaged_or_lost_file_admits_only_root_until_the_meta_range_is_back(self):
        cluster = self.new_cluster(2)
        cluster.found("--first-replicas=1")
        token = cluster.add_user("web", READ)
        cluster.rasputin("range", "replicas", META_RANGE, "replace", *map(cluster.store_id, (0, 1)))
        cluster.kill(1)
        cluster.kill(0)
        saved = cluster.storage(0) / "ACCESS"
        saved.write_bytes(saved.read_bytes().replace(b"default", b"defaul*"))
        cluster.launch(0)
        self.show("the log", cluster.await_log(0, "ACCESS is damaged"))
        self.expect("root", cluster.caller().get(b"k"), "OK")
        self.expect("web", cluster.caller(token=token).get(b"k"), "UNAVAILABLE")
        self.assertEqual(cluster.http(0, "readyz")[0], 503)
        cluster.kill(0)
        saved.unlink()
        cluster.launch(0)
        self.expect("root, without the file", cluster.caller().call("KvService/Set", key=b"k"),
                    "OK")
        self.expect("web, without the file", cluster.caller(token=token).get(b"k"), "UNAVAILABLE")
        cluster.launch(1)
        cluster.await_page(0, "readyz")
        self.expect("web, when the node is ready", cluster.caller(token=token).get(b"k"), "OK")

    def test_a_node_that_missed_a_revocation_does_not_let_it_be_undone(self):
        cluster = self.new_cluster(1)
        cluster.found()
        token = cluster.add_user("ops", grant("admin"))
        cluster.launch(1)  # This node holds no replica.
        cluster.await_page(1, "readyz")
        cluster.caller().ok("AuthService/PutRole", role=dict(name="other"), wait=True)
        cluster.kill(1)
        cluster.caller().ok("AuthService/DeleteUser", name="ops")
        cluster.kill(0)
        cluster.launch(1)
        revoked = cluster.caller(1, token=token)
        self.expect("by the old copy", revoked.call("AuthService/WhoAmI"), "OK")
        with ThreadPoolExecutor() as pool:
            change = pool.submit(revoked.call, "AuthService/PutUser",
                                 user=dict(name="ops", roles=["ops"]))
            cluster.launch(0)
            self.expect("the change", change.result(), "FAILED_PRECONDITION", UNKNOWN_CALLER)
        self.assertFalse(cluster.caller().ok("AuthService/ListUsers").users)

    def test_a_quarantined_node_comes_back_with_the_present_rights(self):
        cluster = self.new_cluster(3)
        cluster.found()
        kept, revoked = cluster.add_user("web", READ), cluster.add_user("gone", READ)
        cluster.stop(2)
        cluster.caller().ok("AuthService/DeleteUser", name="gone")
        (cluster.storage(2) / "DAMAGED").touch()
        cluster.launch(2)
        cluster.await_page(2, "readyz")
        self.assertEqual(cluster.store_id(2), 4)
        self.expect("a deleted user", cluster.caller(2, token=revoked).get(b"k"), UNKNOWN_CALLER)
        self.expect("web", cluster.caller(2, token=kept).get(b"k"), "OK")

    def test_a_copy_that_is_ahead_follows_a_recovered_meta_range(self):
        cluster = self.new_cluster(3)
        cluster.found()
        cluster.launch(3)  # This node holds no replica.
        cluster.await_page(3, "readyz")
        cluster.lead_all_at(0)
        kept = cluster.add_user("web", READ)
        lost_stores = f"--lost-stores={cluster.store_id(1)},{cluster.store_id(2)}"
        cluster.stop(0)
        lost = cluster.caller(3).ok("AuthService/CreateToken", user="web").text
        until(lambda: cluster.caller(3, token=lost).get(b"k").code == "OK", "the new token")
        cluster.kill(1)
        cluster.kill(2)
        cluster.stop(3)
        report = cluster.storage(3) / "report.json"
        subprocess.run([RASPUTIND, "recover", "inspect", f"--storage-dir={cluster.storage(3)}",
                        f"--report={report}"], check=True, stdout=subprocess.DEVNULL)
        cluster.launch(3)
        subprocess.run([RASPUTIND, "recover", "lost-majority", lost_stores, f"--reports={report}",
                        f"--storage-dir={cluster.storage(0)}",
                        "--accept-loss-of-acknowledged-writes"],
                       check=True, stdout=subprocess.DEVNULL, timeout=PATIENCE_SECONDS)
        cluster.launch(0)
        self.show("the log", cluster.await_log(3, "may have lost changes of the rights"))
        new = cluster.caller().ok("AuthService/CreateToken", user="web").text
        until(lambda: cluster.caller(3, token=new).get(b"k").code == "OK", "a later token")
        self.expect("the lost token", cluster.caller(3, token=lost).get(b"k"), UNKNOWN_CALLER)
        self.expect("an older token", cluster.caller(3, token=kept).get(b"k"), "OK")


if __name__ == "__main__":
    main()
