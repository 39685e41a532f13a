"""The bulk writer. The caller's thread or task reads the input, and another one commits one batch at a time.

Invariants:
- A record leaves the buffer only when it is known to be in the log.
- Records that may be in the log without a confirmation are reported, whether they are sent again or the call fails.
"""

from __future__ import annotations

import math
import re
from collections.abc import AsyncIterable, Callable, Iterable, Sequence
from datetime import UTC, datetime
from typing import Any, NamedTuple

from .._base._arguments import body_of, path_of
from .._base._callbacks import complete_call
from .._base._errors import Error, OutcomeUnknown, own_problem
from .._base._interrupts import StopSignal, check_stop, is_from_signal_handler
from .._base._results import Fence, Record
from .._base._runtime import anyio_shield, now
from .._data._transaction import Append, Put, WithTime
from .._data._writer import ID_ENDED
from .._locks._lock import BaseLock
from ._abandoned_positions import make_room, sweep_positions
from ._bulk_buffer import RECORD_BYTES_MAX, RecordBuffer, TimedBytes
from ._bulk_lock import BulkLock
from ._bulk_requests import BulkRequests
from ._import_position import POSITION_STEPS, RECORD_BYTES_MAX_WITH_POSITION, UNIX_EPOCH, ImportPosition
from ._recipe_steps import RecipeSteps, lacks_room

# A transaction may be this long if its appends are consecutive.
_BATCH_RECORDS_MAX = 1024
# How long an interrupted call waits for the batch in flight, so that it rarely leaves records in doubt.
_INTERRUPT_WAIT_S = 1.0
# An input that never waits would otherwise block the event loop, and with it its own records.
_READING_MAX_S = 0.01


class NewRecord(NamedTuple):
    """A record for `append_all`, with the `time` of `append`. A `Record` works too, so a copy keeps its times."""

    data: str | bytes
    time: datetime | None


_Input = str | bytes | NewRecord | Record


class AppendedBatch(NamedTuple):
    """`size` records from position `start` of the input are in the log, from `offset` on; None if they were skipped."""

    start: int
    size: int
    offset: int | None


class RecordsInDoubt(NamedTuple):
    """`size` records from position `start` of the input were sent, but never confirmed.

    If `is_resent`, the servers had forgotten their outcome, and the log may have them twice. Otherwise the call is
    about to raise, and the log has all of them or none.
    """

    start: int
    size: int
    is_resent: bool


class AppendAllResult(NamedTuple):
    """How many records a call has appended and skipped, and how many of the appended ones may be in the log twice."""

    appended: int
    skipped: int
    resent: int


class BulkAppends(RecipeSteps):
    async def append_all(
        self,
        log: str,
        records: Iterable[_Input] | AsyncIterable[_Input],
        lock: BaseLock | Fence | str | None = None,
        *,
        lock_per_batch: bool = False,
        idempotency_key: str | None = None,
        stop: StopSignal | None = None,
        on_batch: Callable[[AppendedBatch], object] | None = None,
        on_doubt: Callable[[RecordsInDoubt], object] | None = None,
    ) -> AppendAllResult:
        """Appends the records of any iterable, in order and each once: the bulk writer.

        It sends a record as soon as it can, together with any others that are available, and reads at most 2,048
        records or 512 KiB ahead. It waits out outages and overload. If it raises, the batches that `on_batch` has
        reported stay in the log. An error of the cluster is raised once the iterable yields or ends. AsyncClient
        also takes an asynchronous iterable. To give a record its time, yield a `NewRecord`.

        lock: a held lock, or the name of one that the call acquires and holds until its end. If the call loses that,
        it acquires it again, and raises LockLost only if another client has appended in between.
        lock_per_batch: hold the named lock only for each batch, so that writers can take turns.
        idempotency_key: a call with the same key and log skips the records that are already appended, for ten minutes
        after this one has succeeded, or for 30 days after it has failed. It raises an Error unless its input begins
        with those. After ten minutes, input with another first record starts afresh.
        stop: a threading.Event or asyncio.Event. Once it is set, the call raises Stopped.
        on_batch: called for each batch that is in the log, in order; by Client on another thread.
        on_doubt: called for records whose outcome stays unknown, also after Ctrl-C or a cancellation.
        """
        path_of("logs", log)
        kinds = (Iterable, AsyncIterable) if self._is_asyncio else (Iterable,)
        if isinstance(records, (str, bytes, bytearray, memoryview)) or not isinstance(records, kinds):
            raise TypeError(f"records must be an iterable of records, not {type(records).__name__}")
        if lock_per_batch and not isinstance(lock, str):
            raise ValueError("lock_per_batch needs the name of a lock as lock")
        if idempotency_key is not None and not re.fullmatch("[ -~]{1,255}", idempotency_key):
            raise Error(
                own_problem("bad-idempotency-key", "An idempotency key is 1 to 255 printable ASCII characters", 400)
            )
        requests = BulkRequests(self, log, stop)
        own_or_held = BulkLock(requests, lock, lock_per_batch) if isinstance(lock, str) else lock
        return await _BulkWriter(requests, own_or_held, on_batch, on_doubt).run(records, idempotency_key)


