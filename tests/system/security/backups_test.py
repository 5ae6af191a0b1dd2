#!/usr/bin/python3
"""Checks that a user's backups reach neither the backups nor the collections of others."""

from tests.harness import nodes
from tests.harness.callers import Caller
from tests.harness.waiting import until
from tests.system.security.cluster import Cluster, SecurityCase, grant, main

REPORT, FORGET = "BackupService/ReportBackup", "BackupService/ForgetBackup"


class BackupsTest(SecurityCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = Cluster(1)
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.found()
        cls.root = cls.cluster.caller()

    def user(self, name: str, *grants: dict) -> Caller:
        token = self.cluster.add_user(name, grant("read", name + "-*"), *grants)
        return self.cluster.caller(token=token)

    def is_held_at_birth(self, name: str) -> bool:
        made = self.root.ok("CollectionService/CreateCollection", name=name,
                            type="COLLECTION_TYPE_KV")
        holds = self.root.ok("CollectionService/ListHolds", name=name).holds
        self.assertEqual(bool(holds), made.collection.created_version != 0)
        return bool(holds)

    def test_only_its_user_and_operators_change_a_backup(self) -> None:
        ann, bob = self.user("ann"), self.user("bob")
        for remover in (ann, self.user("ops", grant("operate"))):
            ann.ok(REPORT, backup=dict(name="nightly", user="bob"))
            self.assertEqual(bob.call(REPORT, backup=dict(name="nightly", user="ann")).code,
                             "PERMISSION_DENIED")
            self.assertEqual(bob.call(FORGET, name="nightly").code, "PERMISSION_DENIED")
            listed = self.root.ok("BackupService/ListBackups", after="n").backups
            self.assertEqual([(one.name, one.user) for one in listed], [("nightly", "ann")])
            self.assertTrue(remover.ok(FORGET, name="nightly").found)
            self.assertFalse(remover.ok(FORGET, name="nightly").found)

    def test_a_backup_that_an_operator_takes_over_keeps_its_restore_points(self) -> None:
        self.user("al").ok(REPORT, backup=dict(name="handed", first_mark=1, last_mark=2))
        self.addCleanup(self.root.ok, FORGET, name="handed")
        self.cluster.rasputin("collection", "create", "slow")
        for key in range(8):
            self.root.ok("KvService/Set", collection="slow", key=b"%d" % key, value=bytes(1 << 20))
        backup = self.enterContext(nodes.spawn(self.cluster.command_line(
            self.cluster.root_flag(), "backup", self.cluster.home / "handed", "--name=handed",
            "--collection=slow", "--bytes-per-second=64KiB")))
        self.addCleanup(backup.kill)
        taken = until(lambda: [one for one in self.root.ok("BackupService/ListBackups").backups
                               if one.name == "handed" and one.user == "root"])
        self.assertEqual((taken[0].first_mark, taken[0].last_mark), (1, 2))

    def test_a_backup_holds_only_collections_that_its_user_may_read_whole(self) -> None:
        cy = self.user("cy", grant("read", "part", b"a", b"b"), grant("write", "*"))
        cy.ok(REPORT, backup=dict(name="all", running=True))
        self.assertEqual([self.is_held_at_birth(name) for name in ("cy-1", "part", "foreign")],
                         [True, False, False])
        self.assertEqual(cy.call(REPORT, backup=dict(name="all", collections=["*"])).code,
                         "PERMISSION_DENIED")
        cy.ok(REPORT, backup=dict(name="all", running=True, collections=["cy-2"]))
        self.assertEqual([self.is_held_at_birth(name) for name in ("cy-2", "cy-22")], [True, False])

    def test_a_backup_says_that_its_user_cannot_save_the_idempotency_keys(self) -> None:
        self.cluster.add_user("fay", grant("read", "fay-*"))
        self.cluster.rasputin("collection", "create", "fay-1")
        folder = self.cluster.user_folder("fay")

        def is_noted(name: str) -> bool:
            said = self.cluster.rasputin("backup", self.cluster.home / name, folder=folder)
            return "the idempotency keys are not saved" in said
        self.assertFalse(is_noted("without-keys"))
        self.root.ok("KvService/Set", collection="fay-1", key=b"k", idempotency_key="order 1")
        self.assertTrue(is_noted("with-keys"))

    def test_keep_counts_and_deletes_only_the_backups_of_its_user(self) -> None:
        place = self.cluster.home / "shared"
        for name, keep, total in (("gus", 3, 3), ("hal", 1, 4)):
            self.cluster.rasputin("collection", "create", name + "-1")
            self.user(name, grant("read", "default"))
            folder = self.cluster.user_folder(name)
            for _ in range(keep + 1):
                self.cluster.rasputin("backup", place, f"--keep={keep}", f"--name={name}",
                                      folder=folder)
            self.assertEqual(len(list(place.iterdir())), total)
            self.root.ok(FORGET, name=name)

    def test_keep_spares_the_last_copy_of_the_rights_until_they_are_given_up(self) -> None:
        place = self.cluster.home / "nightly"
        self.user("ida", grant("read", "default"), grant("admin"))
        folder = self.cluster.user_folder("ida")

        def save(*flags: str) -> str:
            return self.cluster.rasputin("backup", place, "--keep=1", "--name=ida",
                                         "--overdue-after=26h", *flags, folder=folder)
        save()
        self.cluster.rasputin("role", "update", "ida", "--remove=admin", "--wait")
        for _ in range(2):
            self.assertIn("last copy of users", save())
        self.assertEqual((len(list(place.glob("*/RIGHTS"))), len(list(place.iterdir()))), (1, 2))
        self.assertIn("last copy of users", self.cluster.rasputin("backups", "ls", "--output=json"))
        save("--without-rights")
        self.assertEqual(len(list(place.iterdir())), 1)
        self.root.ok(FORGET, name="ida")

    def test_the_secret_saves_and_restores_rights(self) -> None:
        source, target = self.new_secret_cluster(1), self.new_secret_cluster(1)
        source.found()
        target.found()
        source.application("web", "--operations=500")
        source.rasputin("backup", source.home / "series", "--keep=1")
        (saved,) = (source.home / "series").iterdir()
        self.assertTrue((saved / "taken-by").exists())
        target.rasputin("restore", saved, "--with-rights")
        self.assertRegex(target.rasputin("user", "ls"), "web +web +500 operations/s")

    def test_a_report_of_many_collections_is_cut_and_still_covers_them(self) -> None:
        names = [f"di-{number}" for number in range(3000)]
        self.user("di").ok(REPORT, backup=dict(name="many", running=True, collections=names))
        listed = self.root.ok("BackupService/ListBackups", after="m").backups[0]
        self.assertLess(listed.ByteSize(), 5000)
        self.assertTrue(self.is_held_at_birth(names[-1]))

    def test_a_list_goes_on_behind_an_id_with_what_the_user_sees(self) -> None:
        ed = self.user("ed")
        for name in ("ed-1", "between", "ed-2"):
            self.cluster.rasputin("collection", "create", name)
        first, second = ed.ok("CollectionService/ListCollections").collections
        for after_id, rest in ((first.id, [second]), (second.id, []), (2**64 - 1, [])):
            page = ed.ok("CollectionService/ListCollections", after_id=after_id)
            self.assertEqual((list(page.collections), page.more), (rest, False))


if __name__ == "__main__":
    main()
