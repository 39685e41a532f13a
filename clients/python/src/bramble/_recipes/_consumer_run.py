"""One instance of a consumer, for as long as it holds the consumer's lock.

Invariant: the position passes a record only in a transaction that is fenced, is conditional on the position's
revision, and contains the handler's writes. So these writes are applied exactly once for each record.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable, Sequence
from datetime import datetime
from typing import Any, NamedTuple, cast

from .._base._errors import Error, own_problem, refusal
from .._base._interrupts import StopSignal, check_stop, unless_stopped
from .._base._results import Record
from .._base._runtime import run_blocking
from .._data._followers import LogFollower
from .._data._transaction import Put, Write
from .._http._gateways import logger
from .._locks._lock import AsyncLock, Lock
from ._consumer_history import THOROUGH_BYTES, memory_of
from ._consumer_position import Position, locate, parse_position, position_at, with_history
from ._recipe_layout import foreign_value_error
from ._recipe_steps import RETRY_PAUSE_S, RecipeSteps, RoomWarning, first_within
from ._work import run_work

# A batch ends with the record that brings it to this size.
_BATCH_BYTES = 4 * 1_048_576


class ConsumerOptions(NamedTuple):
    log: str
    name: str
    handler: Callable[[Any, Any], object]
    start: str | datetime
    follow: bool
    ttl: float
    stop: StopSignal | None
    on_gap: Callable[[Error], object] | None
    time_limit: float | None
    wait: float | None
    #: None if the handler receives one record instead of a list.
    batch: int | None = None


class BaseConsumerContext:
    """What ConsumerContext and AsyncConsumerContext share."""

    def __init__(self, run: ConsumerRun, after: Position, subject: str) -> None:
        self._run = run
        self._subject = subject
        self._after = after
        self._is_open = True
        self._is_committed = False
        self._failure: BaseException | None = None

    async def _commit(self, writes: Iterable[Write]) -> None:
        if not self._is_open:
            raise RuntimeError(f"{self._subject} is already committed, or its handler has ended")
        self._is_open = False
        try:
            await self._run.store(self._after, list(writes))
        except BaseException as error:
            self._is_open, self._failure = True, error
            raise
        self._is_committed = True

    async def _complete(self) -> None:
        """After the handler has returned. Without its writes, the position must not pass the record."""
        if not self._is_committed:
            if self._failure is not None:
                raise self._failure
            await self._commit(())


class ConsumerContext(BaseConsumerContext):
    """What a consumer's handler receives with each record or batch."""

    @property
    def lock(self) -> Lock:
        """The consumer's lock. Once it is lost, another instance may receive the same record."""
        return cast(Lock, self._run.lock)

    def commit(self, writes: Iterable[Write] = ()) -> None:
        """Commits the position after this record or batch in one transaction with up to 126 `writes`, exactly once.

        If a write is refused, nothing is committed, and the handler may call `commit` again. If it returns instead,
        `consume` raises that refusal. Errors count the position as operation 1.
        """
        run_blocking(self._commit(writes))


class AsyncConsumerContext(BaseConsumerContext):
    """What a consumer's handler receives with each record or batch."""

    @property
    def lock(self) -> AsyncLock:
        """Like `ConsumerContext.lock`."""
        return cast(AsyncLock, self._run.lock)

    async def commit(self, writes: Iterable[Write] = ()) -> None:
        """Like `ConsumerContext.commit`."""
        await self._commit(writes)


