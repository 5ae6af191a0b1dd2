"""Says for each RPC who may call it, as docs/operate/security.md does.

This file shares nothing with the server's code. A rule is a function of a principal.
"""

import time
from typing import Callable, NamedTuple

# The users of the table have their grants on this interval of `orders`.
START, END = b"k1", b"k5"
ELSEWHERE = ("orders2", "order", "")  # `order` does not exist, and "" stands for `default`.
KEYS = [("orders", key) for key in (b"k3", START, b"k4\xff", b"k", b"k0\xff", END, END + b"\0")]
KEYS += [(collection, b"k3") for collection in ELSEWHERE]
INTERVALS = [("orders", start, end) for start, end in (
    (b"k2", b"k4"), (START, END), (b"k", END), (b"k0\xff", END), (START, END + b"\0"),
    (END, b"k9"), (START, b""), (b"", END), (b"", b""))]
INTERVALS += [(collection, START, END) for collection in ELSEWHERE]
ABSENT_ID = 999  # No store or range has this id.

# An allowed call may end so if it names nothing that exists, or if an earlier one did its work.
OK_OR_VOID = ("OK", "NOT_FOUND", "ALREADY_EXISTS", "FAILED_PRECONDITION", "INVALID_ARGUMENT")

# These fields have no bearing on rights. Every other field must be set in some case.
NEUTRAL_FIELDS = {
    "RequestId": "acked_below",
    "UpdateCollectionRequest": "basis allow_deletion",
    "LogPosition": "partition next_offset claim expected_offset",
    "Cell": "labels time_ms histogram level",
    "ScanRequest": "consistency page_rows_max page_bytes_max at staleness_max_ms snapshot "
                   "at_least_version page_token reverse each_page count_only",
    "GetRequest": "at staleness_max_ms at_least_version offset length version page_token",
    "SetRequest": "expires_after_ms durability keep_expiry idempotency_key",
    "SetOperation": "expires_after_ms keep_expiry",
    "DeleteIntervalRequest": "continuation request_id",
    "CasOperation": "expires_after_ms keep_expiry",
    "CommitRequest": "request_id turn within_run idempotency_key",
    "Comparison": "unchanged",
    "AddOperation": "amount expires_after_ms",
    "LogAppend": "partition",
    "Record": "key headers",
    "AwaitTurnRequest": "waited_ms",
    "IntervalContent": "rows",
    "SnapshotRequest": "at hold_ms",
    "SubscribeRequest": "after by_key keys_only late_samples baselines history position previous",
    # A name belongs to its user; see subscribers_test.py.
    "CreateSubscriberRequest": "position request_id",
    "AcknowledgeRequest": "position",
    "RemoveSubscriberRequest": "request_id",
    "WatchRequest": "history",
    "ReadChangesRequest": "until hold_ms wait_ms history",
    "SealCollectionRequest": "id",
    "AcceptLossRequest": "id dry_run",
    "SwapCollectionsRequest": "revoke_leases ends_restore",
    "CreateClosedCollectionRequest": "type options token replaces seal",
    "AppendBatchesRequest": "partition expected_offset first_offset batches",
    "ReadJournalRequest": "after until with_series page_token",
    "Cursor": "after without_changes",
    # The meta range judges the name; see backups_test.py.
    "Backup": "name first_mark last_mark overdue_after_ms running follows problem user "
              "first_report_ms last_report_ms age_ms covers",
    "BatchRequest": "request_id consistency durability at",
    "BatchOperation": "position",
    "CasRequest": "request_id expires_after_ms keep_expiry idempotency_key",
    "DeleteRequest": "request_id expected_version idempotency_key",
    "AppendRequest": "request_id partition records expected_offset durability time_ms "
                     "idempotency_key",
    "ProduceRequest": "request_id records durability",
    "PollRequest": "processed cursor skip_trimmed limit leaving",
    "AcquireRequest": "holder no_wait",
    "ReadRequest": "partition from_offset from_time_ms from_end from_group follow limit "
                   "staleness_max_ms at skip_trimmed at_least_version history "
                   "all_partitions places positions "
                   "queries accepted_response_types options",  # These three are of Prometheus.
    "TrimRequest": "partition before beyond_end",
    "DescribeRequest": "group at page_token at_version",
    "ListChangesRequest": "from_revision until_revision skipped",
    # The front end demands `admin` for the users of a keyspace; see keyspace_access_test.py.
    "DumpRequest": "at_version revision resume_key leases users",
    "LoadRequest": "begin leases keys end_revision users clear_users ended_leases loader sequence",
    "DeletePrefixRequest": "resume_key",
    "ListRequest": "limit consistency at delimiter",
    "SetPositionRequest": "request_id partition next_offset claim expected_offset baseline",
    "JoinRequest": "request_id join_token known_version",
    "ClaimRequest": "request_id partition",
    "ReleaseRequest": "request_id partition",
    "PutRequest": "request_id options size crc32c",
    "StatRequest": "consistency at",
    "BeginUploadRequest": "options size resume_key",
    "PutPieceRequest": "offset crc32c",
    "PublishRequest": "request_id options size crc32c",
    "RecordRequest": "request_id durability replace keep_samples keep_recorded",
    "QueryRequest": "conditions from_ms to_ms step_ms quantiles group_by with_buckets at "
                    "at_least_version",
    "DeleteSeriesRequest": "conditions page_token dry_run",
    "ExportMetricsServiceRequest": "resource_metrics",
    "WriteRequest": "timeseries",
    "PipelineRequest": "timeout_ms",
    "CollectionOptions": "replication_factor placement history_retention_ms real_time_order "
                         "durability quota_bytes retention_ms retention_bytes partitions keep_ms "
                         "levels restore_note keyspace resource_attributes "
                         "resource_attributes_changed_ms no_record_isolation",
    "SplitThresholds": "requests_per_second cpu_millicores read_bytes_per_second "
                       "written_bytes_per_second",
    "Role": "revision",
    "User": "revision limit",
    "PutRoleRequest": "expected_revision wait",
    "PutUserRequest": "expected_revision wait",
    "DeleteRoleRequest": "wait",
    "DeleteUserRequest": "wait",
    "CreateTokenRequest": "wait",
    "DeleteTokenRequest": "wait",
    "RefuseCertificateRequest": "wait",
    "HealthCheckRequest": "service",
    "ServerReflectionRequest": "host file_by_filename file_containing_symbol "
                               "file_containing_extension all_extension_numbers_of_type",
    # Nodes trust each other, so only what says who they are counts on the peer port.
    "ReplicateRequest": "messages requests replies pieces",
    "LeasesRequest": "messages",
    "InspectRequest": "slow_calls_max",
    "Hello": "wall_us lease_duration_us clock_rate_error_max_ppb known_version",
    "BootstrapRequest": "manifest versioned_manifest",
    "StoreDescriptor": "store_id client_address locality state etcd_port",
}


