"""The client for asyncio. Arguments, results and errors are those of the package `rasputin`."""

from rasputin.aio.client import Client
from rasputin.aio.cursor import Cursor
from rasputin.aio.lease import Lease
from rasputin.aio.logs import Logs
from rasputin.aio.objects import Objects
from rasputin.aio.pipeline import Pipeline
from rasputin.aio.scan import Scan
from rasputin.aio.timeseries import TimeSeries
from rasputin.aio.transaction import Transaction

__all__ = [
    "Client",
    "Cursor",
    "Lease",
    "Logs",
    "Objects",
    "Pipeline",
    "Scan",
    "TimeSeries",
    "Transaction",
]