class _BulkWriter:
    def __init__(
        self,
        requests: BulkRequests,
        lock: BulkLock | BaseLock | Fence | None,
        on_batch: Callable[[AppendedBatch], object] | None,
        on_doubt: Callable[[RecordsInDoubt], object] | None,
    ) -> None:
        self._requests = requests
        self._lock = lock
        self._on_batch = on_batch
        self._on_doubt = on_doubt
        self._runtime = requests.steps._gateways.runtime
        self._buffer = RecordBuffer(self._runtime)
        self._ended = self._runtime.flag()
        self._position: ImportPosition | None = None
        self._result = AppendAllResult(0, 0, 0)
        self._error: BaseException | None = None
        self._input_error: Exception | None = None
        self._read_count = 0
        self._pause_at = 0.0
        #: Skipped records whose checksum cannot be compared yet.
        self._unverified_count = 0
        #: The records of the transaction that is being committed.
        self._sent_count = 0
        #: Lowered after the refusal of a time, until that record is alone. The records before it are then in the log.
        self._count_max = _BATCH_RECORDS_MAX
        #: The records at the head of the buffer whose outcome the servers have forgotten.
        self._forgotten_count = 0
        #: True once the call has raised. A late response must then not reach the caller.
        self._has_failed = False

    async def run(
        self, records: Iterable[_Input] | AsyncIterable[_Input], idempotency_key: str | None
    ) -> AppendAllResult:
        self._runtime.spawn(self._write_all(idempotency_key), f"bramble append {self._requests.log}")
        try:
            await self._read(records)
            while not self._requests.halt.is_set():
                await self._ended.wait(math.inf)
        except BaseException:
            self._requests.halt.set()
            self._buffer.close()
            with anyio_shield():
                await self._ended.wait(_INTERRUPT_WAIT_S)
                await self._fail()
            raise
        error = self._error or self._input_error
        if error is None:
            return self._result
        if await self._fail() and isinstance(error, Error) and error.reason != "wait-cancelled":
            detail = f"{error} (an earlier attempt may have taken effect)"
            raise OutcomeUnknown(dict(error.problem, detail=detail, mayHaveHappened=True)) from error
        raise error

    async def _fail(self) -> bool:
        """Reports the records in doubt, and returns whether there are any."""
        self._has_failed = True
        if count := self._doubt_count:
            await self._notify(self._on_doubt, RecordsInDoubt(self._index, count, False))
        return count > 0

    @property
    def _index(self) -> int:
        return self._result.appended + self._result.skipped

    @property
    def _doubt_count(self) -> int:
        return max(self._forgotten_count, self._sent_count if self._requests.is_in_doubt else 0)

    async def _notify(self, callback: Callable[[Any], object] | None, event: object) -> None:
        if callback is not None:
            await complete_call(self._requests.steps._is_asyncio, callback, callback(event))

    # The caller's side. It iterates, because an iterable such as a database cursor may be bound to its thread.

    async def _read(self, records: Iterable[_Input] | AsyncIterable[_Input]) -> None:
        try:
            if isinstance(records, AsyncIterable) and self._requests.steps._is_asyncio:
                async for data in records:
                    if not self._add(data) and not await self._pause():
                        break
            elif isinstance(records, Iterable):
                for data in records:
                    if not self._add(data) and not await self._pause():
                        break
        except Exception as error:
            if is_from_signal_handler(error):
                raise
            self._input_error = error  # The records before it are still appended.
        self._buffer.end()

    def _add(self, item: _Input) -> bool:
        """Returns whether reading may continue without a pause."""
        self._read_count += 1
        data, time = (item.data, item.time) if isinstance(item, (NewRecord, Record)) else (item, None)
        record = body_of(data, f"record {self._read_count}")
        if not 1 <= len(record) <= RECORD_BYTES_MAX:
            detail = f"record {self._read_count}: a record has 1 to {RECORD_BYTES_MAX} bytes, not {len(record)}"
            raise Error(own_problem("bad-size", f"{self._requests.action}: {detail}", 400))
        self._buffer.add(record if time is None else self._timed(record, time))
        return not self._buffer.is_full and not self._buffer.is_closed and now() < self._pause_at

    def _timed(self, record: bytes, time: datetime) -> TimedBytes:
        if not isinstance(time, datetime):
            raise TypeError(f"the time of record {self._read_count} must be a datetime, not {type(time).__name__}")
        timed = TimedBytes(record)
        timed.time = time.astimezone(UTC)
        if timed.time < UNIX_EPOCH:
            detail = f"{self._requests.action}: record {self._read_count}: the time {time} is before 1970"
            raise Error(own_problem("bad-time", detail, 400))
        return timed

    async def _pause(self) -> bool:
        await self._buffer.wait_for_room()
        await self._runtime.sleep(0)
        self._pause_at = now() + _READING_MAX_S
        return not self._buffer.is_closed

    # The writer's side.

    async def _write_all(self, idempotency_key: str | None) -> None:
        requests, position = self._requests, None
        try:
            try:
                if idempotency_key is not None:
                    identity = (await requests.log_end()).identity
                    position = self._position = ImportPosition(requests, identity, idempotency_key)
                    await position.load()
                    if position.revision == 0:
                        await sweep_positions(requests.steps, requests.log)
                    self._runtime.spawn(position.renew(self._ended), f"bramble position {requests.log}")
                while (position is not None and position.skip_count < 0) or await self._buffer.has_more():
                    await self._step()
                check_stop(requests)
                if position is not None and self._input_error is None:
                    position.check_end_of_input()
                    await position.finish()
            finally:
                self._buffer.close()
                if isinstance(self._lock, BulkLock):
                    await self._lock.release()
        except BaseException as error:
            self._error = error
        requests.halt.set()
        self._ended.set()

    async def _step(self) -> None:
        position = self._position
        if position is not None:
            position.start_afresh_if_other(self._buffer.peek(1))
            if position.skip_count > 0:
                return await self._skip(position)
        try:
            batch = await self._send()
        except Error as error:
            return await self._recover(error)
        if batch is None:
            return None
        count, offset = batch
        self._count_max = _BATCH_RECORDS_MAX
        self._buffer.drop(count)
        try:
            # A slow callback must not keep the lock from other writers.
            if isinstance(self._lock, BulkLock):
                await self._lock.appended(offset + count)
        finally:
            await self._report(count, offset, self._forgotten_count)

    async def _skip(self, position: ImportPosition) -> None:
        records = self._buffer.peek(position.skip_count)
        position.pass_records(records)
        self._buffer.drop(len(records))
        self._unverified_count += len(records)
        if position.skip_count == 0:
            count, self._unverified_count = self._unverified_count, 0
            await self._report(count, None, 0)

    async def _report(self, count: int, offset: int | None, resent_count: int) -> None:
        if self._has_failed:
            return
        index, (appended, skipped, resent) = self._index, self._result
        skipped_count = count if offset is None else 0
        self._forgotten_count = 0
        self._requests.confirm()
        self._result = AppendAllResult(appended + count - skipped_count, skipped + skipped_count, resent + resent_count)
        if resent_count > 0:
            await self._notify(self._on_doubt, RecordsInDoubt(index, resent_count, True))
        await self._notify(self._on_batch, AppendedBatch(index, count, offset))

    async def _send(self) -> tuple[int, int] | None:
        """Commits one transaction, and returns its count and first offset; None if it has only changed the position."""
        position, lock = self._position, self._lock
        if position is not None and position.skip_count < 0:
            await self._store(position, position.advance([]))
            return None
        if isinstance(lock, BulkLock):
            if await lock.acquire(self._forgotten_count > 0):
                self._forgotten_count = 0
            lock = lock.fence
        if position is None:
            records = self._buffer.peek(self._count_max)
            return len(records), (await self._requests.commit(self._appends(records), lock))[0]
        await position.check_log()
        records = self._buffer.peek(min(self._count_max, _BATCH_RECORDS_MAX - POSITION_STEPS))
        if position.announced is not None or len(records[0]) > RECORD_BYTES_MAX_WITH_POSITION:
            return await self._send_announced(position, records[0], lock)
        put = position.advance(records)
        revision, offset, *_ = await self._requests.commit([put, *self._appends(records)], lock)
        if position.revision != 0:  # The key was unchanged, so no earlier attempt took effect.
            self._forgotten_count = 0
        position.committed(put, revision)
        return len(records), offset

    async def _send_announced(
        self, position: ImportPosition, record: bytes, lock: BaseLock | Fence | None
    ) -> tuple[int, int] | None:
        if position.announced is not None:
            position.check_announced(record)
            try:
                [offset] = await self._requests.commit(self._appends([record]), lock, position.announced)
                position.pass_records([record])
                return 1, offset
            except Error as error:
                if error.reason not in ID_ENDED:
                    raise
            self._forgotten_count = 1  # The run that announced the record may have sent it, too.
            self._requests.start_over()
        await self._store(position, position.announce(record, await self._requests.reserve()))
        return None

    async def _store(self, position: ImportPosition, put: Put) -> None:
        self._sent_count = 0
        position.committed(put, (await self._requests.commit([put]))[0])
        self._requests.confirm()

    def _appends(self, records: Sequence[bytes]) -> list[Append | WithTime]:
        self._sent_count = len(records)
        log = self._requests.log
        return [
            WithTime(Append(log, one), one.time) if isinstance(one, TimedBytes) else Append(log, one) for one in records
        ]

    async def _recover(self, error: Error) -> None:
        """Removes the cause of a refusal, so that the next step succeeds, or else raises it."""
        if error.reason in ID_ENDED:
            self._forgotten_count = self._doubt_count
            self._requests.start_over()
        elif error.reason == "bad-time" and self._sent_count > 1:
            self._count_max = self._sent_count // 2
        elif self._position is not None and error.reason == "revision-differs":
            await self._position.load()
        elif isinstance(self._lock, BulkLock) and error.reason == "token-not-current":
            await self._lock.release()
        elif not (lacks_room(error) and await make_room(self._requests.steps, self._requests.log)):
            raise error
