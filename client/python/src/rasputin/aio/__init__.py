"""The client for asyncio. Arguments, results and errors are those of the package `rasputin`."""

from rasputin.aio.cache import Cache
from rasputin.aio.client import Client
from rasputin.aio.cursor import Cursor, LiveCursor
from rasputin.aio.lease import Lease
from rasputin.aio.lock import Election, Lock
from rasputin.aio.logs import Logs
from rasputin.aio.member import Member
from rasputin.aio.objects import Objects
from rasputin.aio.pipeline import Pipeline
from rasputin.aio.producer import Producer
from rasputin.aio.recorder import Recorder
from rasputin.aio.scan import Scan
from rasputin.aio.subscription import Subscription
from rasputin.aio.timeseries import TimeSeries
from rasputin.aio.transaction import Transaction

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
