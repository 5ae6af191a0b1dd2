"""Alerts and panels on the metrics and thresholds that etcd's standard ones use.

The standard alerts look back and wait for minutes. These do so for seconds.
"""

WINDOW = "10s"

_FAULTS = "Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|" \
    "DeadlineExceeded"
_SIZE = "etcd_mvcc_db_total_size_in_bytes"
_QUOTA = "etcd_server_quota_backend_bytes"


def _rate(series: str) -> str:
    return f"rate({series}[{WINDOW}])"


def _slowest(histogram: str, labels: str = "") -> str:
    return f"histogram_quantile(0.99, {_rate(histogram + '_bucket' + labels)})"


def _by_method(series: str) -> str:
    return f"sum by (instance, grpc_method) ({_rate(series)})"


# An alert fires for each series whose figure meets the condition. A figure must also exist while
# all is well, or silence would prove nothing.
ALERTS = {
    "MemberNotScraped": ("up", "== 0"),
    "MemberNotReached": (f"sum by (To) ({_rate('etcd_network_peer_sent_failures_total')})",
                         "> 0.01"),
    "MajorityLost": ("avg(up)", "<= 0.5"),
    "NoLeader": ("etcd_server_has_leader", "== 0"),
    "LeadersChange": ("max(increase(etcd_server_leader_changes_seen_total[1m]))", ">= 4"),
    "CallsFail": (_by_method(f'grpc_server_handled_total{{grpc_code=~"{_FAULTS}"}}') + " / "
                  + _by_method("grpc_server_handled_total"), "> 0.01"),
    "CallsSlow": (_slowest("grpc_server_handling_seconds", '{grpc_type="unary"}'), "> 0.15"),
    "PeersSlow": (_slowest("etcd_network_peer_round_trip_time_seconds"), "> 0.15"),
    "ProposalsFail": (_rate("etcd_server_proposals_failed_total"), "> 5"),
    "SyncsSlow": (_slowest("etcd_disk_wal_fsync_duration_seconds"), "> 0.5"),
    "CommitsSlow": (_slowest("etcd_disk_backend_commit_duration_seconds"), "> 0.25"),
    "QuotaFull": (f"{_SIZE} / {_QUOTA}", "> 0.95"),
    "GrowsFast": (f"predict_linear({_SIZE}[{WINDOW}], 10) / {_QUOTA}", "> 1"),
    "Fragmented": (f"etcd_mvcc_db_total_size_in_use_in_bytes / {_SIZE}",
                   "< 0.5 and etcd_mvcc_db_total_size_in_use_in_bytes > 100 * 2^20"),
}

# The standard dashboard also shows these. Each is above 0 at every member under load.
PANELS = [
    'sum by (instance) (' + _rate('grpc_server_started_total{grpc_type="unary"}') + ')',
    " - ".join(f'sum by (instance) (grpc_server_{stage}_total{{grpc_type="bidi_stream",'
               'grpc_service="etcdserverpb.Watch"})' for stage in ("started", "handled")),
    "process_resident_memory_bytes",
    _rate("etcd_network_client_grpc_received_bytes_total"),
    _rate("etcd_network_client_grpc_sent_bytes_total"),
    f"sum by (instance) ({_rate('etcd_network_peer_received_bytes_total')})",
    f"sum by (instance) ({_rate('etcd_network_peer_sent_bytes_total')})",
    _rate("etcd_server_proposals_committed_total"),
    _rate("etcd_server_proposals_applied_total"),
]


def as_rules() -> list[dict[str, str]]:
    """Returns the alerts as Prometheus reads them. One slow moment leaves the window in time."""
    return [{"alert": name, "expr": f"({figure}) {condition}",
             "for": "15s" if name.endswith("Slow") else "4s"}
            for name, (figure, condition) in ALERTS.items()]
