"""Distributed semaphores. Each acquire takes one slot, which is a lock of its own with its own fencing token."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from typing import Generic, NamedTuple, TypeVar

from .._base._runtime import Runtime
from ._blocks import Block, calling_generator, with_block
from ._lock import AsyncLock, BaseLock, Lock

L = TypeVar("L", bound=BaseLock)


class _Owner(NamedTuple):
    block: Block | None
    caller: object

    def likeness(self, other: _Owner) -> int:
        """The blocks of one frame nest, whichever threads run them. Several threads may share a context manager."""
        is_same_caller = self.caller == other.caller
        if self.block is None or self.block != other.block:
            return int(is_same_caller)
        return 3 if is_same_caller or self.block.code is not None else 2


class BaseSemaphore(Generic[L]):
    """What Semaphore and AsyncSemaphore share.

    It has no mutex, because the garbage collector can end the block of an abandoned generator at any point.
    """

    def __init__(self, new_slot: Callable[[], L], runtime: Runtime) -> None:
        first = new_slot()
        if first._options.slots is None:
            raise TypeError("slots must be an integer, not None")
        self.name = first.name
        self._new_slot = new_slot
        self._runtime = runtime
        # The slots, oldest first. They are kept apart, so that `release` never ends another caller's `with` block.
        self._acquired: dict[L, _Owner] = {}
        self._entered: dict[L, _Owner] = {}

    def _forget_released(self) -> None:
        """A caller may have released its slot directly."""
        for slot in self._acquired.copy():
            if slot._is_released:
                self._acquired.pop(slot, None)

    def _add(self, held: dict[L, _Owner], block: Block | None, slot: L) -> L:
        self._forget_released()
        held[slot] = _Owner(block, self._runtime.caller())
        return slot

    def _take(self, held: dict[L, _Owner], block: Block | None, slot: L | None = None) -> L:
        """The given slot, or else the block's newest, or else the thread's or task's newest, or else the oldest."""
        owner = _Owner(block, self._runtime.caller())
        self._forget_released()
        while fitting := {one: owner.likeness(other) for one, other in held.copy().items() if slot in (None, one)}:
            best = max(fitting.values())
            chosen = [one for one, likeness in fitting.items() if likeness == best][-1 if best else 0]
            if held.pop(chosen, None) is not None:  # Otherwise another thread was faster.
                return chosen
        raise RuntimeError(f'cannot release semaphore "{self.name}": it is not acquired')


class Semaphore(BaseSemaphore[Lock]):
    """Made by `Client.semaphore`. Threads may share it; `with` yields the slot as a Lock, and may end on any thread."""

    def acquire(self, blocking: bool = True, timeout: float | None = None) -> Lock | None:
        """Returns the slot, or None if there was none in time."""
        slot, block = self._new_slot(), calling_generator()
        return slot._guard(lambda: self._add(self._acquired, block, slot) if slot.acquire(blocking, timeout) else None)

    def release(self, slot: Lock | None = None) -> None:
        """Releases a slot from `acquire`: by default the calling generator's or thread's, or else the oldest."""
        self._take(self._acquired, calling_generator(), slot).release()

    @with_block
    def __enter__(self, *, _block: Block | None = None) -> Lock:
        slot = self._new_slot()
        try:
            return slot._guard(lambda: self._add(self._entered, _block, slot.__enter__()))
        except BaseException:
            with contextlib.suppress(RuntimeError):  # It was not added yet.
                self._take(self._entered, _block, slot)
            raise

    @with_block
    def __exit__(self, kind: type[BaseException] | None, *_: object, _block: Block | None = None) -> None:
        self._take(self._entered, _block).__exit__(kind)


class AsyncSemaphore(BaseSemaphore[AsyncLock]):
    """Made by `AsyncClient.semaphore`. Tasks may share it; `async with` yields the slot as an AsyncLock."""

    async def acquire(self, blocking: bool = True, timeout: float | None = None) -> AsyncLock | None:
        """Returns the slot, or None if there was none in time."""
        slot, block = self._new_slot(), calling_generator()
        return self._add(self._acquired, block, slot) if await slot.acquire(blocking, timeout) else None

    async def release(self, slot: AsyncLock | None = None) -> None:
        """Releases a slot from `acquire`: by default the calling generator's or task's, or else the oldest."""
        await self._take(self._acquired, calling_generator(), slot).release()

    @with_block
    async def __aenter__(self, *, _block: Block | None = None) -> AsyncLock:
        return self._add(self._entered, _block, await self._new_slot().__aenter__())

    @with_block
    async def __aexit__(self, kind: type[BaseException] | None, *_: object, _block: Block | None = None) -> None:
        await self._take(self._entered, _block).__aexit__(kind)
