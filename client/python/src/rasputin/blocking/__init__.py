# Generated from aio/__init__.py by client/python/generate.sh. Do not edit.
"""The blocking client. Arguments, results and errors are those of the package `rasputin`."""

from rasputin.blocking.client import Client
from rasputin.blocking.cursor import Cursor
from rasputin.blocking.lease import Lease
from rasputin.blocking.logs import Logs
from rasputin.blocking.objects import Objects
from rasputin.blocking.pipeline import Pipeline
from rasputin.blocking.scan import Scan
from rasputin.blocking.timeseries import TimeSeries
from rasputin.blocking.transaction import Transaction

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
