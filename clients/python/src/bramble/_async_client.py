"""The asyncio client."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable
from datetime import datetime
from typing import Any, Literal, overload

from ._base._async_stream import AsyncStream
from ._base._errors import Error
from ._base._interrupts import StopSignal
from ._base._results import Change, Record
from ._base._runtime import AsyncioRuntime
from ._base._settings import DEFAULT_URL, Settings
from ._data._followers import KeyWatcher, LogFollower
from ._data._operations import period_of
from ._http._gateways import Gateways
from ._locks._lock import AsyncLock
from ._locks._semaphore import AsyncSemaphore
from ._recipes import Recipes
from ._recipes._consumer_run import AsyncConsumerContext, ConsumerOptions
from ._recipes._elections import AsyncLeadership, ElectionState
from ._recipes._queue_worker import AsyncWorkContext, JobOptions
from ._recipes._services import AsyncRegistration, ServiceState


class AsyncClient(Recipes):
    """Client for asyncio, with the same arguments and methods. Tasks may share it, and any call may be cancelled."""

    def __init__(
        self,
        gateways: str | Iterable[str] = DEFAULT_URL,
        token: str | None = None,
        timeout: float | None = None,
        cafile: str | os.PathLike[str] | None = None,
        name: str | None = None,
        *,
        watchdog: bool = True,
    ) -> None:
        super().__init__(Gateways(Settings(gateways, token, timeout, cafile, name), AsyncioRuntime()), watchdog)

    def watch(
        self,
        prefix: str = "",
        *,
        since: str | int | None = None,
        known: Iterable[str] | None = None,
        latest: bool = False,
        stop: StopSignal | None = None,
    ) -> AsyncStream[Change]:
        """Like `Client.watch`, for `async for`."""
        watcher = KeyWatcher(self, prefix, since, known)
        return AsyncStream(watcher.next_latest if latest else watcher.next, watcher.stream.close, stop)

    def follow(
        self,
        log: str,
        after: str | int | None = None,
        last: int | None = None,
        *,
        start: int | None = None,
        since: datetime | None = None,
        until: datetime | None = None,
        on_gap: Callable[[Error], object] | None = None,
        stop: StopSignal | None = None,
    ) -> AsyncStream[Record]:
        """Like `Client.follow`, for `async for`."""
        follower = LogFollower(self, log, after, last, start, period_of(since, until), on_gap)
        return AsyncStream(follower.next, follower.stream.close, stop)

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

    async def campaign(
        self,
        name: str,
        value: str,
        wait: float | None = None,
        ttl: float = 10,
        *,
        on_lost: Callable[[AsyncLeadership], object] | None = None,
        stop: StopSignal | None = None,
    ) -> AsyncLeadership:
        """Like `Client.campaign`. Use it as `async with await client.campaign(...)`."""
        leadership = AsyncLeadership(self, name, value, wait, ttl, on_lost)
        await leadership._campaign(stop)
        return leadership

    def observe(self, name: str, *, timeout: float = 2, stop: StopSignal | None = None) -> AsyncStream[ElectionState]:
        """Like `Client.observe`, for `async for`."""
        return AsyncStream(self._election_observer(name, timeout).next, lambda: None, stop)

    async def register(
        self, name: str, address: str, ttl: float = 10, *, stop: StopSignal | None = None
    ) -> AsyncRegistration:
        """Like `Client.register`. Use it as `async with await client.register(...)`."""
        registration = AsyncRegistration(self, name, address, ttl)
        await registration._start(stop)
        return registration

    def watch_service(
        self, name: str, *, timeout: float = 2, stop: StopSignal | None = None
    ) -> AsyncStream[ServiceState]:
        """Like `Client.watch_service`, for `async for`."""
        return AsyncStream(self._service_observer(name, timeout).next, lambda: None, stop)

    @overload
    async def consume(
        self,
        log: str,
        name: str,
        handler: Callable[[Record, AsyncConsumerContext], object],
        *,
        batch: None = None,
        start: Literal["start", "end"] | datetime = "start",
        follow: bool = True,
        ttl: float = 10,
        stop: StopSignal | None = None,
        on_gap: Callable[[Error], object] | None = None,
        time_limit: float | None = None,
        wait: float | None = None,
    ) -> None: ...

    @overload
    async def consume(
        self,
        log: str,
        name: str,
        handler: Callable[[list[Record], AsyncConsumerContext], object],
        *,
        batch: int,
        start: Literal["start", "end"] | datetime = "start",
        follow: bool = True,
        ttl: float = 10,
        stop: StopSignal | None = None,
        on_gap: Callable[[Error], object] | None = None,
        time_limit: float | None = None,
        wait: float | None = None,
    ) -> None: ...

    async def consume(
        self,
        log: str,
        name: str,
        handler: Callable[[Any, AsyncConsumerContext], object],
        *,
        batch: int | None = None,
        start: Literal["start", "end"] | datetime = "start",
        follow: bool = True,
        ttl: float = 10,
        stop: StopSignal | None = None,
        on_gap: Callable[[Error], object] | None = None,
        time_limit: float | None = None,
        wait: float | None = None,
    ) -> None:
        """Like `Client.consume`. `handler` and `on_gap` may be coroutine functions."""
        options = ConsumerOptions(log, name, handler, start, follow, ttl, stop, on_gap, time_limit, wait, batch)
        await self._consume(options)

    async def work(
        self,
        log: str,
        name: str,
        handler: Callable[[Record, AsyncWorkContext], object],
        *,
        concurrency: int = 1,
        attempts: int = 3,
        retry_delay: float = 1,
        start: Literal["start", "end"] = "start",
        follow: bool = True,
        ttl: float = 10,
        stop: StopSignal | None = None,
        on_gap: Callable[[Error], object] | None = None,
        time_limit: float | None = None,
        wait: float | None = None,
    ) -> None:
        """Like `Client.work`, with a task for each job. Cancelling the call cancels them, and uses no attempt."""
        options = ConsumerOptions(log, name, handler, start, follow, ttl, stop, on_gap, time_limit, wait)
        await self._work(options, JobOptions(concurrency, attempts, retry_delay))

    async def aclose(self) -> None:
        """Closes the idle connections. Locks and streams are not affected, and a later request reconnects."""
        self._gateways.close()

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    def __repr__(self) -> str:
        return f"<bramble.AsyncClient {', '.join(map(str, self._gateways.settings.addresses))}>"
