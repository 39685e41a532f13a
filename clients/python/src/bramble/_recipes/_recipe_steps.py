"""The steps that the recipes share: scoped locks, writes that survive an outage, and calls of the user's functions."""

from __future__ import annotations

import contextlib
import inspect
from collections.abc import AsyncIterator, Callable, Sequence

from .._base._callbacks import complete_call, is_generator_function
from .._base._errors import ComparisonFailed, Error, NotFound, OutcomeUnknown, Unavailable, own_problem
from .._base._runtime import AsyncioRuntime, now
from .._data._operations import Operations
from .._data._transaction import Put, Write
from .._http._gateways import Gateways, logger
from .._locks._lock import AsyncLock, BaseLock, Lock

RETRY_PAUSE_S = 0.25
# How long a write is retried. The limit matters if locks still work but writes fail, as with full disks.
_WRITE_RETRY_S = 60.0
_FULL_TABLES = {
    "too-many-keys": "it needs a new key, but the cluster has the maximum number of keys",
    "values-full": "it needs to store a value, but the total size of all values is at its limit",
}
# Each refused attempt costs an entry in the Raft log.
_PUBLISH_RETRY_S = 2.0
_NO_ROOM = {
    "too-many-keys": "The table of keys is full",
    "values-full": "The table of values is full",
    "over-limit": "The API token has reached its limit of keys",
}


def lacks_room(error: Error) -> bool:
    """Whether the last attempt was refused for lack of room. An earlier one may have an unknown outcome."""
    return error.reason in _NO_ROOM


class RoomWarning:
    """Warns, at its first call, that a recipe continues without room for all of its state."""

    def __init__(self, consequence: str) -> None:
        self._consequence = consequence
        self._has_warned = False

    def __call__(self, error: Error) -> None:
        if not self._has_warned:
            logger.warning("%s, so %s", _NO_ROOM[error.reason], self._consequence)
        self._has_warned = True


def first_within(size: int, forms: Sequence[str]) -> str | None:
    return next((form for form in forms if len(form.encode()) <= size), None)


async def release_quietly(lock: BaseLock) -> None:
    """Releases a lock whose writes were all fenced or conditional, so that its loss affects no result."""
    with contextlib.suppress(RuntimeError):  # It is released already.
        await lock._release(raises_loss=False)


class RecipeSteps(Operations):
    def __init__(self, gateways: Gateways, has_watchdog: bool) -> None:
        super().__init__(gateways)
        self._has_watchdog = has_watchdog
        self._is_asyncio = isinstance(gateways.runtime, AsyncioRuntime)
        self._lock_class: type[Lock | AsyncLock] = AsyncLock if self._is_asyncio else Lock

    @contextlib.asynccontextmanager
    async def _while_idle(self, name: str, action: str) -> AsyncIterator[BaseLock]:
        lock = self._lock_class(self, name)
        if not await lock._acquire(False, None):
            raise Error(own_problem("lock-is-held", f'{action}: it is running, and holds lock "{name}"', 409))
        try:
            yield lock
        except NotFound as error:
            raise NotFound({**error.problem, "detail": f"{action}: it does not exist"}) from None
        finally:
            await release_quietly(lock)

    async def _commit(self, action: str, first: Put, rest: Sequence[Write] = (), lock: BaseLock | None = None) -> int:
        """Commits a transaction, retrying through outages, and returns the revision of `first`.

        It must be safe to repeat: either `first` has a revision and a unique value, or all writes are idempotent.
        """
        give_up_at = now() + _WRITE_RETRY_S
        doubt: OutcomeUnknown | None = None
        while True:
            try:
                return (await self.transaction([first, *rest], lock))[0]
            except Error as error:
                doubt = error if isinstance(error, OutcomeUnknown) else doubt
                if not isinstance(error, (Unavailable, OutcomeUnknown)) or now() >= give_up_at:
                    if doubt is None and error.reason in _FULL_TABLES:
                        # The transaction's own error names an operation that the user of a recipe has never seen.
                        detail = f"{action}: {_FULL_TABLES[error.reason]}; delete keys that you no longer need"
                        raise type(error)({**error.problem, "detail": detail}) from error
                    if doubt is None:
                        raise
                    break
            await self._gateways.runtime.sleep(RETRY_PAUSE_S)
        with contextlib.suppress(Error):
            value, revision = await self.entry(first.key)
            if value == first.value:
                return revision
        raise doubt

    async def _commit_state(
        self,
        action: str,
        first: Put,
        rest: Sequence[Write] = (),
        lock: BaseLock | None = None,
        *,
        optional: Sequence[Write] = (),
        shorten: Callable[[int], str | None],
        warn: RoomWarning,
    ) -> int:
        """Like `_commit`, where `first` replaces a recipe's stored state, and needs no room that it did not have.

        On a full table, it omits the `optional` writes, and then stores what `shorten` returns for the stored size.
        """
        try:
            return await self._commit(action, first, [*rest, *optional], lock)
        except Error as error:
            if not lacks_room(error):
                raise
            refusal = error
        for value in (first.value, None) if optional else (None,):
            try:
                if value is None:
                    size = len((await self.get(first.key) or "").encode())
                    if (short := shorten(size)) is None:
                        break
                    # The padding keeps the bytes that a shorter value would free, which another program would take.
                    value = short + " " * (size - len(short.encode()))
                revision = await self._commit(action, first._replace(value=value), rest, lock)
            except Error as error:
                # The condition on the revision admits only one attempt, but that may have been an earlier one.
                if not lacks_room(error):
                    raise (refusal if refusal.may_have_happened else error) from None
                refusal = refusal if refusal.may_have_happened else error
            else:
                warn(refusal)
                return revision
        raise refusal

    async def _publish_later(self, put: Put, lock: BaseLock, is_wanted: Callable[[], bool] = lambda: True) -> bool:
        """Creates an ephemeral key once there is room. Returns False if this hold or `is_wanted` ends first."""
        token = lock.token
        while True:
            await lock._wait_lost(_PUBLISH_RETRY_S)
            if not (lock.locked() and lock.token == token and is_wanted()):
                return False
            with contextlib.suppress(Error, ValueError):  # ValueError: the lock has just been released.
                # The condition keeps a delayed attempt from replacing a newer value.
                with contextlib.suppress(ComparisonFailed):
                    await self.transaction([put._replace(revision=0)], lock)
                return True

    def _check_function(self, function: object, name: str) -> None:
        if not callable(function) or is_generator_function(function):
            raise TypeError(f"{name} must be a function that does not yield, not {function!r}")
        if inspect.iscoroutinefunction(function) and not self._is_asyncio:
            raise TypeError(f"{name} is a coroutine function, which needs an AsyncClient")

    async def _call(self, function: Callable[..., object], *arguments: object) -> object:
        return await complete_call(self._is_asyncio, function, function(*arguments))
