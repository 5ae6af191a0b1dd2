#!/usr/bin/python3
"""Checks that a named subscriber belongs to its user."""

from tests.system.security.cluster import Cluster, SecurityCase, grant, main

CREATE, SUBSCRIBE, ACKNOWLEDGE, LIST, REMOVE = ("ChangeService/" + name for name in (
    "CreateSubscriber", "Subscribe", "Acknowledge", "ListSubscribers", "RemoveSubscriber"))
NAME = dict(collection="orders", name="mailer")
KEYS = dict(start=b"a", end=b"b")


class SubscribersTest(SecurityCase):
    def test_only_its_user_follows_a_subscriber_and_only_operators_remove_it(self) -> None:
        cluster = Cluster(1)
        self.addCleanup(cluster.close)
        cluster.found()
        cluster.rasputin("collection", "create", "orders", "--history=1h")
        reads = grant("read", "orders", b"a", b"b")
        ann, bob, ops = (cluster.caller(token=cluster.add_user(name, *grants)) for name, grants in (
            ("ann", [reads]), ("bob", [reads]), ("ops", [grant("operate"), grant("inspect")])))
        self.assertEqual(ann.call(CREATE, **NAME).code, "PERMISSION_DENIED")
        ann.ok(CREATE, **NAME, **KEYS)
        position = ann.ok(SUBSCRIBE, **NAME, **KEYS).position

        self.assertEqual(bob.call(SUBSCRIBE, **NAME, **KEYS).code, "NOT_FOUND")
        self.assertEqual(bob.call(ACKNOWLEDGE, position=position, **NAME).code, "NOT_FOUND")
        self.assertEqual(bob.call(REMOVE, user="ann", **NAME).code, "PERMISSION_DENIED")
        self.assertFalse(bob.ok(REMOVE, **NAME).found)
        bob.ok(CREATE, **NAME, **KEYS)
        bob.ok(SUBSCRIBE, **NAME, **KEYS)
        self.assertEqual(bob.call(ACKNOWLEDGE, position=position, **NAME).code,
                         "FAILED_PRECONDITION")
        ann.ok(ACKNOWLEDGE, position=position, **NAME)

        def listed(caller):
            return [(one.user, one.start, one.end)
                    for one in caller.ok(LIST, collection="orders").subscribers]
        self.assertEqual(listed(bob), [("bob", b"a", b"b")])
        self.assertEqual(listed(ops), [("ann", b"", b""), ("bob", b"", b"")])
        self.assertTrue(ops.ok(REMOVE, user="ann", **NAME).found)
        self.assertEqual(listed(ops), [("bob", b"", b"")])


if __name__ == "__main__":
    main()
