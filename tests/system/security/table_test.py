#!/usr/bin/python3
"""Has every kind of principal make every case of rules.py, at a leader and at a follower."""

import itertools
import time

import grpc

from tests.harness.callers import DENIED, NO_CONNECTION, RPCS, UNKNOWN_CALLER, request_of
from tests.system.security import certificates, rules
from tests.system.security.cluster import SecurityCase, grant, main

LEADER, FOLLOWER = 0, 1
GRANTS = {action: grant(action) for action in ("inspect", "operate", "admin")}
GRANTS.update({action: grant(action, "orders", rules.START, rules.END)
               for action in ("read", "write")}, manage=grant("manage", "scratch*"))
USERS = {"nothing": [], "all": list(GRANTS.values()),
         "wide": [grant("read", "orders*"), grant("write", "orders", rules.START),
                  grant("write", "metrics")]}
for _action, _grant in GRANTS.items():
    USERS["only-" + _action] = [_grant]
    USERS["all-but-" + _action] = [one for one in GRANTS.values() if one is not _grant]
CODE_NAMES = {code.value[0]: code.name for code in grpc.StatusCode}


class Principal:
    """Somebody with connections to both ports of both nodes."""

    def __init__(self, cluster, name, folder, token=None, user="", grants=(), refusals=()):
        """With `refusals`, he is nobody to the cluster, and each call must end with one."""
        self.name, self.user, self.grants, self.refusals = name, user, grants, refusals
        self._clients, self._peers = (
            [cluster.connect(endpoint(node), folder, token) for node in (LEADER, FOLLOWER)]
            for endpoint in (cluster.endpoint, cluster.peer_endpoint))

    def spare_token_id(self):
        if self.user in ("", "root"):
            return "0" * 16
        return self._clients[LEADER].ok("AuthService/CreateToken").token.id

    def may(self, case):
        is_probe = self.name == "no credentials" and case.rpc.startswith("grpc.health.")
        return is_probe or not self.refusals and case.rule(self)

    def mistake(self, case, node):
        """Makes the call, and describes its outcome if that is wrong."""
        to_peer = case.rpc.startswith(("PeerService/", "InspectionService/"))
        fields = {name: value(self) if callable(value) else value
                  for name, value in case.fields.items()}
        answer = (self._peers if to_peer else self._clients)[node].call(
            case.rpc, headers=case.headers, **fields)
        if answer.code == "OK" and case.rpc in ("KvService/Pipeline", "KvService/Batch"):
            codes = {result.error.code for result in answer.responses[0].results}
            answer = answer._replace(code="+".join(CODE_NAMES[code] for code in codes),
                                     responses=[])
        if self.may(case):
            right = answer.code in (self.user == "root" and case.root_codes or case.codes)
        else:
            refusals = self.refusals or [case.refusal if self.user else DENIED]
            right = not answer.responses and answer.code in (
                [NO_CONNECTION] if to_peer else refusals)
        return None if right else f"{case.rpc} {fields} by {self.name} at node {node}: {answer}"


def members(cluster):
    yield Principal(cluster, "root", cluster.root, user="root",
                    grants=[grant(action, "*") for action in GRANTS])
    yield Principal(cluster, "node", cluster.certs_of(2), grants=[grant("inspect")])
    for user, grants in USERS.items():
        token = cluster.add_user(user, *grants)
        yield Principal(cluster, f"token of {user}", cluster.public, token, user, grants)
        yield Principal(cluster, f"certificate of {user}", cluster.user_folder(user), None, user,
                        grants)


def outsiders(cluster):
    """Each of them lacks only one thing to have all rights."""
    root, sign = cluster.caller(), cluster.authority.sign
    expired, revoked, valid = (root.ok("AuthService/CreateToken", user="all", lifetime_seconds=n)
                               for n in (1, 0, 0))
    root.ok("AuthService/DeleteToken", id=revoked.token.id)
    deleted = cluster.add_user("deleted", *GRANTS.values())
    root.ok("AuthService/DeleteUser", name="deleted")
    stolen = cluster.folder_with(sign(certificates.user("root")))
    cluster.rasputin("certs", "refuse", stolen, "--wait")
    time.sleep(max(0, expired.token.expires_at_seconds + 0.1 - time.time()))
    for name, folder, token in (
            ("no credentials", cluster.public, None), ("expired", cluster.public, expired.text),
            ("revoked", cluster.public, revoked.text), ("deleted", cluster.public, deleted),
            ("wrong secret", cluster.public, valid.text[:-64] + revoked.text[-64:]),
            ("unknown token", cluster.public, f"rsp_{'1' * 16}_{valid.text[-64:]}"),
            ("deleted, by certificate", cluster.user_folder("deleted"), None),
            ("refused key", stolen, None)):
        yield Principal(cluster, name, folder, token, refusals=[UNKNOWN_CALLER])
    # The node closes these connections, which may overtake its advice.
    for name, token in (("plaintext", None), ("token in plaintext", valid.text)):
        yield Principal(cluster, name, None, token, refusals=[UNKNOWN_CALLER, NO_CONNECTION])
    other = certificates.Certificate.new_authority("other")
    for holder in ("user/root", "node"):
        uri, host = "spiffe://rasputin/" + holder, cluster.host(2)
        for name, certificate in (
                ("expired", sign(uri, host=host, seconds=-1)),
                ("other authority", other.sign(uri, host=host)),
                ("other cluster", sign("spiffe://rasputin2/" + holder, host=host))):
            yield Principal(cluster, f"{holder}, {name}", cluster.folder_with(certificate),
                            refusals=[NO_CONNECTION])


