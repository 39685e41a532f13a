"""Distributed locks with the interface of threading.Lock, a fencing token and a notice of loss."""

from __future__ import annotations

import asyncio
import inspect
import math
import threading
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple, Protocol

from .._base._arguments import milliseconds_of, path_of
from .._base._callbacks import complete_call, is_generator_function
from .._base._errors import LockLost, LockTimeout, own_problem
from .._base._interrupts import StopSignal
from .._base._results import Fence
from .._base._runtime import Flag, PerProcess, T, now, run_blocking
from .._http._gateways import Gateways, logger
from ._lease import Lease, LockOptions


class _LockClient(Protocol):
    """What a lock needs from either client."""

    _gateways: Gateways
    _has_watchdog: bool


class _Hold(NamedTuple):
    turn: Flag
    lease: Lease
    caller: object


class _Turns:
    """The threads or tasks that use one lock object, in order. Only the first one has a lease."""

    def __init__(self) -> None:
        # The garbage collector can end the block of an abandoned generator while this thread has the mutex.
        self._mutex = threading.RLock()
        self._queue: list[Flag] = []
        #: The hold of the caller that has acquired the lock and not yet released it.
        self.holder: _Hold | None = None

    async def wait(self, turn: Flag, until: float) -> bool:
        with self._mutex:
            self._queue.append(turn)
        while self._queue[0] is not turn:
            if now() >= until:
                return False
            await turn.wait(until - now())
        return True

    def leave(self, turn: Flag) -> None:
        with self._mutex:
            if turn in self._queue:
                self._queue.remove(turn)
            if self._queue:
                self._queue[0].set()

    def take_holder(self) -> _Hold | None:
        with self._mutex:
            holder, self.holder = self.holder, None
        return holder


class BaseLock:
    """What Lock and AsyncLock share."""

    def __init__(
        self,
        client: _LockClient,
        name: str,
        wait: float | None = None,
        shared: bool = False,
        slots: int | None = None,
        ttl: float = 10,
        *,
        on_lost: Callable[[Any], object] | None = None,
    ) -> None:
        path_of("locks", name)
        milliseconds_of(ttl, "ttl")
        if is_generator_function(on_lost):
            logger.warning('on_lost of lock "%s" will never run, because it is a function that yields', name)
        self.name = name
        self._gateways = client._gateways
        self._options = LockOptions(name, bool(shared), slots, float(ttl), client._has_watchdog)
        self._wait = math.inf if wait is None else max(0.0, wait)
        self._on_lost = on_lost
        self._turns = PerProcess(_Turns)
        #: The current or last hold.
        self._hold: _Hold | None = None

    def __repr__(self) -> str:
        state = "lost" if self.lost else "held" if self.locked() else "not held"
        return f"<bramble.{type(self).__name__} {self.name!r} {state}, token {self.token}>"

    @property
    def token(self) -> int | None:
        """The fencing token of the current or last hold. It grows from holder to holder."""
        return None if self._lease is None else self._lease.token

    @property
    def lost(self) -> bool:
        """Whether the current or last hold ended before its release. Another client may hold the lock by now."""
        return self._lease is not None and self._lease.loss() is not None

    @property
    def remaining(self) -> float:
        """For how many seconds the lock is held without another renewal; 0 if it is not held."""
        return 0.0 if self._lease is None else self._lease.remaining

    @property
    def fence(self) -> Fence:
        """The name and the fencing token, for writes by other processes. Raises like `check`."""
        lease = self._lease
        # A forked child may write for its parent: the servers check the fencing token.
        if lease is not None and (lease.is_released or not lease.is_inherited) and (loss := lease.loss()):
            raise LockLost(dict(loss, mayHaveHappened=False))
        if lease is None or lease.token is None or lease.is_released:
            raise ValueError(f'lock "{self.name}" is not held: acquire it first')
        return Fence(self.name, lease.token)

    def locked(self) -> bool:
        """Whether this object holds the lock now. `Client.locks` lists the holders in the whole cluster."""
        return self.remaining > 0

    def check(self) -> None:
        """Raises LockLost if the lock was lost, and ValueError if it is not acquired."""
        lease = self._lease
        if lease is not None and (loss := lease.loss()):
            raise LockLost(dict(loss, mayHaveHappened=False))
        if lease is None or lease.is_released:
            raise ValueError(f'lock "{self.name}" is not held: acquire it first')

    @property
    def _lease(self) -> Lease | None:
        return None if self._hold is None else self._hold.lease

    @property
    def _is_released(self) -> bool:
        return self._lease is None or self._lease.is_released

    def _refused(self, token: int, problem: Mapping[str, Any]) -> None:
        """The servers have refused a write with this fencing token, or its work was abandoned."""
        lease = self._lease
        if lease is not None and lease.token == token:
            lease.lose(problem)

    async def _acquire(self, blocking: bool, timeout: float | None, stop: StopSignal | None = None) -> bool:
        if timeout is None or timeout == -1:
            timeout = self._wait if blocking else 0
        elif not blocking:
            raise ValueError("cannot specify a timeout for a non-blocking call")
        elif not timeout >= 0:
            raise ValueError("timeout must be a non-negative number or -1")
        until = now() + timeout
        runtime = self._gateways.runtime
        turns, turn = self._turns.get(), runtime.flag()
        lease = Lease(self._gateways, self._options)
        hold = _Hold(turn, lease, runtime.caller())
        try:
            if not (await turns.wait(turn, until) and await lease.acquire(until, stop)):
                turns.leave(turn)
                return False
            self._hold = turns.holder = hold
            runtime.spawn(lease.keep(self._notify), f"bramble lock {self.name}")
            return True
        except BaseException:
            await self._discard(hold)
            raise

    async def _discard(self, hold: _Hold) -> None:
        """Ends a hold in whatever state an exception has left it. A signal handler can raise between any two steps."""
        turns = self._turns.get()
        if turns.holder is hold:
            turns.holder = None
        try:
            if hold.lease.token is not None and not hold.lease.is_released:
                await hold.lease.release()
        finally:
            turns.leave(hold.turn)

    def _guard(self, acquire: Callable[[], T]) -> T:
        """Calls a blocking function that acquires this lock. If it raises, the lock is released again."""
        turns = self._turns.get()
        earlier = turns.holder
        try:
            return acquire()
        except BaseException:
            hold = turns.holder
            if hold is not None and hold is not earlier and hold.caller == self._gateways.runtime.caller():
                run_blocking(self._discard(hold))
            raise

    async def _acquire_at_start(self, wait: float, stop: StopSignal | None) -> bool:
        """Acquires the lock of a recipe, which also waits for the cluster."""
        until = now() + wait
        return await self._gateways.wait_for_cluster(lambda: self._acquire(True, max(0, until - now()), stop), until)

    async def _notify(self) -> None:
        """Runs on the renewing thread, which has no event loop. A coroutine therefore gets one of its own."""
        if self._on_lost:
            result = self._on_lost(self)
            if inspect.isawaitable(result):
                asyncio.run(complete_call(True, self._on_lost, result))
            else:
                await complete_call(False, self._on_lost, result)

    async def _enter(self) -> None:
        if not await self._acquire(True, None):
            raise self._timeout_error()

    def _timeout_error(self) -> LockTimeout:
        detail = f'Cannot acquire lock "{self.name}": it is still held after {self._wait:g} s'
        return LockTimeout(dict(own_problem("wait-cancelled", detail, 409), code=2))

    async def _release(self, raises_loss: bool) -> None:
        turns = self._turns.get()
        holder = turns.take_holder()
        if holder is None:
            inherited = self._lease
            if inherited is None or not inherited.is_inherited or inherited.is_released:
                raise RuntimeError(f'cannot release lock "{self.name}": it is not acquired')
            await inherited.release()
            return
        try:
            loss = await holder.lease.release()
        finally:
            await self._discard(holder)
        if loss and raises_loss:
            raise LockLost(dict(loss, mayHaveHappened=False))

    async def _wait_lost(self, timeout: float | None) -> bool:
        lease = self._lease
        if lease is None:
            raise ValueError(f'lock "{self.name}" is not held: acquire it first')
        await lease.wait_for_end(math.inf if timeout is None else now() + timeout)
        return lease.loss() is not None