class Case(NamedTuple):
    rpc: str
    rule: Callable
    fields: dict  # A value may be a function of the principal.
    codes: tuple = ("OK",)  # An allowed call ends with one of these.
    root_codes: tuple = ()  # These replace `codes` for root, who cannot have tokens.
    refusal: str = "PERMISSION_DENIED"  # A user without the right gets this code.
    headers: tuple = ()


def _grants(principal, actions, collection):
    """Returns the principal's grants of any of these actions on a collection."""
    name = collection or "default"
    return [one for one in principal.grants
            if one["action"][len("ACTION_"):].lower() in actions.split() and (
                one["collection"] in ("", name) or (
                    one["collection"].endswith("*") and name.startswith(one["collection"][:-1])))]


def has(actions, collection=""):
    """Any one of the actions will do."""
    return lambda principal: bool(_grants(principal, actions, collection))


def covers(action, collection, start, end):
    return lambda principal: any(
        one["start"] <= start and (not one["end"] or b"" < end <= one["end"])
        for one in _grants(principal, action, collection))


def on_key(actions, collection, key):
    """All of the actions are needed."""
    return every(*(covers(action, collection, key, key + b"\0") for action in actions.split()))


def every(*rules):
    return lambda principal: all(rule(principal) for rule in rules)


def either(*rules):
    return lambda principal: any(rule(principal) for rule in rules)


def _anybody(_):
    return True


def _codes_in(collection):
    return ("NOT_FOUND",) if collection == "order" else ("OK",)