def whole_state(root):
    """Returns all that the calls of the table could change."""
    state = [root.call("KvService/Scan", collection=name) for name in ("orders", "orders2", "")]
    state += [root.ok("AuthService/List" + name)
              for name in ("Roles", "Users", "Tokens", "RefusedCertificates")]
    return state + [
        root.ok("CollectionService/ListCollections"), root.ok("ClusterService/ListAudit"),
        [route.range for route in root.ok("DirectoryService/ListRanges").routes],
        list(root.ok("ClusterService/ListStores").stores), root.ok("ClusterService/GetPlan").paused]


def fields_set(message):
    for field, value in message.ListFields():
        yield field.full_name
        if field.message_type:
            for part in value if field.label == field.LABEL_REPEATED else [value]:
                yield from fields_set(part)


def fields_that_count(descriptor):
    for field in descriptor.fields:
        if field.name not in rules.NEUTRAL_FIELDS.get(descriptor.name, "").split():
            yield field.full_name
            if field.message_type:
                yield from fields_that_count(field.message_type)


class TableTest(SecurityCase):

    def test_every_rpc_and_request_field_has_an_expectation(self):
        cases = rules.all_cases("id", "host:1")
        self.assertEqual({case.rpc for case in cases}, set(RPCS), "add a case to rules.py")
        tried = {name for case in cases for name in fields_set(request_of(case.rpc, **{
            name: "text" if callable(value) else value for name, value in case.fields.items()}))}
        needed = {name for rpc in RPCS for name in fields_that_count(request_of(rpc).DESCRIPTOR)}
        self.assertEqual(needed - tried, set(), "set it in a case, or add it to NEUTRAL_FIELDS")
        self.show("the protos have", f"{len(RPCS)} RPCs, all with an expectation")

    def test_every_call_ends_as_the_rules_say(self):
        cluster = self.new_cluster(3)
        cluster.found()
        root = cluster.caller()
        for name in ("orders", "orders2", "scratch"):
            cluster.rasputin("collection", "create", name)
        for collection, key in rules.KEYS:
            if collection != "order":
                root.ok("KvService/Set", collection=collection, key=key, value=b"old")
        cluster.lead_all_at(LEADER)
        principals = [*members(cluster), *outsiders(cluster)]
        cases = rules.all_cases(cluster.add_user("other").split("_")[1], cluster.peer_endpoint(2))
        pairs = list(itertools.product(cases, principals))
        refused = [(case, who) for case, who in pairs if not who.may(case)]
        allowed = [(case, who) for case, who in pairs if who.may(case)]

        before = whole_state(root)
        wrong = self.mistakes(root, refused)
        unchanged = whole_state(root) == before
        direct = cluster.metric(LEADER, "direct_gets_total")
        wrong += self.mistakes(root, allowed)
        direct = cluster.metric(LEADER, "direct_gets_total") - direct

        for line in wrong[:100]:
            self.show("wrong", line)
        self.show("table", f"{len(RPCS)} RPCs in {len(cases)} requests x {len(principals)} "
                  f"principals = {len(pairs)} pairs ({len(allowed)} allowed, {len(refused)} "
                  f"refused), each at the leader and at a follower: {len(wrong)} wrong")
        self.show("the refused calls changed nothing", unchanged)
        self.show("gets that the leader served directly", int(direct))
        self.assertEqual(len(wrong), 0)
        self.assertTrue(unchanged)
        self.assertNotEqual(whole_state(root), before)
        self.assertGreater(direct, 0)

    @staticmethod
    def mistakes(root, pairs):
        found = []
        for case, group in itertools.groupby(pairs, lambda pair: pair[0]):
            # This get gives the leader its permit to serve the next ones directly.
            root.get(b"k3", "orders")
            found += [who.mistake(case, node) for _, who in group for node in (LEADER, FOLLOWER)]
        return list(filter(None, found))


if __name__ == "__main__":
    main()
