#!/usr/bin/python3
"""What a new cluster gets from a backup besides the rows: its rights."""

import zlib

from tests.harness import network
from tests.harness.programs import RASPUTIN
from tests.harness.waiting import until
from tests.system.backup import harness
from tests.system.security import cluster as secure


class RightsTest(harness.Test):
    def new_cluster(self):
        cluster = secure.Cluster(1)
        self.addCleanup(cluster.close)
        cluster.found()
        return cluster

    def test_tokens_work_on_the_restored_cluster(self):
        old = self.new_cluster()
        root = old.caller()
        root.ok("KvService/Set", key=b"k", value=b"v")
        token = old.add_user("web", secure.grant("read", "default"))
        child = old.caller(token=token).ok("AuthService/CreateToken").text
        revoked = root.ok("AuthService/CreateToken", user="web")
        root.ok("AuthService/RefuseCertificate", certificate=dict(key_id="a" * 64))
        follower = self.spawn([RASPUTIN, "--endpoints", old.endpoints(), "--certs-dir",
                               old.root, "--output=json", "backup", self.backup, "--follow"])
        harness.await_mark(follower)
        before = (self.backup / "RIGHTS").read_bytes()
        root.ok("AuthService/DeleteToken", id=revoked.token.id)
        until(lambda: (self.backup / "RIGHTS").read_bytes() != before)
        follower.terminate()
        self.ends(follower)
        self.assertNotIn(token.split("_")[2].encode(), before)
        self.assertIn("1 users, 1 roles, 2 tokens, 1 refused",
                      old.rasputin("verify-backup", self.backup))

        # Without the right admin, nobody reads a hash or enters one.
        web = old.caller(token=token)
        saved = root.ok("AuthService/ListTokens", for_backup=True).saved[0]
        self.assertEqual(web.call("AuthService/ListTokens", for_backup=True).code,
                         "PERMISSION_DENIED")
        self.assertEqual(web.call("AuthService/CreateToken", saved=saved).code, "PERMISSION_DENIED")
        saved.secret_hash = b"short"
        self.assertEqual(root.call("AuthService/CreateToken", saved=saved).code, "INVALID_ARGUMENT")
        plain, folder = self.folder / "plain", old.user_folder("web")
        self.assertIn("cannot be saved", old.rasputin("backup", plain, folder=folder))

        new = self.new_cluster()
        self.assertIn("has no rights", new.rasputin("restore", plain, "--with-rights", code=4))
        new.caller().ok("AuthService/PutRole", role=dict(name="web"))
        self.assertIn("differs", new.rasputin("restore", self.backup, "--with-rights", code=4))
        new.caller().ok("AuthService/DeleteRole", name="web")
        self.assertIn("--only-rights restores them", new.rasputin("restore", self.backup))
        self.assertEqual(new.caller(token=token).get(b"k").code, "UNAUTHENTICATED")
        for _ in range(2):
            self.assertIn("2 tokens", new.rasputin("restore", self.backup, "--only-rights"))
        self.assertEqual([role.name for role in new.caller().ok("AuthService/ListRoles").roles],
                         ["web"])
        for text in (token, child):
            until(lambda: new.caller(token=text).get(b"k").code == "OK")
        self.assertEqual(new.caller(token=token).call("KvService/Set", key=b"k").code,
                         "PERMISSION_DENIED")
        self.assertEqual(new.caller(token=revoked.text).get(b"k").code, "UNAUTHENTICATED")
        (refused,) = new.caller().ok("AuthService/ListRefusedCertificates").certificates
        self.assertEqual(refused.key_id, "a" * 64)

        # A revocation takes the child along, and a repeated restore undoes neither.
        new.caller().ok("AuthService/DeleteToken", id=token.split("_")[1], wait=True)
        self.assertIn("2 tokens are left out",
                      new.rasputin("restore", self.backup, "--only-rights"))
        self.assertEqual(new.caller(token=child).get(b"k").code, "UNAUTHENTICATED")
        (self.backup / "RIGHTS").write_bytes(before[:-1])
        self.assertIn("damaged", new.rasputin("verify-backup", self.backup, code=1))

    def test_older_rights_do_not_pass_for_those_of_an_encrypted_backup(self):
        cluster, key = self.new_cluster(), self.folder / "key"
        key.write_text("ab" * 32)
        key.chmod(0o600)
        place = (self.backup, "--key-file", key)
        token = cluster.add_user("web", secure.grant("read", "default"))
        cluster.rasputin("backup", *place)
        older = (self.backup / "RIGHTS").read_bytes()
        cluster.caller().ok("AuthService/DeleteToken", id=token.split("_")[1], wait=True)
        follower = self.spawn([RASPUTIN, "--endpoints", cluster.endpoints(), "--certs-dir",
                               cluster.root, "--output=json", "backup", *place, "--follow"])
        harness.await_mark(follower, cluster.caller().ok("KvService/Set", key=b"k").version)
        follower.terminate()
        self.ends(follower)
        cluster.rasputin("verify-backup", *place)
        (self.backup / "RIGHTS").write_bytes(older)
        for words in (["verify-backup", *place], ["restore", *place, "--only-rights"]):
            self.assertIn("is an older one", cluster.rasputin(*words, code=1))

    def test_a_restarted_follower_without_admin_reports_its_old_rights(self):
        cluster = self.new_cluster()
        cluster.add_user("saver", secure.grant("read", "*"), secure.grant("admin"))
        folder = cluster.user_folder("saver")
        cluster.rasputin("backup", self.backup, folder=folder)
        cluster.rasputin("role", "update", "saver", "--remove=admin", "--wait")
        for flags, code, words in ((["--without-rights"], 0, "would revive tokens"),
                                   ([], 4, "not the present rights")):
            follower = self.spawn([RASPUTIN, "--endpoints", cluster.endpoints(), "--certs-dir",
                                   folder, "--output=json", "backup", self.backup, "--follow",
                                   *flags])
            harness.await_mark(follower)
            if not flags:
                until(lambda: "needs the right admin" in
                      cluster.rasputin("backups", "ls", "--output=json"))
            follower.terminate()
            self.ends(follower, code, words)

    def test_expired_tokens_with_children_do_not_stop_a_restore(self):
        old, new = self.new_cluster(), self.new_cluster()
        token = old.add_user("web", secure.grant("read", "default"))
        child = old.caller(token=token).ok("AuthService/CreateToken").text
        valid = old.caller().ok("AuthService/CreateToken", user="web").text
        old.rasputin("backup", self.backup)
        # The expiries are varints of five bytes, and so are those of 2001.
        body = (self.backup / "RIGHTS").read_bytes().split(b"\n", 1)[1]
        for one in old.caller().ok("AuthService/ListTokens").tokens:
            if one.id in (token.split("_")[1], child.split("_")[1]):
                before = one.SerializeToString()
                one.expires_at_seconds = 1_000_000_000
                body = body.replace(before, one.SerializeToString())
        (self.backup / "RIGHTS").write_bytes(
            b"rasputin-rights 1 %d %d\n" % (len(body), zlib.crc32(body)) + body)
        self.assertIn("have expired", new.rasputin("restore", self.backup, "--only-rights"))
        until(lambda: new.caller(token=valid).get(b"k").code == "OK")


if __name__ == "__main__":
    network.main()
