#!/usr/bin/python3
"""Checks what users can see and do, mostly by repeating mistakes that other systems have made."""

import base64
import json
import time

from tests.harness.callers import DENIED, NO_CONNECTION, UNKNOWN_CALLER, read_stream, request_of
from tests.harness.waiting import until
from tests.system.security import certificates
from tests.system.security.cluster import Cluster, SecurityCase, grant, main

HIDDEN = b"veiled-from-users"
BULK_ROWS = 96


class RightsTest(SecurityCase):
    """The cases share a cluster, in which node 0 leads all ranges."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(3)
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.found()
        cls.cluster.lead_all_at(0)
        cls.root = cls.cluster.caller()
        for key in (b"a", b"b", b"c"):
            cls.root.ok("KvService/Set", key=key, value=HIDDEN)
        # These rows fill all buffers, so a scan of them lasts until its client reads on.
        for row in range(BULK_ROWS):
            cls.root.ok("KvService/Set", key=b"z%03d" % row, value=bytes(1 << 18))

    def user(self, name, *grants):
        return self.cluster.caller(token=self.cluster.add_user(name, *grants))

    def who(self, certificate):
        return self.cluster.caller(0, self.cluster.folder_with(certificate)).call(
            "AuthService/WhoAmI")

    def test_nested_parts_need_their_rights_etcd_cve_2026_33343_and_44283(self):
        writer = self.user("writer", grant("write", "default"))
        cas = dict(key=b"a", expected_value=b"guess")
        self.expect("Set", writer.call("KvService/Set", key=b"w"), "OK")
        self.expect("Cas", writer.call("KvService/Cas", **cas), DENIED)
        self.expect("Delete", writer.call("KvService/Delete", key=b"a"), DENIED)
        for name, part in dict(get=dict(key=b"a"), cas=cas, delete=dict(key=b"a")).items():
            self.expect(f"Batch of 1,023 sets and a {name}", writer.call(
                "KvService/Batch", operations=[{"set": {"key": b"b"}}] * 1023 + [{name: part}]),
                DENIED)
            answer = writer.call("KvService/Pipeline", operations=[
                {"id": 1, "set": {"key": b"w"}}, {"id": 1, name: part}])
            self.assertCountEqual([result.WhichOneof("result") for page in answer.responses
                                   for result in page.results], ["set", "error"])
        for key in (b"a", b"b"):
            self.assertEqual(self.root.ok("KvService/Get", key=key).value, HIDDEN)

    def test_a_grant_for_one_key_allows_no_open_scan_etcd_ghsa_xg4h_6gfc_h4m8(self):
        user = self.user("one-key", grant("read", "default", b"a", b"a\0"))
        self.expect("[a, a\\0)", user.call("KvService/Scan", start=b"a", end=b"a\0"), "OK")
        self.expect("[a, end)", user.call("KvService/Scan", start=b"a"), DENIED)
        for start, end in ((b"a", b"\0"), (b"b", b"a\0"), (b"b", b"b")):
            self.assertNotIn(HIDDEN, user.call("KvService/Scan", start=start, end=end).all_bytes())

    def test_a_user_is_no_node_consul_cve_2021_37219(self):
        cluster = self.cluster
        with_host = cluster.authority.sign(certificates.user("root"), host=cluster.host(1))
        for name, folder, code in (
                ("a node", cluster.certs_of(1), "OK"), ("root", cluster.root, NO_CONNECTION),
                ("root with a node's host", cluster.folder_with(with_host), NO_CONNECTION)):
            self.expect(name + " on the peer port", cluster.connect(
                cluster.peer_endpoint(0), folder).call("PeerService/Probe"), code)
        self.show("log", cluster.await_log(0, "refused a connection from.*user"))
        self.expect("PeerService on the client port", self.root.call("PeerService/Probe"),
                    "UNIMPLEMENTED")
        self.expect("KvService on the peer port", cluster.connect(
            cluster.peer_endpoint(0), cluster.certs_of(1)).get(b"a"), "UNIMPLEMENTED")

    def test_only_touching_intervals_join_etcd_6404(self):
        user = self.user("joined", *(grant("read", "default", start, end) for start, end in (
            (b"b", b"c"), (b"a", b"b"), (b"a1", b"a2"), (b"c\0", b"d"), (b"d", b""))))
        for start, end, code in ((b"a", b"c", "OK"), (b"c\0", b"", "OK"), (b"a", b"d", DENIED)):
            self.expect(f"[{start}, {end})",
                        user.call("KvService/Scan", start=start, end=end, limit=1), code)
        self.expect("the key in the gap", user.get(b"c"), DENIED)

    def test_senseless_grants_are_refused_etcd_15294_and_13087(self):
        for name, one in (("[a, a)", grant("read", "default", b"a", b"a")), ("no fields", {}),
                          ("[b, a)", grant("read", "default", b"b", b"a")),
                          ("no collection", grant("read")), ("action 99", dict(action=99)),
                          ("admin of one collection", grant("admin", "default"))):
            self.expect(name, self.root.call(
                "AuthService/PutRole", role=dict(name="senseless", grants=[one])),
                "INVALID_ARGUMENT")

    def test_deleting_a_prefix_spares_other_keys_consul_cve_2019_12291(self):
        cluster = self.cluster
        cluster.rasputin("role", "create", "prefix", "--allow", "read,write:default/p/")
        cluster.rasputin("user", "create", "prefix", "--role", "prefix", "--wait")
        folder = cluster.user_folder("prefix")
        for key in (b"p", b"p/1", b"p0"):
            self.root.ok("KvService/Set", key=key)
        for prefix, code in (("p", 4), ("p/", 0)):
            self.show("kv del --prefix " + prefix, cluster.rasputin(
                "kv", "del", "--prefix", prefix, "--yes", folder=folder, code=code))
        rows = self.root.ok("KvService/Scan", start=b"p", end=b"q").rows
        self.assertEqual([row.key for row in rows], [b"p", b"p0"])

    def test_only_the_uri_name_says_who_calls_etcd_cve_2018_16886(self):
        self.cluster.add_user("plain")
        sign, plain, root = self.cluster.authority.sign, *map(certificates.user, ("plain", "root"))
        answer = self.who(sign(plain, common_name="root"))
        self.show("common name root, URI of plain", answer.responses[0].user)
        self.assertEqual(answer.responses[0].user, "plain")
        for name, certificate in (
                ("common name alone", sign(common_name="root")), ("two URIs", sign(root, plain)),
                ("root\\0x", sign(root + "\0x")), ("plain/../root", sign(plain + "/../root")),
                ("no user name", sign(certificates.user(""))),
                ("signed by a user", sign(plain, common_name="plain").sign(root))):
            self.expect(name, self.who(certificate), NO_CONNECTION, UNKNOWN_CALLER)
        self.expect("signed by an intermediate authority",
                    self.who(sign(common_name="middle", authority=True).sign(plain)), "OK")

    def test_a_connection_remembers_no_revoked_token_ytsaurus_468(self):
        token = self.cluster.add_user("cached", grant("read", "default"))
        user = self.cluster.caller(token=token)
        valid = user.headers
        for name, headers in (("no header", []), ("the id with another secret", [
                ("authorization", "Bearer " + token[:-64] + "0" * 64)])):
            self.assertEqual(user.get(b"a").code, "OK")
            user.headers = headers
            self.expect(name + " after a good call", user.get(b"a"), UNKNOWN_CALLER)
            user.headers = valid
        child = self.cluster.caller(token=user.ok("AuthService/CreateToken", wait=True).text)
        self.assertEqual(child.get(b"a").code, "OK")
        self.cluster.rasputin("token", "revoke", token.split("_")[1], "--wait")
        self.expect("revoked", user.get(b"a"), UNKNOWN_CALLER)
        self.expect("a token that it made", child.get(b"a"), UNKNOWN_CALLER)

    def test_a_user_who_renews_a_token_learns_that_it_ends_with_the_old_one(self):
        token = self.cluster.add_user("renewer", grant("read", "default"))
        file = self.cluster.home / "renewer.token"
        file.touch(0o600)
        file.write_text(token)
        renew = ("token", "create", "renewer", "--out", file)
        said = self.cluster.rasputin("--token-file", file, *renew, folder=self.cluster.public)
        self.assertIn("ENDS WITH THE TOKEN " + token.split("_")[1], said)
        self.assertNotIn("ENDS WITH", self.cluster.rasputin(*renew))

    def test_a_new_user_of_an_old_name_inherits_no_token(self):
        user = self.user("twice", grant("read", "default"))
        self.assertEqual(user.get(b"a").code, "OK")
        self.cluster.rasputin("user", "delete", "twice")
        self.cluster.add_user("twice", grant("read", "default"))
        self.expect("the old token", user.get(b"a"), UNKNOWN_CALLER)

    def test_a_field_that_comes_twice_does_not_slip_past_the_check(self):
        user = self.user("encoder", grant("read", "default", b"e", b"f"), grant("read", "own"))
        for own, other in ((dict(key=b"e"), dict(key=b"a")),
                           (dict(collection="own", key=b"a"), dict(collection="default"))):
            own, other = (request_of("KvService/Get", **x).SerializeToString()
                          for x in (own, other))
            self.assertIn(user.get_encoded(own).code, ("OK", "NOT_FOUND"))
            for name, request in (("own first", own + other), ("own last", other + own)):
                self.expect(name, user.get_encoded(request), DENIED, "INVALID_ARGUMENT")

    def test_a_repeated_request_id_shows_nothing_to_another_user(self):
        for number, rpc in enumerate(("Delete", "Batch", "Pipeline")):
            grants = [grant(action, "default", b"r", b"s") for action in ("read", "write")]
            first, second = (self.user(f"{name}{number}", *grants) for name in ("first", "second"))
            known = dict(client_id=7 + number, sequence=1, issued_at_ms=int(time.time() * 1000))
            delete = dict(key=b"r", request_id=known)
            fields = dict(Delete=delete, Pipeline=dict(operations=[{"delete": delete}]),
                          Batch=dict(request_id=known, operations=[{"delete": {"key": b"r"}}]))[rpc]
            self.root.ok("KvService/Set", key=b"r", value=HIDDEN)
            by_certificate = self.cluster.caller(1, self.cluster.user_folder(f"first{number}"))
            seen = [HIDDEN in caller.ok("KvService/" + rpc, **fields).SerializeToString()
                    for caller in (first, by_certificate, second)]
            self.show(rpc + " shows the old value to: the user, his repeat, another user", seen)
            self.assertEqual(seen, [True, True, False])

    def test_keys_and_names_of_others_are_hidden(self):
        cluster = self.cluster
        for name in ("bounds", "foreign"):
            cluster.rasputin("collection", "create", name)
        for letter in "acx":
            cluster.rasputin("range", "split", letter * 3 + HIDDEN.decode(), "--collection=bounds")
        token = cluster.add_user("narrow", grant("read", "bounds", b"m", b"n"))
        place = dict(collection="bounds", key=b"m")
        for node in cluster.seeds:
            user, root = cluster.caller(node, token=token), cluster.caller(node)
            for rpc, fields in (("LookupRange", place), ("FollowRanges", {})):
                rpc = "DirectoryService/" + rpc
                until(lambda: b"x" + HIDDEN in root.call(rpc, **fields).all_bytes(), "bounds")
                routes = [route for page in user.call(rpc, **fields).responses
                          for route in ([page.route] if fields else page.routes)]
                self.assertEqual([(route.range.start_key[8:], route.range.end_key[8:])
                                  for route in routes], [(b"m", b"n")])
            scan = user.ok("KvService/Scan", collection="bounds", start=b"m", end=b"n")
            self.assertNotIn(HIDDEN, scan.SerializeToString())
            pages = b"".join(cluster.http(node, name)[1] for name in (
                "", "replicas", "metrics", "readyz", "console/overview", "console/heat"))
            for form in (HIDDEN[:6], HIDDEN[:6].hex().encode(), base64.b64encode(HIDDEN[:6])):
                self.assertNotIn(form, pages + cluster.said(node).encode())
        self.show("bounds", "root sees the keys, the user [m, n), HTTP and the logs none")
        names = [one.name for one in user.ok("CollectionService/ListCollections").collections]
        self.assertEqual(names, ["bounds"])
        self.assertEqual([one.user for one in user.ok("AuthService/ListTokens").tokens], ["narrow"])
        self.assertEqual(user.get(b"m", "foreign").all_bytes().replace(b"foreign", b"missing"),
                         user.get(b"m", "missing").all_bytes())

    def open_streams(self, caller):
        scan = caller.start("KvService/Scan", request_of("KvService/Scan", start=b"z"))
        next(scan)
        follow = caller.start("DirectoryService/FollowRanges",
                              request_of("DirectoryService/FollowRanges"))
        next(follow)
        changes = caller.start("ChangeService/Subscribe", request_of("ChangeService/Subscribe"))
        next(changes)
        return dict(pipeline=caller.open_pipeline(b"a"), scan=scan, FollowRanges=follow,
                    Subscribe=changes)

    def expect_ends(self, cause, streams, code, since):
        for name, stream in streams.items():
            answer = read_stream(stream)
            seconds = time.time() - since
            self.show(cause, f"{name} ends with {answer.code} after {seconds:.2f} s")
            self.assertEqual(answer.code, code, answer.message)
            self.assertLess(seconds, 5)

    def test_streams_end_within_five_seconds_of_a_revocation(self):
        cluster = self.cluster
        tokens = [cluster.add_user(f"long{n}", grant("read", "default")) for n in range(4)]
        folder = cluster.user_folder("long3")
        for words, caller, code in (
                (("role", "update", "long0", "--remove", "read:default"),
                 cluster.caller(0, token=tokens[0]), DENIED),
                (("token", "revoke", tokens[1].split("_")[1]),
                 cluster.caller(1, token=tokens[1]), UNKNOWN_CALLER),
                (("user", "delete", "long2"), cluster.caller(2, token=tokens[2]), UNKNOWN_CALLER),
                (("certs", "refuse", folder), cluster.caller(0, folder), UNKNOWN_CALLER)):
            streams = self.open_streams(caller)
            cluster.rasputin(*words)
            self.expect_ends(" ".join(words[:2]), streams, code, time.time())

    def test_streams_end_when_their_credential_expires(self):
        cluster = self.cluster
        cluster.add_user("brief", grant("read", "default"))
        token = self.root.ok("AuthService/CreateToken", user="brief", lifetime_seconds=6, wait=True)
        folder = cluster.folder_with(cluster.authority.sign(certificates.user("brief"), seconds=6))
        callers = dict(token=cluster.caller(token=token.text),
                       certificate=cluster.caller(1, folder))
        for name, end, streams in [
                (name, caller.ok("AuthService/WhoAmI").expires_at_seconds,
                 self.open_streams(caller)) for name, caller in callers.items()]:
            self.expect_ends(name + " expires", streams, UNKNOWN_CALLER, end)

    def test_a_client_lease_obeys_only_its_owner_and_operators(self):
        owner, other = (self.user(name, grant("write", "default")) for name in ("tenant", "rival"))
        lease = dict(lease_id=owner.ok("LeaseService/Grant", ttl_ms=600_000).lease_id)
        owner.ok("KvService/Set", key=b"leased", **lease)
        for rpc in ("KeepAlive", "Get"):
            self.assertIn(other.call("LeaseService/" + rpc, **lease).code, (DENIED, "NOT_FOUND"))
        self.assertIn(other.call("KvService/Set", key=b"own", **lease).code, (DENIED, "NOT_FOUND"))
        other.call("LeaseService/Revoke", **lease)
        self.assertEqual([one.key for one in owner.ok("LeaseService/Get", **lease).keys],
                         [b"leased"])
        self.user("janitor", grant("operate")).ok("LeaseService/Revoke", **lease)
        self.assertFalse(self.root.ok("KvService/Get", key=b"leased").found)

    def test_a_client_lease_needs_the_right_to_write_what_hangs_on_it(self):
        rasputin = self.cluster.rasputin
        rasputin("collection", "create", "events", "--type=log")
        owner = self.user("demoted", grant("write", "default"))
        rasputin("role", "update", "demoted", "--allow", "read,write:events=clicks", "--wait")
        lease = dict(lease_id=owner.ok("LeaseService/Grant", ttl_ms=600_000).lease_id)
        owner.ok("KvService/Set", key=b"kept", **lease)
        owner.ok("LogService/Join", collection="events", stream=b"clicks", group="g", **lease)
        owner.ok("LeaseService/KeepAlive", **lease)
        rasputin("role", "update", "demoted", "--remove", "write:default", "--wait")
        for rpc in ("KeepAlive", "Revoke"):
            self.assertEqual(owner.call("LeaseService/" + rpc, **lease).code, DENIED)
        self.assertTrue(self.root.ok("KvService/Get", key=b"kept").found)

    def test_a_scan_survives_a_change_for_somebody_else(self):
        scan = self.user("patient", grant("read", "default")).start(
            "KvService/Scan", request_of("KvService/Scan", start=b"z"))
        first = next(scan)
        self.cluster.add_user("bystander")
        rest = self.expect("the scan", read_stream(scan), "OK").responses
        self.assertEqual(sum(len(page.rows) for page in [first, *rest]), BULK_ROWS)

    def test_the_access_log_has_changes_and_counts_refusals(self):
        cluster = self.cluster
        token = cluster.add_user("audited", grant("manage", "books"), grant("operate"))
        user = cluster.caller(2, token=token)
        user.ok("CollectionService/CreateCollection", name="books", type="COLLECTION_TYPE_KV")
        user.ok("ClusterService/SplitRange", collection="books", split_key=HIDDEN)
        user.call("CollectionService/DropCollection", name='x"}\n{"principal":"forged')
        user.call("AuthService/DeleteUser", name="audited")
        for _ in range(200):
            user.call("KvService/Set", collection="books", key=HIDDEN, value=HIDDEN)
        cluster.restart(2)  # A node that stops writes the counts of the present minute.
        text = (cluster.storage(2) / "access.log").read_bytes()
        self.assertNotIn(HIDDEN, text)
        lines = [line for line in map(json.loads, text.splitlines())
                 if "audited" in line["principal"]]
        counts = {}
        for line in lines:
            self.show("access.log", json.dumps(line))
            self.assertEqual(line["credential_id"], token.split("_")[1])
            self.assertTrue(line["time"] and line["address"].startswith("127."))
            key = line["call"].split("/")[1], line["outcome"]
            counts[key] = counts.get(key, 0) + line["count"]
        self.assertEqual(counts, {
            ("CreateCollection", "OK"): 1, ("SplitRange", "OK"): 1, ("DropCollection", DENIED): 1,
            ("DeleteUser", DENIED): 1, ("Set", DENIED): 200})
        self.assertEqual(lines[0]["collection"], "books")
        self.assertLessEqual(len(lines), 8)


if __name__ == "__main__":
    main()
