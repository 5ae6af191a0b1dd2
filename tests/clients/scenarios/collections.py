"""The options of collections [L-24]."""

from tests.clients.faults import answer, refuse
from tests.clients.scenarios.observing import lines
from tests.clients.scene import same, scenario
from tests.harness.callers import PROTOS

Options = PROTOS.message("rasputin.type.v1.CollectionOptions")
# No type takes all of these, so the real server never gets them.
ALL = dict(
    replication_factor=5, history_retention_ms=61000, real_time_order=True,
    split=dict(size_bytes=1 << 33, requests_per_second=2, cpu_millicores=3,
               read_bytes_per_second=4, written_bytes_per_second=5),
    placement=dict(required_labels={"disk": "ssd"}, leader_labels={"zone": "a"}),
    durability="DURABILITY_ASYNC",
    quota_bytes=1 << 40, retention_ms=90 * 86400000, retention_bytes=1 << 34, partitions=6,
    keep_ms=62000, levels=[dict(interval_ms=1000, keep_ms=63000, buckets_joined=1),
                           dict(interval_ms=2000, keep_ms=0, buckets_joined=2)],
    resource_attributes=["host.*"],
    keyspace=dict(slot_number=7, client_urls=["http://127.0.0.1:1"], request_bytes_max=8000,
                  operations_max=9))


def creation_warnings(s):
    return [line for line in lines(s, "warning") if "exists already" in line]


@scenario
def a_creation_warns_if_the_collection_keeps_other_options(s):
    s.connect(observed=True)
    log = dict(collection=s.prefix[:-1].decode(), type="log")
    first = dict(partitions=2, retention_ms=86400000)
    for options in (first, first, {}, dict(durability="DURABILITY_QUORUM")):
        s.call("create_collection", options=options, **log)
    same(creation_warnings(s), [])
    other = dict(first, partitions=64, split=dict(size_bytes=1 << 33),
                 placement=dict(required_labels={"disk": "ssd"}))
    s.call("create_collection", options=other, **log)
    (warning,) = creation_warnings(s)
    words = (log["collection"], "partitions", "size", "required", "retention")
    same([word for word in words if word not in warning], ["retention"])
    s.call("drop_collection", collection=log["collection"])
    a_creation_and_an_update_carry_every_option(s)
    same(creation_warnings(s), [warning])


@scenario
def a_list_has_all_pages_or_fails(s):
    def page(*ids, more=True):
        return answer(dict(more=more, collections=[
            dict(id=one, name=f"c{one}", type="COLLECTION_TYPE_KV", options={}) for one in ids]))

    def listed(*rest):
        s.on(call, page(2, 5), *rest)
        return [one.collection for one in s.call("list_collections")]

    call = "Collection/ListCollections"
    same(listed(page(7), page(9, more=False)), ["c2", "c5", "c7", "c9"])
    same([request.after_id for request in s.requests(call)[-3:]], [0, 5, 7])
    same(listed(page(more=False)), ["c2", "c5"])
    s.on(call, page(2, 5), page(2, 5))
    assert "0.6.0" in s.refused("FAILED_PRECONDITION", "list_collections").message
    for reason in ("INVALID_ARGUMENT", "PERMISSION_DENIED"):
        s.on(call, page(2, 5), refuse(reason))
        s.refused(reason, "list_collections")


@scenario
def a_creation_and_an_update_carry_every_option(s):
    stored = dict(ALL, restore_note="restored")
    described = answer(dict(collection=dict(
        id=9, name="all", type="COLLECTION_TYPE_LOG", ready=True, options=stored)))
    for verb in ("Create", "Get", "Update"):
        s.on(f"Collection/{verb}Collection", *[described] * (1 if verb == "Create" else 3))
    s.call("create_collection", collection="all", type="log", options=ALL)
    same(s.requests("Collection/CreateCollection")[-1].options, Options(**ALL))
    changes = dict(real_time_order=False, resource_attributes=["none"])
    s.call("update_collection", collection="all", options=changes)
    same(s.requests("Collection/UpdateCollection")[-1].options, Options(**stored | changes))
    for labels in (dict(leader_labels={"zone": "b"}), dict(required_labels={"disk": "hdd"})):
        s.call("update_collection", collection="all", options=dict(placement=labels))
        same(s.requests("Collection/UpdateCollection")[-1].options,
             Options(**dict(stored, placement=ALL["placement"] | labels)))
    for was_off, off in ((False, True), (True, False), (True, None)):
        before = dict(stored, no_record_isolation=was_off)
        described = answer(dict(collection=dict(
            id=9, name="all", type="COLLECTION_TYPE_LOG", ready=True, options=before)))
        for verb in ("Get", "Update"):
            s.on(f"Collection/{verb}Collection", described)
        changes = dict(quota_bytes=7) if off is None else dict(no_record_isolation=off)
        s.call("update_collection", collection="all", options=changes)
        same(s.requests("Collection/UpdateCollection")[-1].options, Options(**before | changes))


@scenario
def an_update_hands_back_the_basis_of_its_read(s):
    collection = dict(id=9, name="all", type="COLLECTION_TYPE_LOG", ready=True, options=ALL)
    for changes in (dict(quota_bytes=7), dict(no_record_isolation=True)):
        for basis in (b"", b"\xff\x00read"):
            s.on("Collection/GetCollection", answer(dict(collection=collection, basis=basis)))
            s.on("Collection/UpdateCollection", answer(dict(collection=collection)))
            s.call("update_collection", collection="all", options=changes)
            same(s.requests("Collection/UpdateCollection")[-1].basis, basis)


@scenario
def an_update_changes_only_the_named_options(s):
    def check(described, options):
        same(described.pick("collection", "type"), (name, "log"))
        same({option: int(described.options.get(option) or 0) for option in options}, options)

    name = s.prefix[:-1].decode()
    options = dict(replication_factor=1, history_retention_ms=60000, quota_bytes=1 << 33,
                   retention_ms=86400000, retention_bytes=1 << 30, partitions=2)
    s.call("create_collection", collection=name, type="log", options=options)
    check(s.call("get_collection", collection=name), options)
    changes = dict(retention_ms=0, quota_bytes=1 << 34)
    s.call("update_collection", collection=name, options=changes)
    listed = {one.collection: one for one in s.call("list_collections")}
    check(listed[name], options | changes)
    same(listed["default"].type, "kv")
    s.call("drop_collection", collection=name)
    s.refused("NOT_FOUND", "get_collection", collection=name)
    s.refused("NOT_FOUND", "update_collection", collection=name, options=changes)


@scenario
def an_update_deletes_data_only_if_the_program_allows_that(s):
    def retention():
        return int(s.call("get_collection", **log).options["retention_ms"])

    log, shorter = dict(collection=s.prefix[:-1].decode()), dict(retention_ms=3600000)
    s.call("create_collection", type="log", options=dict(retention_ms=86400000), **log)
    s.refused("FAILED_PRECONDITION", "update_collection", options=shorter, **log)
    same(retention(), 86400000)
    s.call("update_collection", options=shorter, allow_deletion=True, **log)
    same(retention(), 3600000)
    s.call("drop_collection", **log)
