#!/usr/bin/python3
"""Makes calls of real nodes slow with a stalled disk and a held lock, and finds their phases."""

import os
import pathlib
import tempfile
import unittest
from typing import Any

from tests.harness import callers, network
from tests.harness.programs import bin_folder
from tests.harness.waiting import until
from tests.system.problems.stage import Stage

LOCKS, REPLICATION = 4, 5
KEY = b"confidential"
TRACEPARENT = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
HEADERS = [("rasputin-tag", "billing"), ("traceparent", TRACEPARENT)]


class SlowCallsTest(unittest.TestCase):
    """The collection `far` lies only on store 3, and all calls go to store 1."""

    def setUp(self) -> None:
        network.require_own_mounts()
        folder = self.enterContext(tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        self.stage = self.enterContext(Stage(pathlib.Path(bin_folder()), pathlib.Path(folder),
                                             26000, 3))
        self.stage.use_tls()
        for node in range(3):
            self.stage.restart(node, "--placement=false", f"--locality=zone=z{node}")
        self.stage.do("cluster init")
        self.stage.do("collection create far --replicas 1 --require zone=z2")
        for range_id in (1, self.stage.ranges()[0]["range_id"]):
            self.stage.do(f"lease transfer {range_id} 2")
        self.root = self.connect(self.stage.certs / "root")

    def connect(self, *credentials: Any) -> callers.Caller:
        caller = callers.Caller(self.stage.endpoint(0), *credentials)
        self.addCleanup(caller.close)
        return caller

    def user(self, name: str, *grants: dict[str, str]) -> callers.Caller:
        self.root.ok("AuthService/PutRole", role=dict(name=name, grants=grants))
        self.root.ok("AuthService/PutUser", user=dict(name=name, roles=[name]))
        token = self.root.ok("AuthService/CreateToken", user=name, wait=True).text
        return self.connect(self.stage.certs / "public", token)

    def stuck(self, method: str, collection: str, phase: int) -> Any:
        """Returns a call that has spent most of its time in the phase and ended there, or None."""
        return next((call for call in self.root.ok("ClusterService/GetOverview").slow_calls
                     if (call.method, call.collection) == (method, collection)
                     and call.phases[0].phase == call.stuck_in == phase), None)

    def test_a_stalled_disk_and_a_lock_show_their_phases_and_only_readers_see_keys(self) -> None:
        inspects = dict(action="ACTION_INSPECT")
        inspector = self.user("inspector", inspects)
        reader = self.user("reader", inspects, dict(action="ACTION_READ", collection="far"))
        both = [dict(collection=name, set=dict(key=KEY)) for name in ("default", "far")]

        # The commit locks its key in `default`, and then waits for the vote of `far`.
        def are_all_listed() -> Any:
            for name in ("default", "far"):  # These wait until earlier locks have gone.
                self.root.call("KvService/Set", collection=name, key=KEY)
            self.stage.set_faults(2, syncs_hang=True)
            commit = self.root.begin("TxnService/Commit", operations=both)
            self.root.call("KvService/Set", 1, HEADERS, collection="far", key=KEY + b"2")
            self.root.call("KvService/Set", 1, HEADERS, key=KEY)
            self.stage.set_faults(2)
            commit.exception()
            found = (self.stuck("KvService/Set", "default", LOCKS),
                     self.stuck("KvService/Set", "far", REPLICATION))
            return all(found) and found
        locked, stalled = until(are_all_listed, lambda: self.root.ok("ClusterService/GetOverview"))
        for call, key in ((locked, KEY), (stalled, KEY + b"2")):
            self.assertEqual((call.store_id, call.user, call.tag, call.traceparent, call.key),
                             (1, "root", "billing", TRACEPARENT, key))
            self.assertEqual(sum(one.duration_us for one in call.phases), call.duration_us)
        self.assertEqual(stalled.leader_store_id, 3)
        listed = self.root.ok("ClusterService/GetOverview", slow_calls_max=256).slow_calls
        self.assertTrue([call for call in listed if call.method == "TxnService/Commit"
                         and REPLICATION in [one.phase for one in call.phases]], listed)

        seen = reader.ok("ClusterService/GetOverview").slow_calls
        self.assertEqual({call.collection for call in seen if call.HasField("key")}, {"far"})
        for rpc, fields in (("GetOverview", {}), ("GetOverview", {"slow_calls_max": 9}),
                            ("GetHeatMap", {})):
            answer = inspector.call("ClusterService/" + rpc, **fields).all_bytes()
            self.assertIn(TRACEPARENT.encode(), answer)
            self.assertNotIn(KEY, answer)
        until(lambda: "event=slow-call" in self.stage.said(0), "a line in the log")
        for node in range(3):
            self.assertNotIn(KEY.decode(),
                             self.stage.said(node) + self.stage.read_page(node, "metrics/all"))


if __name__ == "__main__":
    network.main()
