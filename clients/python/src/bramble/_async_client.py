"""The asyncio client."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable

from ._async_stream import AsyncStream
from ._followers import KeyWatcher, LogFollower
from ._gateways import Gateways
from ._lock import AsyncLock
from ._operations import Operations
from ._results import Change, Record
from ._runtime import AsyncioRuntime
from ._semaphore import AsyncSemaphore
from ._settings import DEFAULT_URL, Settings


class AsyncClient(Operations):
    """Client for asyncio, with the same arguments and methods. Tasks may share it, and any call may be cancelled."""

    def __init__(
        self,
        gateways: str | Iterable[str] = DEFAULT_URL,
        token: str | None = None,
        timeout: float = 30,
        cafile: str | os.PathLike[str] | None = None,
        name: str | None = None,
        *,
        watchdog: bool = True,
    ) -> None:
        super().__init__(Gateways(Settings(gateways, token, timeout, cafile, name), AsyncioRuntime()))
        self._has_watchdog = watchdog

    def watch(self, prefix: str = "", *, since: int | None = None, known: Iterable[str] = ()) -> AsyncStream[Change]:
        """Like `Client.watch`, for `async for`."""
        watcher = KeyWatcher(self, prefix, since, known)
        return AsyncStream(watcher.next, watcher.stream.close)

    def follow(
        self, log: str, after: str | int | None = None, last: int | None = None, *, start: int | None = None
    ) -> AsyncStream[Record]:
        """Like `Client.follow`, for `async for`."""
        follower = LogFollower(self, log, after, last, start)
        return AsyncStream(follower.next, follower.stream.close)

    def lock(
        self,
        name: str,
        wait: float | None = None,
        shared: bool = False,
        slots: int | None = None,
        ttl: float = 10,
        *,
        on_lost: Callable[[AsyncLock], object] | None = None,
    ) -> AsyncLock:
        """Like `Client.lock`, for `async with`. `on_lost` runs on the event loop and may be a coroutine function."""
        return AsyncLock(self, name, wait, shared, slots, ttl, on_lost=on_lost)

    def semaphore(
        self,
        name: str,
        slots: int,
        wait: float | None = None,
        ttl: float = 10,
        *,
        on_lost: Callable[[AsyncLock], object] | None = None,
    ) -> AsyncSemaphore:
        """Like `Client.semaphore`, for `async with`."""
        return AsyncSemaphore(lambda: self.lock(name, wait, False, slots, ttl, on_lost=on_lost), self._gateways.runtime)

    async def aclose(self) -> None:
        """Closes the idle connections. Locks and streams are not affected, and a later request reconnects."""
        self._gateways.close()

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    def __repr__(self) -> str:
        return f"<bramble.AsyncClient {', '.join(map(str, self._gateways.settings.addresses))}>"
