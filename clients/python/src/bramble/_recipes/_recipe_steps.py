"""The steps that the recipes share: scoped locks, writes that survive an outage, and calls of the user's functions."""

from __future__ import annotations

import contextlib
import inspect
from collections.abc import AsyncIterator, Callable, Sequence

from .._base._callbacks import complete_call, is_generator_function
from .._base._errors import Error, NotFound, OutcomeUnknown, Unavailable, own_problem
from .._base._runtime import AsyncioRuntime, now
from .._data._operations import Operations
from .._data._transaction import Put, Write
from .._http._gateways import Gateways
from .._locks._lock import AsyncLock, BaseLock, Lock

RETRY_PAUSE_S = 0.25
# How long a write is retried. The limit matters if locks still work but writes fail, as with full disks.
_WRITE_RETRY_S = 60.0
_FULL_TABLES = {
    "too-many-keys": "it needs a new key, but the cluster has the maximum number of keys",
    "values-full": "it needs to store a value, but the total size of all values is at its limit",
}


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

    def _check_function(self, function: object, name: str) -> None:
        if not callable(function) or is_generator_function(function):
            raise TypeError(f"{name} must be a function that does not yield, not {function!r}")
        if inspect.iscoroutinefunction(function) and not self._is_asyncio:
            raise TypeError(f"{name} is a coroutine function, which needs an AsyncClient")

    async def _call(self, function: Callable[..., object], *arguments: object) -> object:
        return await complete_call(self._is_asyncio, function, function(*arguments))
