"""Distributed semaphores. Each acquire takes one slot, which is a lock of its own with its own fencing token."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable
from typing import Generic, TypeVar

from .._base._runtime import PerProcess, Runtime
from ._lock import AsyncLock, BaseLock, Lock

L = TypeVar("L", bound=BaseLock)


class BaseSemaphore(Generic[L]):
    """What Semaphore and AsyncSemaphore share."""

    def __init__(self, new_slot: Callable[[], L], runtime: Runtime) -> None:
        first = new_slot()
        if first._options.slots is None:
            raise TypeError("slots must be an integer, not None")
        self.name = first.name
        self._new_slot = new_slot
        self._runtime = runtime
        self._mutex = PerProcess(threading.Lock)
        # Slots with their callers. They are kept apart, so that `release` never ends another caller's `with` block.
        self._acquired: list[tuple[object, L]] = []
        self._entered: list[tuple[object, L]] = []

    def _add(self, held: list[tuple[object, L]], slot: L) -> L:
        with self._mutex.get():
            # A caller may have released its slot directly.
            self._acquired[:] = [one for one in self._acquired if not one[1]._is_released]
            held.append((self._runtime.caller(), slot))
        return slot

    def _take(self, held: list[tuple[object, L]], slot: L | None = None) -> L:
        """The given slot, or else the caller's newest, or else the oldest."""
        caller = self._runtime.caller()
        with self._mutex.get():
            self._acquired[:] = [one for one in self._acquired if not one[1]._is_released]
            fitting = [at for at, (_, one) in enumerate(held) if slot in (None, one)]
            if not fitting:
                raise RuntimeError(f'cannot release semaphore "{self.name}": it is not acquired')
            return held.pop(max((at for at in fitting if held[at][0] == caller), default=fitting[0]))[1]


class Semaphore(BaseSemaphore[Lock]):
    """Made by `Client.semaphore`. Threads may share it; `with` yields the slot as a Lock."""

    def acquire(self, blocking: bool = True, timeout: float | None = None) -> Lock | None:
        """Returns the slot, or None if there was none in time."""
        slot = self._new_slot()
        return slot._guard(lambda: self._add(self._acquired, slot) if slot.acquire(blocking, timeout) else None)

    def release(self, slot: Lock | None = None) -> None:
        """Releases a slot from `acquire`: by default the calling thread's, or else the oldest."""
        self._take(self._acquired, slot).release()

    def __enter__(self) -> Lock:
        slot = self._new_slot()
        try:
            return slot._guard(lambda: self._add(self._entered, slot.__enter__()))
        except BaseException:
            with contextlib.suppress(RuntimeError):  # It was not added yet.
                self._take(self._entered, slot)
            raise

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._take(self._entered).__exit__(kind)


class AsyncSemaphore(BaseSemaphore[AsyncLock]):
    """Made by `AsyncClient.semaphore`. Tasks may share it; `async with` yields the slot as an AsyncLock."""

    async def acquire(self, blocking: bool = True, timeout: float | None = None) -> AsyncLock | None:
        """Returns the slot, or None if there was none in time."""
        slot = self._new_slot()
        return self._add(self._acquired, slot) if await slot.acquire(blocking, timeout) else None

    async def release(self, slot: AsyncLock | None = None) -> None:
        """Releases a slot from `acquire`: by default the calling task's, or else the oldest."""
        await self._take(self._acquired, slot).release()

    async def __aenter__(self) -> AsyncLock:
        return self._add(self._entered, await self._new_slot().__aenter__())

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await self._take(self._entered).__aexit__(kind)
