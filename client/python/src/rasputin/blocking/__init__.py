# Generated from aio/__init__.py by client/python/generate.sh. Do not edit.
"""The blocking client. Arguments, results and errors are those of the package `rasputin`."""

from rasputin.blocking.cache import Cache
from rasputin.blocking.client import Client
from rasputin.blocking.cursor import Cursor, LiveCursor
from rasputin.blocking.lease import Lease
from rasputin.blocking.lock import Election, Lock
from rasputin.blocking.logs import Logs
from rasputin.blocking.member import Member
from rasputin.blocking.objects import Objects
from rasputin.blocking.pipeline import Pipeline
from rasputin.blocking.producer import Producer
from rasputin.blocking.recorder import Recorder
from rasputin.blocking.scan import Scan
from rasputin.blocking.subscription import Subscription
from rasputin.blocking.timeseries import TimeSeries
from rasputin.blocking.transaction import Transaction

__all__ = [
    "Cache",
    "Client",
    "Cursor",
    "Election",
    "Lease",
    "LiveCursor",
    "Lock",
    "Logs",
    "Member",
    "Objects",
    "Pipeline",
    "Producer",
    "Recorder",
    "Scan",
    "Subscription",
    "TimeSeries",
    "Transaction",
]