class ConsumerRun:
    def __init__(self, steps: RecipeSteps, options: ConsumerOptions, key: str, lock: Lock | AsyncLock) -> None:
        self._steps = steps
        self._options = options
        self._key = key
        self._action = f'Cannot consume "{options.log}" as "{options.name}"'
        self._warn = RoomWarning(f'consumer "{options.name}" of "{options.log}" stores fewer checksums')
        self._revision = 0
        #: The records below this offset are known to exist.
        self._end = 0
        self.lock = lock

    async def run(self) -> None:
        while not await self._consume_from(await self._resume()):
            await self._steps._gateways.runtime.sleep(RETRY_PAUSE_S)

    async def store(self, position: Position, writes: Sequence[Write] = ()) -> Position:
        put = Put(self._key, position.stored_by(self.lock.token), self._revision)
        self._revision = await self._steps._commit_state(
            self._action,
            put,
            writes,
            self.lock,
            shorten=lambda size: first_within(size, position.forms(self.lock.token)),
            warn=self._warn,
        )
        return position

    def _check(self) -> None:
        check_stop(self._options.stop)
        self.lock.check()

    async def _resume(self) -> Position:
        """Reads the stored position, and replaces it if it is absent or not valid in the current log."""
        steps, options = self._steps, self._options
        text, self._revision = await steps.entry(self._key)
        if text is None:
            first = await position_at(steps, options.log, options.start, options.on_gap)
            return await self.store(await with_history(steps, options.log, first))
        if (stored := parse_position(text)) is None:
            raise foreign_value_error(self._key, self._action)
        state, position = await locate(steps, options.log, stored, THOROUGH_BYTES)
        if state != "ok":
            await self._report_gap(self._gap_error(state, stored, position))
        complete = await with_history(steps, options.log, position)
        return complete if position is stored else await self.store(complete)

    async def _report_gap(self, error: Error) -> None:
        if self._options.on_gap is None:
            raise error
        await self._steps._call(self._options.on_gap, error)

    def _gap_error(self, state: str, stored: Position, oldest: Position) -> Error:
        offset, start = stored.offset, oldest.offset
        reason, status, cause = "trimmed-away", 410, f"records {offset} to {start - 1} were trimmed unread"
        if state == "log-replaced":
            is_local = stored.identity.partition(".")[0] == oldest.identity.partition(".")[0]
            origin = "is in" if is_local else "is from another cluster, whose log had other records, or from"
            reason, status, cause = "no-such-log", 404, f"its offset {offset} {origin} an earlier log of this name"
        return refusal(own_problem(reason, f"{self._action}: {cause}; seek the consumer to continue", status))

    async def _consume_from(self, position: Position) -> bool:
        """Returns True at the end of the log, and False at a gap."""
        steps, options = self._steps, self._options
        self._end = 0 if options.follow else (await position_at(steps, options.log, "end")).offset
        follower = LogFollower(steps, options.log, f"{position.offset - 1}@{position.identity}", None, None)
        follower.stream.check = self._check
        try:
            while options.follow or position.offset < self._end:
                try:
                    records = await unless_stopped(options.stop, functools.partial(self._next_batch, follower))
                except Error as error:
                    if error.reason == "records-lost":
                        await self._report_gap(error)
                        await self.store(Position(error.problem["lost"]["to"], position.identity))
                    elif error.reason not in ("trimmed-away", "no-such-log"):
                        raise
                    return False
                self._check()
                position = position.after(records)
                await self._process(records, position)
                self._check()
            return True
        finally:
            follower.stream.close()

    async def _next_batch(self, follower: LogFollower) -> list[Record]:
        """Waits for one record, and adds only those that the log has by then."""
        options = self._options
        records = [await follower.next()]
        offset, size, count = records[0].offset, memory_of(records[0]), options.batch or 1
        if options.follow and count > 1 and self._end < offset + count:
            self._end = (await position_at(self._steps, options.log, "end")).offset
        while len(records) < min(count, self._end - offset) and size < _BATCH_BYTES:
            try:
                records.append(await follower.next())
            except Error as error:
                if error.reason != "records-lost":
                    raise
                break  # The next batch begins with this error.
            size += memory_of(records[-1])
        return records

    async def _process(self, records: list[Record], after: Position) -> None:
        steps, options = self._steps, self._options
        first, last, is_batch = records[0].offset, records[-1].offset, options.batch is not None
        subject = f"the batch of records {first} to {last}" if is_batch else f"record {first}"
        context = (AsyncConsumerContext if steps._is_asyncio else ConsumerContext)(self, after, subject)
        try:
            work = functools.partial(steps._call, options.handler, records if is_batch else records[0], context)
            await run_work(work, self.lock, options.time_limit, self._action)
            await context._complete()
        except Exception:
            # The caller receives the handler's own error, which does not name the offsets.
            if is_batch:
                logger.warning("%s: %s failed", self._action, subject)
            raise
        finally:
            context._is_open = False
