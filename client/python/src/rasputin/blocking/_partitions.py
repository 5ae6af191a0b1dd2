# Generated from aio/_partitions.py by client/python/generate.sh. Do not edit.
"""Finds out how many partitions the streams of a collection have."""

import time

from rasputin import _protocol as protocol
from rasputin._arguments import Duration
from rasputin.blocking._caller import Caller
from rasputin.errors import InvalidArgumentError

# Another client may create the collection again with another number of partitions.
_TRUST_SECONDS = 10.0


def partition_count(caller: Caller, collection: str, timeout: Duration | None) -> int:
    """Returns the number, and asks for it if the client has not done that lately."""
    count, learnt = caller.partition_counts.get(collection, (0, 0.0))
    if not count or time.monotonic() - learnt > _TRUST_SECONDS:
        request = protocol.COLLECTION_GET.request(name=collection)
        response = caller.call(protocol.COLLECTION_GET, request, timeout)
        count = response.collection.options.partitions
        if not count:
            raise InvalidArgumentError(f"collection {collection} is not of the type log")
        caller.partition_counts[collection] = count, time.monotonic()
    return count


def check_sole_partition(caller: Caller, collection: str, timeout: Duration | None) -> None:
    """Precedes a call that concerns one partition but names none."""
    if (count := partition_count(caller, collection, timeout)) > 1:
        raise InvalidArgumentError(
            f"the streams of the collection {collection} have {count} partitions; pass `partition`"
        )