def _key_cases(collection, key):
    codes = _codes_in(collection)
    place = dict(collection=collection, key=key)
    operations = [("get", "read", {}), ("set", "write", dict(value=b"new")),
                  ("cas", "read write", dict(value=b"new", expected_value=b"old")),
                  ("delete", "read write", {})]
    if key in (START, END):
        operations += [("cas", "read write", dict(expected_version=1)),
                       ("cas", "read write", dict(expected_absent=True))]
    for name, actions, more in operations:
        rule = on_key(actions, collection, key)
        yield Case("KvService/" + name.title(), rule, {**place, **more}, codes)
        yield Case("KvService/Pipeline", rule,
                   dict(operations=[{"id": 1, name: {**place, **more}}]), codes)
        # The operation stands between two others, which are inside the interval.
        outer = [{name: dict(key=inside, **more)} for inside in (b"k2", b"k4")]
        yield Case("KvService/Batch", every(rule, on_key(actions, collection, b"k2")), dict(
            collection=collection, operations=[outer[0], {name: dict(key=key, **more)}, outer[1]]),
            codes)
    yield Case("KvService/Get", on_key("read", collection, key),
               dict(consistency="CONSISTENCY_READ_INDEX", **place), codes)
    yield Case("DirectoryService/LookupRange", either(
        on_key("read", collection, key), on_key("write", collection, key), has("inspect")),
        place, codes)


def _data_cases():
    for collection, key in KEYS:
        yield from _key_cases(collection, key)
    for collection, start, end in INTERVALS:
        for more in ({}, dict(limit=1, keys_only=True)):
            yield Case("KvService/Scan", covers("read", collection, start, end),
                       dict(collection=collection, start=start, end=end, **more),
                       _codes_in(collection))
    yield Case("KvService/Batch", on_key("read write", "orders", b"k3"), dict(
        collection="orders", operations=[{"set": {"key": b"k2"}}, {"get": {"key": b"k3"}}]))
    yield Case("KvService/Set", on_key("write", "orders", b"k3"), dict(
        collection="orders", key=b"k3",
        request_id=dict(client_id=1, sequence=1, issued_at_ms=int(time.time() * 1000))))
    yield Case("DirectoryService/FollowRanges", has("read write inspect", "orders"), {})


def _commit_cases():
    for collection, key in KEYS:
        for name, actions in (("get", "read"), ("set", "write"), ("delete", "read write")):
            inside = {"collection": "orders", name: dict(key=b"k2")}
            judged = {"collection": collection, name: dict(key=key)}
            for fields in (dict(operations=[inside, judged]),
                           dict(operations=[inside], otherwise=[judged])):
                rule = every(on_key(actions, "orders", b"k2"), on_key(actions, collection, key))
                yield Case("TxnService/Commit", rule, fields, _codes_in(collection))
        rule = on_key("read write", collection, key)
        yield Case("TxnService/Commit", rule,
                   dict(operations=[dict(collection=collection, add=dict(key=key))]), OK_OR_VOID)
        queue = b"\n%c%s\x12%c%s" % (len(collection), collection.encode(), len(key), key)
        if key in (START, END):
            yield Case("TxnService/AwaitTurn", rule, dict(queue=queue + b"\x19" + b"\1" * 8),
                       OK_OR_VOID)  # The number spoils the queue, so that nobody waits.
    for key in (START, END):
        for expected in (dict(value=b"x"), dict(version=1), dict(absent=True), dict(present=True)):
            yield Case("TxnService/Commit", on_key("read", "orders", key),
                       dict(comparisons=[dict(collection="orders", key=key, **expected)]))
    for collection, start, end in INTERVALS:
        yield Case("TxnService/Commit", covers("read", collection, start, end), dict(
            comparisons=[dict(collection=collection, key=start, interval=dict(end=end))]),
            _codes_in(collection))


