"""Defines the rows of large data, many ranges, a slow disk, one store, failover and copies."""

from results import RATE
from target_rows import Figure, Row


def _beside_etcd(name: str, title: str, data: str, load: str, goal: str, stretch: str) -> Row:
    # etcd has no ranges, so its small data stands beside any number of them.
    return Row(name, title, Figure(f"rasputin {data}/{load}"),
               Figure(f"etcd {'large' if data == 'large' else 'small'}/{load}"),
               f">= {goal}", f">= {stretch}")


def _over(name: str, title: str, above: str, below: str, field: str, *goals: str) -> Row:
    return Row(name, title, Figure(above, field), Figure(below, field), *goals)


ROWS = (
    _beside_etcd("large-gets", "gets/s, 40 times the keys", "large", "get", "3", "5"),
    _beside_etcd("large-pipelined", "the same, pipelined", "large", "pipelined get", "2", "5"),
    _beside_etcd("large-sets", "sets/s, 40 times the keys", "large", "set", "3", "4"),
    Row("refusals", "pipelined gets/s, 60 times the keys", Figure("rasputin larger/pipelined get")),
    Row("refusals", "those that were refused or failed",
        Figure("rasputin larger/pipelined get", "errors"), None, "<= 0"),
    _beside_etcd("16-ranges", "sets/s over 16 ranges", "16 ranges", "set", "3.5", "4.5"),
    _beside_etcd("1000-ranges", "sets/s over 1,000 ranges", "1000 ranges", "set", "2", "3.5"),
    _beside_etcd("small-sets", "sets/s in one range", "small", "set", "4.4", "6"),
    _beside_etcd("small-gets", "gets/s in one range", "small", "get", "4.5", "6"),
    _over("slow-gets", "gets/s of 64 callers from a slow disk", "64 callers", "1 caller", RATE,
          ">= 15", ">= 30"),
    _over("neighbour", "a neighbour's set beside them, p50, ms", "neighbour beside gets",
          "neighbour alone", "p50_ms", "<= 2", "<= 1.3"),
    _over("neighbour", "the same, p99", "neighbour beside gets", "neighbour alone", "p99_ms"),
    Row("threads", "writes/s of one store's event loop", Figure("threads: 1")),
    Row("threads", "its us for a write", Figure("threads: 1", "us_per_write")),
    _beside_etcd("hot-key", "commits/s on a hot key over ranges", "3 ranges", "hot", "0.27", "1"),
    Row("failover", "pause after a leader's death, over the lease", Figure("failover", "leases"),
        None, "<= 1.15", "<= 1.05"),
    Row("copy", "MiB/s of a copy", Figure("sets beside copies", "mib_per_second"), None,
        ">= 96", ">= 192"),
    _over("copy", "p99 of sets beside it, ms", "sets beside copies", "sets without copies",
          "p99_ms", "<= 2"),
)
NAMES = tuple(dict.fromkeys(row.name for row in ROWS))
