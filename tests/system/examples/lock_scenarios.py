"""Uses of the lock of docs/guide/locks.md. guide_test.py appends this file to that recipe."""

import concurrent.futures
import contextlib
from typing import Any

import rasputin


def contend(client: Any, lock: Any) -> None:
    """Four threads count with plain gets and sets, which lose updates without the lock."""
    tokens = []

    def count(number: int) -> None:
        with lock(client, "locks/count", str(number), ttl=600) as (token, _):
            tokens.append(token)
            client.set("count", str(int(client.get("count").value) + 1))

    client.set("count", "0")
    with concurrent.futures.ThreadPoolExecutor(4) as threads:
        list(threads.map(count, range(20)))
    print("count", int(client.get("count").value))
    print("tokens grow:", tokens == sorted(set(tokens)))


def outlive(client: Any, lock: Any) -> None:
    """The first holder's lease ends while it pauses. It then writes, and leaves its block."""
    def write(token: int, value: str) -> None:
        guard = rasputin.Compare("locks/paused", version=token)
        print(f"{value}:", client.commit([rasputin.Set("fenced", value)], when=[guard]).success)

    with contextlib.ExitStack() as first:
        older, lease = first.enter_context(lock(client, "locks/paused", "first", ttl=600))
        client.revoke_lease(lease.id)
        with lock(client, "locks/paused", "second", ttl=600) as (newer, _):
            write(newer, "newer")
            write(older, "older")
            first.close()
            print("holder", client.get("locks/paused").value)
    print("value", client.get("fenced").value)