def _history_cases():
    inside = dict(collection="orders", start=START, end=END)
    for collection, start, end in INTERVALS:
        keys, codes = dict(collection=collection, start=start, end=end), _codes_in(collection)
        rule = covers("read", **keys)
        yield Case("ChangeService/Watch", rule,
                   dict(collection=collection, key=start, end=end, to_end=not end, after=1), codes)
        yield Case("TxnService/Snapshot", every(rule, covers("read", **inside)),
                   dict(intervals=[inside, keys]), codes)
        yield Case("ChangeService/Subscribe", rule, keys, codes)
        yield Case("ChangeService/Subscribe", rule, dict(name="absent", **keys), ("NOT_FOUND",))
        yield Case("ChangeService/CreateSubscriber", rule, dict(name="new", **keys), OK_OR_VOID)
        # The first call of a deletion removes nothing.
        yield Case("KvService/DeleteInterval", every(rule, covers("write", **keys)), keys,
                   codes if start or end else ("INVALID_ARGUMENT",))
    for prefix, end in ((b"k4", END), (b"k4\xff", END), (END, b"k6"), (b"k", b"l"), (b"\xff", b"")):
        keys, rule = dict(collection="orders", prefix=prefix), covers("read", "orders", prefix, end)
        yield Case("KvService/Scan", rule, keys)
        yield Case("ChangeService/Watch", rule, dict(after=1, **keys))
        yield Case("ChangeService/Subscribe", rule, keys)
        yield Case("ChangeService/CreateSubscriber", rule, dict(name="new", **keys), OK_OR_VOID)
        yield Case("KvService/DeleteInterval",
                   every(rule, covers("write", "orders", prefix, end)), keys)
        yield Case("TxnService/Snapshot", rule, dict(intervals=[keys]))
        yield Case("TxnService/Commit", rule,
                   dict(comparisons=[dict(collection="orders", interval=dict(prefix=prefix))]))
    for key in (START, END):
        yield Case("ChangeService/Watch", on_key("read", "orders", key),
                   dict(collection="orders", key=key, after=1))
    for collection in ("orders", *ELSEWHERE):
        sees, named = has("read write manage", collection), dict(collection=collection, name="gone")
        yield Case("ChangeService/Acknowledge", sees, named, ("INVALID_ARGUMENT",))
        yield Case("ChangeService/ListSubscribers", either(sees, has("inspect")),
                   dict(collection=collection))
        yield Case("ChangeService/RemoveSubscriber", either(sees, has("operate")), named)
        yield Case("ChangeService/RemoveSubscriber", has("operate"), dict(user="other", **named))


def _client_lease_cases():
    rule, ended, gone = has("write operate", "orders"), dict(lease_id=ABSENT_ID), ("NOT_FOUND",)
    yield Case("LeaseService/Grant", rule, dict(ttl_ms=1000))
    yield Case("LeaseService/KeepAlive", rule, ended, gone)
    yield Case("LeaseService/Get", rule, ended, gone)
    yield Case("LeaseService/Revoke", rule, ended)
    yield Case("LeaseService/List", rule, dict(after=1))
    for collection, key in KEYS:
        lock = dict(collection=collection, key=key, **ended)
        rule = every(*(covers(action, collection, key, key + b"\1")
                       for action in ("read", "write")))
        yield Case("LockService/Acquire", rule, lock, gone)
        yield Case("LockService/Release", rule, lock, _codes_in(collection))
    for key in (START, END):
        rule = on_key("write", "orders", key)
        yield Case("KvService/Set", rule, dict(collection="orders", key=key, **ended), gone)
        yield Case("KvService/Cas", on_key("read write", "orders", key),
                   dict(collection="orders", key=key, expected_absent=True, **ended), OK_OR_VOID)
        yield Case("TxnService/Commit", rule,
                   dict(operations=[dict(collection="orders", set=dict(key=key, **ended))]), gone)


