"""Says which tests of each suite are left out, and why only etcd passes some others."""

# The keys are patterns for the names of whole tests. These tests run on neither side.
COMMON_LEFT_OUT = {
    "Test*MemberAdd": "It manages members.",
    "Test*MemberRemove": "It manages members.",
    "TestAuthority": "It reads the debugging output of Go's HTTP/2 in etcd's own log.",
}

CURL_LEFT_OUT = {
    "TestCurlV3ClusterOperations": "It manages members.",
    "TestCurlV3MaintenanceDowngrade": "It manages the version of members.",
}

# These tests of the package e2e concern authentication, roles, snapshots and the leader.
CTL_TESTS = "^Test(CtlV3(Get)?(Auth|Role|Snapshot|MoveLeader)|Auth|Issue6361|RestoreCompaction)"
CTL_LEFT_OUT = {
    "TestCtlV3AuthMemberUpdate": "It manages members.",
    "TestAuthCluster": "It manages members.",
    "TestIssue6361": "It manages members.",
    "TestRestoreCompactionRevBump": "It reads and replaces the files of a member.",
    "TestAuthority": "It reads the debugging output of Go's HTTP/2 in etcd's own log.",
}

# The keys are patterns for the names of cases. These run on both sides.
COMMON_REASONS = {
    "TestAlarm": "The alarm can end by itself before the test disarms it.",
    "TestAuthAlarm": "It disarms the alarm while the keyspace is still over its quota.",
    "TestAuthJWTOnly": "It shows a JWT from another issuer.",
    "TestVerifyHashKVAfterCompactAndDefrag/*":
        "At the compacted revision, etcd repeats the hash that it took before the compaction.",
    "TestKVGetNoQuorum/Linearizable":
        "A leader still answers reads during its lease, when no other can have been elected.",
}

CURL_REASONS = {
    "TestCurlV3CipherSuitesValid": "It expects the version 3.7.4, and Rasputin says 3.7.0.",
    "TestCurlV3MaintenanceStatus": "It expects the version 3.7.4, and Rasputin says 3.7.0.",
}

CTL_REASONS = {
    "TestCtlV3SnapshotVersion":
        "The file names no version of its storage, so that etcd 3.4 to 3.7 can all open it.",
}
