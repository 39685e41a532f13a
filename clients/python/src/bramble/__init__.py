"""A client for bramble's HTTP gateways: distributed locks, append-only logs and keys.

    import bramble

    client = bramble.Client(["http://10.0.0.11:7780", "http://10.0.0.12:7780"], token="...")
    with client.lock("files") as lock:
        client.append("file_7", "hello", lock=lock)
    for record in client.follow("file_7"):
        print(record.offset, record.text)

AsyncClient has the same methods for asyncio. Both need only the standard library of Python 3.9 or later.
"""

from ._async_client import AsyncClient
from ._async_stream import AsyncStream
from ._client import Client
from ._errors import (
    AccessDenied,
    ComparisonFailed,
    Error,
    LockLost,
    LockTimeout,
    NotFound,
    OutcomeUnknown,
    Unavailable,
)
from ._lock import AsyncLock, Lock
from ._results import Change, Entry, Fence, Holder, LockInfo, LogInfo, Record, Waiter
from ._semaphore import AsyncSemaphore, Semaphore
from ._transaction import Add, Append, CompareAndSwap, Delete, Put, Write

__version__ = "0.1.0"
__all__ = [
    "AccessDenied",
    "Add",
    "Append",
    "AsyncClient",
    "AsyncLock",
    "AsyncSemaphore",
    "AsyncStream",
    "Change",
    "Client",
    "CompareAndSwap",
    "ComparisonFailed",
    "Delete",
    "Entry",
    "Error",
    "Fence",
    "Holder",
    "Lock",
    "LockInfo",
    "LockLost",
    "LockTimeout",
    "LogInfo",
    "NotFound",
    "OutcomeUnknown",
    "Put",
    "Record",
    "Semaphore",
    "Unavailable",
    "Waiter",
    "Write",
]

# Tracebacks and pickles use the public names, so they are the same for the package and for the single file.
for _name in __all__:
    if isinstance(globals()[_name], type):
        globals()[_name].__module__ = __name__