def _item_cases():
    """`orders` holds keys, so an allowed call is refused for the type. See items_test.py."""
    member, upload = dict(group="g", lease_id=ABSENT_ID), dict(upload_id=1)
    calls = [("LogService/" + rpc, "stream", *rest) for rpc, *rest in (
        ("Append", "write", {}), ("Trim", "write", {}), ("Read", "read", {}),
        ("Describe", "read", {}), ("SetPosition", "read write", dict(group="g")),
        ("Join", "read write", member), ("Claim", "read write", member),
        ("Produce", "write", {}), ("Poll", "read write", member),
        ("Release", "read write", dict(group="g", claim=1)))]
    calls += [("ObjectService/" + rpc, "name", *rest) for rpc, *rest in (
        ("Put", "write", dict(data=b"x")), ("Delete", "write", {}), ("Stat", "read", {}),
        ("Get", "read", dict(consistency="CONSISTENCY_READ_INDEX")), ("BeginUpload", "write", {}),
        ("PutPiece", "write", dict(data=b"x", **upload)), ("ProlongUpload", "write", upload),
        ("Publish", "write", upload), ("AbortUpload", "write", upload))]
    calls.append(("TimeseriesService/Query", "metric", "read", {}))
    calls.append(("TimeseriesService/DeleteSeries", "metric", "read write", {}))
    for collection, name in (("orders", START), ("orders", END), ("orders2", START)):
        for rpc, field, actions, more in calls:
            yield Case(rpc, on_key(actions, collection, name),
                       {"collection": collection, field: name, **more}, OK_OR_VOID)
        yield Case("TxnService/Commit", on_key("read write", collection, name), dict(
            positions=[dict(collection=collection, stream=name, group="g")]), OK_OR_VOID)
        yield Case("TxnService/Commit", on_key("write", collection, name), dict(appends=[
            dict(collection=collection, stream=name, records=[dict(value=b"x")])]), OK_OR_VOID)
        yield Case("TimeseriesService/Record", on_key("write", collection, name), dict(
            collection=collection,
            cells=[dict(metric=one, values=[1]) for one in (START, name, START)]), OK_OR_VOID)
    for prefix, end in ((b"k4", END), (END, b"k6"), (b"k", b"l"), (b"", b"")):
        for rpc, more in (("LogService/List", dict(after=b"a")),
                          ("TimeseriesService/Scan", dict(without_journal=True)),
                          ("ObjectService/List", dict(start=b"a")),
                          ("TimeseriesService/ListMetrics", {})):
            yield Case(rpc, covers("read", "orders", prefix, end),
                       dict(collection="orders", prefix=prefix, **more), OK_OR_VOID)


def _keyspace_cases():
    """An allowed call is refused for the type. etcd's own calls are in keyspaces_test.py."""
    for collection in ("orders", "orders2", ""):
        reads, writes = (covers(action, collection, b"", b"") for action in ("read", "write"))
        for rpc, rule, more in (
                ("Describe", has("read write manage", collection), {}), ("Dump", reads, {}),
                ("ListChanges", reads, dict(from_revision=1)), ("Load", writes, {}),
                ("DeletePrefix", writes, dict(prefix=START))):
            yield Case("KeyspaceService/" + rpc, rule, dict(collection=collection, **more),
                       OK_OR_VOID)


def _backup_cases():
    """backups_test.py checks whose backups a user may change."""
    def reads_any(principal):
        return any(one["action"] == "ACTION_READ" for one in principal.grants)

    def uses_any(principal):
        return any(one["action"] in ("ACTION_READ", "ACTION_WRITE") for one in principal.grants)

    def report(rule, names):
        """An allowed report is refused because it has no name."""
        return Case("BackupService/ReportBackup", rule, dict(backup=dict(collections=names)),
                    ("INVALID_ARGUMENT",))

    for names in (["orders"], ["orders2"], [""], ["orders", "orders2"]):
        reads = every(*(covers("read", name, b"", b"") for name in names))
        yield Case("BackupService/ReadChanges", reads,
                   dict(cursors=[dict(collection=name, collection_id=2) for name in names]))
        yield report(reads, names)
        if len(names) == 1:  # An allowed call is refused because it has no versions.
            yield Case("BackupService/ReadJournal", reads,
                       dict(collection=names[0], collection_id=2), ("INVALID_ARGUMENT",))
    for name in ("orders", "orders2", "scratch"):  # The allowed calls name no id and no token.
        restores = every(has("manage", name), covers("write", name, b"", b""))
        yield Case("BackupService/SealCollection", restores, dict(name=name),
                   ("FAILED_PRECONDITION",))
        yield Case("BackupService/OpenCollections", restores, dict(names=[name + "@0"]),
                   ("FAILED_PRECONDITION",))
        yield Case("BackupService/AcceptLoss", restores, dict(name=name),
                   ("FAILED_PRECONDITION", "NOT_FOUND"))
        yield Case("BackupService/SwapCollections", restores, dict(names=[name + "@0"]),
                   ("INVALID_ARGUMENT",))
        yield Case("BackupService/CreateClosedCollection", restores, dict(name=name),
                   ("INVALID_ARGUMENT",))
        yield Case("BackupService/AppendBatches", covers("write", name, b"s", b"s\0"),
                   dict(collection=name + "@0", stream=b"s"), ("NOT_FOUND",))
    yield report(reads_any, [])
    yield Case("BackupService/ListBackups", either(has("inspect"), uses_any), dict(after="a"))
    yield Case("BackupService/ForgetBackup", either(reads_any, has("operate")), dict(name="absent"))


