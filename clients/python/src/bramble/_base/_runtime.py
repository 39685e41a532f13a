"""How the client waits: by blocking the thread, or on an asyncio event loop.

All logic is written once, as coroutines that wait only through a Runtime. The blocking runtime never suspends a
coroutine, so `run_blocking` completes it in one step, without an event loop.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import select
import socket
import sys
import threading
import time
from collections.abc import Callable, Coroutine
from typing import Any, Generic, Protocol, TypeVar, cast

T = TypeVar("T")

# Longer waits overflow the system calls. Callers that wait longer check their condition in a loop.
_WAIT_MAX_S = 86_400.0
_CLEANUP_GRACE_S = 1.0
_BOOTTIME: int | None = getattr(time, "CLOCK_MONOTONIC_RAW" if sys.platform == "darwin" else "CLOCK_BOOTTIME", None)


def now() -> float:
    """Monotonic seconds. On Linux and macOS they include a suspend, during which leases keep expiring."""
    return time.monotonic() if _BOOTTIME is None else time.clock_gettime(_BOOTTIME)


def run_blocking(coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        coroutine.send(None)
    except StopIteration as end:
        return cast(T, end.value)
    raise AssertionError("a coroutine of the blocking runtime was suspended")


class PerProcess(Generic[T]):
    """State that a forked child must not share with its parent. The child gets a new value."""

    def __init__(self, create: Callable[[], T]) -> None:
        self._create = create
        self._values = {os.getpid(): create()}

    def __reduce__(self) -> tuple[Any, ...]:
        """multiprocessing pickles a client for a child that it does not fork."""
        return PerProcess, (self._create,)

    def get(self) -> T:
        pid = os.getpid()
        if pid not in self._values:
            self._values.setdefault(pid, self._create())
            for other in set(self._values) - {pid}:
                self._values.pop(other, None)
        return self._values[pid]


class Flag(Protocol):
    """An event that is set once, from any thread."""

    def set(self) -> None: ...
    async def wait(self, timeout: float) -> None: ...


class Runtime(Protocol):
    def flag(self) -> Flag: ...
    def caller(self) -> object:
        """Identifies the current thread or task."""

    def spawn(self, work: Coroutine[Any, Any, None], name: str) -> None: ...
    async def finish(self, cleanup: Coroutine[Any, Any, T]) -> T:
        """Runs `cleanup` to its end, even if the caller is cancelled."""

    async def linger(self, work: Coroutine[Any, Any, T], seconds: float) -> T:
        """Runs `work`. If the caller is cancelled, `work` gets so many seconds to end first."""

    async def sleep(self, seconds: float) -> None: ...
    async def ready(self, sock: socket.socket, writing: bool, timeout: float) -> bool:
        """Waits until the socket is readable or writable. Returns False after the timeout."""


class _ThreadFlag:
    def __init__(self) -> None:
        self._event = threading.Event()

    def set(self) -> None:
        self._event.set()

    async def wait(self, timeout: float) -> None:
        self._event.wait(min(timeout, _WAIT_MAX_S))


class BlockingRuntime:
    def flag(self) -> Flag:
        return _ThreadFlag()

    def caller(self) -> object:
        return threading.get_ident()

    def spawn(self, work: Coroutine[Any, Any, None], name: str) -> None:
        threading.Thread(target=run_blocking, args=(work,), name=name, daemon=True).start()

    async def finish(self, cleanup: Coroutine[Any, Any, T]) -> T:
        return await cleanup

    async def linger(self, work: Coroutine[Any, Any, T], seconds: float) -> T:
        return await work

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    async def ready(self, sock: socket.socket, writing: bool, timeout: float) -> bool:
        timeout = min(timeout, _WAIT_MAX_S)
        if not hasattr(select, "poll"):
            return any(select.select([] if writing else [sock], [sock] if writing else [], [sock], timeout))
        poll = select.poll()
        poll.register(sock, select.POLLOUT if writing else select.POLLIN)
        return bool(poll.poll(timeout * 1000))


def _settle(future: asyncio.Future[bool], result: bool) -> None:
    if not future.done():
        future.set_result(result)


def ignore_outcome(task: asyncio.Future[Any]) -> None:
    """Keeps asyncio from logging the exception of a task that nothing awaits."""
    if not task.cancelled():
        task.exception()


def anyio_shield() -> contextlib.AbstractContextManager[object]:
    """Lets a cleanup wait. Inside a cancelled scope of anyio, which Starlette uses, every await is cancelled again."""
    scope = getattr(sys.modules.get("anyio"), "CancelScope", None)
    return contextlib.nullcontext() if scope is None else scope(shield=True)


class _LoopFlag:
    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._future: asyncio.Future[bool] = self._loop.create_future()

    def set(self) -> None:
        with contextlib.suppress(RuntimeError):  # The loop is closed, so nothing waits.
            self._loop.call_soon_threadsafe(_settle, self._future, True)

    async def wait(self, timeout: float) -> None:
        await asyncio.wait([self._future], timeout=min(timeout, _WAIT_MAX_S))


class AsyncioRuntime:
    """Sockets are registered with the loop only while a task waits, so a client outlives any one loop."""

    def __init__(self) -> None:
        self._tasks: set[asyncio.Task[Any]] = set()

    def flag(self) -> Flag:
        return _LoopFlag()

    def caller(self) -> object:
        return asyncio.current_task()

    def spawn(self, work: Coroutine[Any, Any, None], name: str) -> None:
        self._start(work).set_name(name)

    async def finish(self, cleanup: Coroutine[Any, Any, T]) -> T:
        task = self._start(cleanup)
        with anyio_shield():
            # The caller may be the last task, and the end of the loop would then cancel the cleanup.
            return await self._outcome_of(task, _CLEANUP_GRACE_S)

    async def linger(self, work: Coroutine[Any, Any, T], seconds: float) -> T:
        task = self._start(work)
        try:
            return await self._outcome_of(task, seconds)
        except asyncio.CancelledError:
            task.cancel()
            raise

    async def _outcome_of(self, task: asyncio.Task[T], grace: float) -> T:
        """A cancellation leaves the task running, and is raised when it ends or after `grace` seconds."""
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError:
            task.add_done_callback(ignore_outcome)
            until = now() + grace
            with anyio_shield():
                while not task.done() and now() < until:
                    with contextlib.suppress(asyncio.CancelledError):
                        await asyncio.wait([task], timeout=until - now())
            raise
        return task.result()

    def _start(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        task = asyncio.create_task(work)
        self._tasks.add(task)  # The loop keeps only weak references.
        task.add_done_callback(self._tasks.discard)
        return task

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def ready(self, sock: socket.socket, writing: bool, timeout: float) -> bool:
        loop = asyncio.get_running_loop()
        add, remove = (loop.add_writer, loop.remove_writer) if writing else (loop.add_reader, loop.remove_reader)
        future: asyncio.Future[bool] = loop.create_future()
        descriptor = sock.fileno()
        add(descriptor, _settle, future, True)
        timer = loop.call_later(min(timeout, _WAIT_MAX_S), _settle, future, False)
        try:
            return await future
        finally:
            timer.cancel()
            remove(descriptor)
