"""Named log consumers. Each has a lock, which admits one instance at a time, and a key with its position."""

from __future__ import annotations

import functools
import math
import operator
from collections.abc import Awaitable, Callable
from datetime import datetime
from typing import Literal, NamedTuple

from .._base._errors import Error, NotFound, OutcomeUnknown, Stopped, TimeLimitExceeded, Unavailable, own_problem
from .._base._interrupts import is_from_signal_handler, unless_stopped
from .._base._runtime import now
from .._data._transaction import Put
from .._http._gateways import logger
from ._consumer_history import BRIEF_BYTES
from ._consumer_position import locate, parse_position, position_at, with_history
from ._consumer_run import ConsumerOptions, ConsumerRun
from ._recipe_layout import CONSUMERS, lock_name
from ._recipe_steps import RETRY_PAUSE_S, RecipeSteps, RoomWarning, first_within, release_quietly
from ._work import check_time_limit

# How long a consumer that does not follow its log waits for the cluster at its start. It covers a boot.
_BATCH_START_WAIT_S = 120.0


class ConsumerInfo(NamedTuple):
    """A consumer. `offset` is its next record, and `lag` counts the records that it has not consumed.

    `state` is "ok", or names a gap: "trimmed", "log-replaced" or "log-deleted".
    """

    log: str
    name: str
    offset: int
    lag: int
    state: str


def _consumer_names(log: str, name: str) -> tuple[str, str]:
    """The lock and the key."""
    return lock_name(name, prefix=f"{lock_name(log)}.consumer."), f"{CONSUMERS}{log}@{name}"


class Consumers(RecipeSteps):
    async def _consume(self, options: ConsumerOptions) -> None:
        own_lock, key = _consumer_names(options.log, options.name)
        if options.batch is not None and (isinstance(options.batch, bool) or operator.index(options.batch) < 1):
            raise ValueError(f"batch must be a positive integer, not {options.batch}")
        # Only a consumer can start at a time.
        checked = options._replace(start="start") if isinstance(options.start, datetime) else options
        await self._follow_log(checked, lambda: self._consume_through_outages(options, own_lock, key))

    async def _follow_log(self, options: ConsumerOptions, run: Callable[[], Awaitable[None]]) -> None:
        """Checks the options of a consumer or a queue's worker, waits for the cluster, and runs it until it stops."""
        self._check_function(options.handler, "handler")
        if options.on_gap is not None:
            self._check_function(options.on_gap, "on_gap")
        if options.start not in ("start", "end"):
            raise ValueError(f'start must be "start" or "end", not {options.start!r}')
        check_time_limit(options.time_limit)
        wait = (math.inf if options.follow else _BATCH_START_WAIT_S) if options.wait is None else options.wait
        if not wait >= 0:
            raise ValueError(f"wait must be a number of seconds from 0, not {wait}")
        try:
            # Report a wrong log name now, instead of waiting for the lock.
            read = functools.partial(position_at, self, options.log, "end")
            await self._gateways.wait_for_cluster(lambda: unless_stopped(options.stop, read), now() + wait)
            await run()
        except Stopped:
            if options.stop is None or not options.stop.is_set():
                raise  # It belongs to a call inside the handler.

    async def _consume_through_outages(self, options: ConsumerOptions, own_lock: str, key: str) -> None:
        while True:
            lock = self._lock_class(self, own_lock, ttl=options.ttl)
            try:
                if await lock._acquire(True, None, options.stop):
                    await ConsumerRun(self, options, key, lock).run()
                return
            except (Stopped, TimeLimitExceeded):
                raise
            except Exception as error:
                if is_from_signal_handler(error) or not (isinstance(error, (Unavailable, OutcomeUnknown)) or lock.lost):
                    raise
                logger.warning('Consumer "%s" of "%s" queues for its lock again: %s', options.name, options.log, error)
            finally:
                await release_quietly(lock)
            await self._gateways.runtime.sleep(RETRY_PAUSE_S)

    async def consumers(self, log: str | None = None) -> list[ConsumerInfo]:
        """The consumers of one log or of all, with their lag."""
        keys = await self.keys(CONSUMERS if log is None else f"{CONSUMERS}{lock_name(log)}@")
        # The logs are read second, so that no position is beyond the end of its log.
        logs = {info.name: info for info in await self.logs()} if keys else {}
        found = []
        for key, text in keys.items():
            log_name, _, name = key[len(CONSUMERS) :].partition("@")
            if not name or (stored := parse_position(text)) is None:
                continue
            state, lag = "log-deleted", 0
            if info := logs.get(log_name):
                try:
                    state, _position = await locate(self, log_name, stored, BRIEF_BYTES)
                    lag = max(0, info.end - (info.start if state == "log-replaced" else stored.offset))
                except NotFound:
                    pass  # The log was deleted after the listing.
            found.append(ConsumerInfo(log_name, name, stored.offset, lag, state))
        return found

    async def seek_consumer(
        self,
        log: str,
        name: str,
        to: int | Literal["start", "end"] | datetime,
        *,
        on_gap: Callable[[Error], object] | None = None,
    ) -> None:
        """Sets a consumer's next offset, creating it if necessary. Fails with `lock-is-held` while an instance runs.

        A datetime stands for the first record with at least that time, or for the log's end. The consumer then receives
        every later record, whatever its time. Records from the future are passed over if an older one follows them. If
        trimmed or untimed records may lie after that time, the call raises `trimmed-away`.

        on_gap: called with that error instead. The seek then skips those records.
        """
        if on_gap is not None:
            self._check_function(on_gap, "on_gap")
        own_lock, key = _consumer_names(log, name)
        action = f'Cannot seek consumer "{name}" of "{log}" to {to!r}'
        if isinstance(to, datetime):
            to = (await position_at(self, log, to, on_gap)).offset
        start, end = await position_at(self, log, "start"), await position_at(self, log, "end")
        offset = start.offset if to == "start" else end.offset if to == "end" else operator.index(to)
        if not start.offset <= offset <= end.offset:
            raise Error(own_problem("bad-range", f"{action}: the offset must be {start.offset} to {end.offset}", 400))
        position = await with_history(self, log, start._replace(offset=offset))
        async with self._while_idle(own_lock, action) as lock:
            forms = position.forms(lock.token)
            warn = RoomWarning(f'consumer "{name}" of "{log}" stores fewer checksums')
            await self._commit_state(
                action, Put(key, forms[0]), lock=lock, shorten=lambda size: first_within(size, forms), warn=warn
            )

    async def delete_consumer(self, log: str, name: str) -> None:
        """Deletes a consumer's position. Fails with `lock-is-held` while an instance runs."""
        own_lock, key = _consumer_names(log, name)
        async with self._while_idle(own_lock, f'Cannot delete consumer "{name}" of "{log}"') as lock:
            await self.delete(key, lock)