def _collection_cases():
    options = dict(split=dict(size_bytes=1 << 30))
    yield Case("CollectionService/ListCollections", _anybody, dict(after_id=1))
    for name in ("orders", "orders2", "order", "scratch"):
        yield Case("CollectionService/GetCollection", has("read write manage", name),
                   dict(name=name), _codes_in(name))
        yield Case("CollectionService/UpdateCollection", has("manage", name),
                   dict(name=name, options=options), _codes_in(name))
    for name in ("scratch-new", "scratc"):
        yield Case("CollectionService/CreateCollection", has("manage", name),
                   dict(name=name, type="COLLECTION_TYPE_KV", options=options))
    for name in ("scratch", "orders2"):
        yield Case("CollectionService/DropCollection", has("manage", name), dict(name=name),
                   ("OK", "NOT_FOUND"))


def _cluster_cases():
    yield Case("CollectionService/ListHolds", has("inspect"), dict(name="orders"))
    yield Case("CollectionService/EndHolds", has("operate"), dict(name="absent"), ("NOT_FOUND",))
    yield Case("DirectoryService/ListRanges", has("inspect"), dict(from_key=b"\0", limit=1))
    yield Case("DirectoryService/ListRanges", has("inspect"), dict(collection="orders"))
    yield Case("DirectoryService/ListRanges", has("inspect"), dict(from_range_id=1))
    for name, fields in dict(GetStatus={}, ListStores={}, DescribeRange=dict(range_id=1),
                             ListAudit={}, GetPlan={}, ListLoads=dict(limit=1), ListProblems={},
                             GetOverview=dict(slow_calls_max=1),
                             CheckStop=dict(store_ids=[1]), ListSettings={},
                             GetHeatMap=dict(span_seconds=60, columns=2, rows=2, collection_id=2,
                                             measure="HEAT_MEASURE_READS")).items():
        yield Case("ClusterService/" + name, has("inspect"), fields)
    for name, fields in dict(Init={}, FinishUpgrade={}, HoldUpgrade=dict(release=True),
                             ChangeSetting=dict(name="moves-max", value="8"),
                             SetPlacement=dict(paused=True)).items():
        yield Case("ClusterService/" + name, has("operate"), fields)
    for name, fields in dict(
            SplitRange=dict(collection="orders", split_key=b"k3"),
            MergeRanges=dict(range_id=ABSENT_ID, right_range_id=ABSENT_ID + 1),
            VerifyRange=dict(range_id=ABSENT_ID, run_id=1, trusted_store_id=ABSENT_ID),
            TransferLease=dict(range_id=1, target_store_id=ABSENT_ID),
            ChangeReplicas=dict(range_id=1, add_store_id=ABSENT_ID, remove_store_id=1),
            DrainStore=dict(store_id=3, state="STORE_STATE_DRAINING"),
            DecommissionStore=dict(store_id=ABSENT_ID),
            WithdrawPromises=dict(store_id=ABSENT_ID, proved_dead_store_id=ABSENT_ID,
                                  asked_by="root")).items():
        yield Case("ClusterService/" + name, has("operate"), fields, OK_OR_VOID)


