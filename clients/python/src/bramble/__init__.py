"""A client for bramble's HTTP gateways: distributed locks, append-only logs and keys.

    import bramble

    client = bramble.Client(["http://10.0.0.11:7780", "http://10.0.0.12:7780"], token="...")
    with client.lock("files") as lock:
        client.append("file_7", "hello", lock=lock)
    for record in client.follow("file_7"):
        print(record.offset, record.text)

AsyncClient has the same methods for asyncio. Both need only the standard library of Python 3.11 or later.

The module is also a pytest plugin with the fixture `bramble_server`. It has no tests, so: PYTEST_DONT_REWRITE.
"""

from ._async_client import AsyncClient
from ._base._async_stream import AsyncStream
from ._base._errors import (
    AccessDenied,
    ClockError,
    ComparisonFailed,
    Error,
    LockLost,
    LockTimeout,
    NotFound,
    OutcomeUnknown,
    Stopped,
    TimeLimitExceeded,
    Unavailable,
)
from ._base._results import Change, Entry, Fence, Holder, LockInfo, LogInfo, Record, Waiter
from ._client import Client
from ._data._transaction import (
    Add,
    Append,
    CompareAndSwap,
    Delete,
    KeepLifetime,
    Put,
    Touch,
    WithOptions,
    WithTime,
    Write,
)
from ._locks._lock import AsyncLock, Lock
from ._locks._semaphore import AsyncSemaphore, Semaphore
from ._recipes._bulk_writer import AppendAllResult, AppendedBatch, NewRecord, RecordsInDoubt
from ._recipes._consumer_run import AsyncConsumerContext, ConsumerContext
from ._recipes._consumers import ConsumerInfo
from ._recipes._elections import AsyncLeadership, ElectionState, Leader, Leadership
from ._recipes._job_record import JobInfo, JobRun
from ._recipes._jobs import JobContext, JobResult
from ._recipes._queue_info import BatchProgress, ParkedJob, QueueInfo, RunningJob, WorkerInfo
from ._recipes._queue_worker import AsyncWorkContext, WorkContext
from ._recipes._services import AsyncRegistration, Instance, Registration, ServiceState
from ._testing import TestServer, pytest_addoption  # noqa: F401

__version__ = "0.17.0"
__all__ = [
    "AccessDenied",
    "Add",
    "Append",
    "AppendAllResult",
    "AppendedBatch",
    "AsyncClient",
    "AsyncConsumerContext",
    "AsyncLeadership",
    "AsyncLock",
    "AsyncRegistration",
    "AsyncSemaphore",
    "AsyncStream",
    "AsyncWorkContext",
    "BatchProgress",
    "Change",
    "Client",
    "ClockError",
    "CompareAndSwap",
    "ComparisonFailed",
    "ConsumerContext",
    "ConsumerInfo",
    "Delete",
    "ElectionState",
    "Entry",
    "Error",
    "Fence",
    "Holder",
    "Instance",
    "JobContext",
    "JobInfo",
    "JobResult",
    "JobRun",
    "KeepLifetime",
    "Leader",
    "Leadership",
    "Lock",
    "LockInfo",
    "LockLost",
    "LockTimeout",
    "LogInfo",
    "NewRecord",
    "NotFound",
    "OutcomeUnknown",
    "ParkedJob",
    "Put",
    "QueueInfo",
    "Record",
    "RecordsInDoubt",
    "Registration",
    "RunningJob",
    "Semaphore",
    "ServiceState",
    "Stopped",
    "TestServer",
    "TimeLimitExceeded",
    "Touch",
    "Unavailable",
    "Waiter",
    "WithOptions",
    "WithTime",
    "WorkContext",
    "WorkerInfo",
    "Write",
]

# Tracebacks and pickles use the public names, so they are the same for the package and for the single file.
for _name in __all__:
    if isinstance(globals()[_name], type):
        globals()[_name].__module__ = __name__