class Lock(BaseLock):
    """A distributed lock, made by `Client.lock`. Like threading.Lock, it is reusable, shareable and not reentrant."""

    def acquire(self, blocking: bool = True, timeout: float | None = -1) -> bool:
        """Returns whether the lock was acquired. Without `timeout`, the lock's own `wait` applies."""
        return self._guard(lambda: run_blocking(self._acquire(blocking, timeout)))

    def release(self) -> None:
        """Raises LockLost if the lock was lost while it was held, and RuntimeError if it is not acquired."""
        run_blocking(self._release(raises_loss=True))

    def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until the lock is lost or released, or for `timeout` seconds. Returns whether it is lost."""
        return run_blocking(self._wait_lost(timeout))

    def __enter__(self) -> Lock:
        self._guard(lambda: run_blocking(self._enter()))
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        hold = self._hold
        try:
            run_blocking(self._release(raises_loss=kind is None))
        except BaseException:
            if hold is not None:
                run_blocking(self._discard(hold))
            raise


class AsyncLock(BaseLock):
    """A distributed lock, made by `AsyncClient.lock`. A task on the event loop renews it."""

    async def acquire(self, blocking: bool = True, timeout: float | None = -1) -> bool:
        """Returns whether the lock was acquired. Without `timeout`, the lock's own `wait` applies."""
        return await self._acquire(blocking, timeout)

    async def release(self) -> None:
        """Raises LockLost if the lock was lost while it was held, and RuntimeError if it is not acquired."""
        await self._release(raises_loss=True)

    async def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until the lock is lost or released, or for `timeout` seconds. Returns whether it is lost."""
        return await self._wait_lost(timeout)

    async def __aenter__(self) -> AsyncLock:
        await self._enter()
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await self._release(raises_loss=kind is None)

    async def _notify(self) -> None:
        if self._on_lost:
            await complete_call(True, self._on_lost, self._on_lost(self))