def _auth_cases(token_of_other):
    def is_user(principal):
        return bool(principal.user)

    def own_name(principal):
        return principal.user

    admin, gone, invalid = has("admin"), ("OK", "NOT_FOUND"), ("INVALID_ARGUMENT",)
    refused = dict(key_id="ab" * 32, note="lost")
    saved = dict(secret_hash=bytes(32), parent_id="cd" * 32, token=dict(
        id="cd" * 8, user="other", created_at_seconds=1, expires_at_seconds=1 << 40))
    grants = [dict(action="ACTION_READ", collection="orders", start=START, end=END),
              dict(action="ACTION_WRITE", collection="orders", prefix=START)]
    for name, *rest in (
            ("WhoAmI", _anybody, {}),
            ("ListRoles", admin, dict(after="a")),
            ("ListRoles", admin, dict(name=own_name)),
            ("ListUsers", admin, dict(after="a")),
            ("ListUsers", admin, dict(name=own_name)),
            ("PutRole", admin, dict(role=dict(name="made", grants=grants))),
            ("PutUser", admin, dict(user=dict(name="made", roles=["made"]))),
            ("CreateToken", is_user, dict(lifetime_seconds=600), ("OK",), invalid),
            ("CreateToken", is_user, dict(user=own_name), ("OK",), invalid),
            ("CreateToken", admin, dict(user="other")),
            ("CreateToken", admin, dict(user="root"), invalid),
            ("CreateToken", admin, dict(saved=saved), ("OK", "ALREADY_EXISTS")),
            ("ListTokens", admin, dict(for_backup=True)),
            ("ListTokens", is_user, dict(after="0" * 16)),
            ("ListTokens", is_user, dict(user=own_name)),
            ("ListTokens", admin, dict(user="other")),
            ("DeleteToken", is_user, dict(id=lambda principal: principal.spare_token_id()),
             ("OK",), ("NOT_FOUND",)),
            # A user does not learn that somebody else has a token with this id.
            ("DeleteToken", admin, dict(id=token_of_other), gone, (), "NOT_FOUND"),
            ("DeleteUser", admin, dict(name="other"), gone),
            ("DeleteRole", admin, dict(name="other"), gone),
            ("RefuseCertificate", admin, dict(certificate=refused)),
            ("RefuseCertificate", admin, dict(certificate=refused, undo=True), gone),
            ("ListRefusedCertificates", admin, dict(after="0" * 64))):
        yield Case("AuthService/" + name, *rest)


def _standard_cases():
    for collection in ("orders", "orders2", ""):
        for rpc, action in (
                ("opentelemetry.proto.collector.metrics.v1.MetricsService/Export", "write"),
                ("prometheus.RemoteStorage/Write", "write"),
                ("prometheus.RemoteStorage/Read", "read")):
            # A sender is told to try again, because the collection `metrics` is missing.
            codes = ("UNAVAILABLE",) if action == "write" and not collection else OK_OR_VOID
            yield Case(rpc, covers(action, collection or "metrics", b"", b""), {}, codes,
                       headers=(("rasputin-collection", collection),))
    for name in ("Check", "List", "Watch"):
        yield Case("grpc.health.v1.Health/" + name, _anybody, {})
    for version in ("v1", "v1alpha"):
        yield Case(f"grpc.reflection.{version}.ServerReflection/ServerReflectionInfo", _anybody,
                   dict(list_services="*"))


def _peer_cases(address):
    """These requests name another cluster, so a node's call is heard but changes nothing."""
    def is_node(principal):
        return principal.name == "node"

    hello = dict(cluster_id=1, store_id=3, to_store_id=1, format=1, peer_address=address)
    for name in ("Probe", "ListAudit"):
        yield Case("PeerService/" + name, is_node, {})
    for topic in (dict(health=True), dict(activity=True), dict(heat=dict(rows=1))):
        yield Case("InspectionService/Inspect", is_node, dict(cluster_id=1, now_ms=1, **topic))
    for name, fields in dict(
            Replicate=dict(hello=hello), Leases=dict(hello=hello), Bootstrap={}, Initialize={},
            Join=dict(cluster_id=1, store=dict(peer_address=address)),
            WithdrawPromises=dict(cluster_id=1, to_store_id=1, dead_store_id=ABSENT_ID,
                                  asked_by="root")).items():
        yield Case("PeerService/" + name, is_node, fields, OK_OR_VOID)


def all_cases(token_of_other, peer_address):
    """Returns the cases in an order in which none removes what a later one needs."""
    return [*_history_cases(), *_data_cases(), *_commit_cases(), *_client_lease_cases(),
            *_item_cases(), *_keyspace_cases(), *_standard_cases(), *_peer_cases(peer_address),
            *_backup_cases(), *_auth_cases(token_of_other), *_collection_cases(),
            *_cluster_cases()]
