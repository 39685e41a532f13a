"""Distributed semaphores. Each acquire takes one slot, which is a lock of its own with its own fencing token."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Generic, TypeVar

from ._lock import AsyncLock, BaseLock, Lock
from ._runtime import PerProcess, Runtime

L = TypeVar("L", bound=BaseLock)


class BaseSemaphore(Generic[L]):
    """What Semaphore and AsyncSemaphore share."""

    def __init__(self, new_slot: Callable[[], L], runtime: Runtime) -> None:
        self.name = new_slot().name
        self._new_slot = new_slot
        self._runtime = runtime
        self._mutex = PerProcess(threading.Lock)
        self._held: list[tuple[object, L]] = []

    def _add(self, slot: L) -> L:
        with self._mutex.get():
            self._held.append((self._runtime.caller(), slot))
        return slot

    def _take(self) -> L:
        """The caller's newest slot. A caller without one releases the oldest slot of this object."""
        caller = self._runtime.caller()
        with self._mutex.get():
            if not self._held:
                raise RuntimeError(f'cannot release semaphore "{self.name}": it is not acquired')
            own = (at for at, (owner, _) in enumerate(self._held) if owner == caller)
            return self._held.pop(max(own, default=0))[1]


class Semaphore(BaseSemaphore[Lock]):
    """Made by `Client.semaphore`. Threads may share it; `with` yields the slot as a Lock."""

    def acquire(self, blocking: bool = True, timeout: float | None = None) -> Lock | None:
        """Returns the slot, or None if there was none in time. Release it through the semaphore."""
        slot = self._new_slot()
        return self._add(slot) if slot.acquire(blocking, timeout) else None

    def release(self) -> None:
        """Releases the calling thread's slot. Raises like `Lock.release`."""
        self._take().release()

    def __enter__(self) -> Lock:
        return self._add(self._new_slot().__enter__())

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._take().__exit__(kind)


class AsyncSemaphore(BaseSemaphore[AsyncLock]):
    """Made by `AsyncClient.semaphore`. Tasks may share it; `async with` yields the slot as an AsyncLock."""

    async def acquire(self, blocking: bool = True, timeout: float | None = None) -> AsyncLock | None:
        """Returns the slot, or None if there was none in time. Release it through the semaphore."""
        slot = self._new_slot()
        return self._add(slot) if await slot.acquire(blocking, timeout) else None

    async def release(self) -> None:
        """Releases the calling task's slot. Raises like `AsyncLock.release`."""
        await self._take().release()

    async def __aenter__(self) -> AsyncLock:
        return self._add(await self._new_slot().__aenter__())

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await self._take().__aexit__(kind)
