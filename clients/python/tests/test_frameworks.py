"""Locks, semaphores and recipes in FastAPI, Starlette and anyio, which change threads and cancel in their own ways.

Every lock is renewed or has a TTL of an hour, so only a release frees it.
"""

from __future__ import annotations

import asyncio
import contextlib
import gc
import http.client
import socket
import threading
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import anyio
import pytest
import uvicorn
from fastapi import BackgroundTasks, Depends, FastAPI
from fastapi.concurrency import contextmanager_in_threadpool
from starlette.applications import Starlette
from starlette.responses import StreamingResponse
from starlette.routing import Route
from starlette.types import ASGIApp, Receive, Scope, Send
from support import WAIT_TIMEOUT_S, eventually

import bramble
from bramble import AsyncClient, Client
from bramble._locks._abandoned import Collector

HOUR = 3600
YEAR = 366 * 86_400


@contextlib.contextmanager
def serving(app: ASGIApp) -> Iterator[Callable[[str], http.client.HTTPConnection]]:
    """Runs `app` in uvicorn. The function sends a GET request."""
    connections: list[http.client.HTTPConnection] = []

    def get(path: str) -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection("127.0.0.1", listener.getsockname()[1], timeout=WAIT_TIMEOUT_S)
        connections.append(connection)
        connection.request("GET", path)
        return connection

    with socket.create_server(("127.0.0.1", 0)) as listener:
        server = uvicorn.Server(uvicorn.Config(app, log_config=None, lifespan="off", ws="none", interface="asgi3"))
        thread = threading.Thread(target=server.run, args=([listener],), daemon=True)
        thread.start()
        try:
            yield get
        finally:
            for connection in connections:
                connection.close()
            server.should_exit = True
            thread.join(WAIT_TIMEOUT_S)


@pytest.fixture
def idle_collector() -> Iterator[None]:
    """An idle server allocates too little to start the garbage collector."""
    thresholds = gc.get_threshold()
    gc.set_threshold(0)
    yield
    gc.set_threshold(*thresholds)


def users_of(client: Client, name: str) -> tuple[int, int]:
    """The number of holders and of waiters."""
    locks = [info for info in client.locks() if info.name.startswith(name)]
    return sum(len(info.holders) for info in locks), sum(len(info.waiters) for info in locks)


def dependencies_of(url: str, name: str) -> dict[str, Callable[..., Any]]:
    semaphore = Client(url).semaphore(name, 8, ttl=HOUR)
    async_semaphore = AsyncClient(url).semaphore(name, 8, ttl=HOUR)
    lock = Client(url).lock(name, ttl=HOUR)

    class Wrapper:
        def __enter__(self) -> bramble.Lock:
            return semaphore.__enter__()

        def __exit__(self, kind: Any, *_: object) -> None:
            semaphore.__exit__(kind)

    def with_block() -> Iterator[object]:
        with semaphore as slot:
            yield slot

    def wrapper() -> Iterator[object]:
        with Wrapper() as slot:
            yield slot

    def acquire_and_release() -> Iterator[object]:
        slot = semaphore.acquire()
        try:
            yield slot
        finally:
            semaphore.release()

    def exit_stack(tasks: BackgroundTasks) -> object:
        with contextlib.ExitStack() as stack:
            slot = stack.enter_context(semaphore)
            tasks.add_task(stack.pop_all().close)
            return slot

    async def thread_pool() -> AsyncIterator[object]:
        async with contextmanager_in_threadpool(semaphore) as slot:
            yield slot

    async def async_with() -> AsyncIterator[object]:
        async with async_semaphore as slot:
            yield slot

    async def other_tasks() -> AsyncIterator[object]:
        stack = contextlib.AsyncExitStack()
        yield await asyncio.create_task(stack.enter_async_context(async_semaphore))
        await asyncio.create_task(stack.aclose())

    def shared_lock() -> Iterator[object]:
        with lock:
            yield lock

    def election() -> Iterator[object]:
        with Client(url).campaign(name, "leader", ttl=HOUR) as leadership:
            yield leadership

    semaphores = [with_block, wrapper, acquire_and_release, exit_stack, thread_pool, async_with, other_tasks]
    return {function.__name__: function for function in [*semaphores, shared_lock, election]}  # type: ignore[misc]


@pytest.mark.parametrize("kind", dependencies_of("http://127.0.0.1:1", "unused"))
def test_each_request_holds_its_own_lock_until_it_ends(client: Client, url: str, name: str, kind: str) -> None:
    app = FastAPI()
    dependency = Depends(dependencies_of(url, name)[kind])

    @app.get("/{number}")
    def work(number: int, lock: Any = dependency) -> None:
        time.sleep(0.1 if number % 5 == 0 else 0)  # Later requests overtake this one.
        client.add(name, lock=lock)

    with serving(app) as get:
        connections = [get(f"/{number}") for number in range(30)]
        assert [connection.getresponse().status for connection in connections] == [200] * 30
        eventually(lambda: users_of(client, name) == (0, 0))
    assert client.get(name) == "30"


def test_exit_stacks_of_one_thread_release_their_own_slots(client: Client, name: str) -> None:
    semaphore = client.semaphore(name, 3, ttl=HOUR)
    stacks = [contextlib.ExitStack() for _ in range(3)]
    slots = [stack.enter_context(semaphore) for stack in stacks]
    for at in (1, 0, 2):
        assert slots[at].locked()
        stacks[at].close()
        assert not slots[at].locked()


@pytest.mark.usefixtures("idle_collector")
@pytest.mark.parametrize("way", ["scope", "task"])
@pytest.mark.parametrize("state", ["holding", "waiting"])
@pytest.mark.parametrize("kind", ["with_block", "async_with", "shared_lock", "election"])
def test_a_cancelled_request_leaves_no_holder(
    client: Client, url: str, name: str, kind: str, state: str, way: str
) -> None:
    app = FastAPI()
    cancels: list[Callable[[], object]] = []
    ended = threading.Event()

    @app.get("/", dependencies=[Depends(dependencies_of(url, name)[kind])])
    async def work() -> None:
        await anyio.sleep_forever()

    async def cancellable(scope: Scope, receive: Receive, send: Send) -> None:
        loop = asyncio.get_running_loop()
        with anyio.CancelScope() as cancel_scope, contextlib.suppress(asyncio.CancelledError):
            task: Any = asyncio.current_task()
            cancels.append(lambda: loop.call_soon_threadsafe(cancel_scope.cancel if way == "scope" else task.cancel))
            await app(scope, receive, send)
        ended.set()

    with serving(cancellable) as get:
        with client.lock(name) if state == "waiting" else contextlib.nullcontext():
            get("/")
            eventually(lambda: users_of(client, name) == (1, state == "waiting"))
            cancels[0]()
        assert ended.wait(WAIT_TIMEOUT_S)
        eventually(lambda: users_of(client, name) == (0, 0))


@pytest.mark.usefixtures("idle_collector")
@pytest.mark.parametrize("kind", ["blocking", "asyncio"])
def test_a_streaming_response_releases_its_slot_when_its_client_leaves(
    client: Client, url: str, name: str, kind: str
) -> None:
    semaphore, async_semaphore = client.semaphore(name, 2), AsyncClient(url).semaphore(name, 2)

    def blocking() -> Iterator[str]:
        with semaphore as slot:
            while True:
                yield f"{slot.fence.token}\n" * 10_000

    async def asynchronous() -> AsyncIterator[str]:
        async with async_semaphore as slot:
            while True:
                yield f"{slot.fence.token}\n" * 1_000_000  # The response stalls while it sends this.
                await anyio.sleep(0.01)

    app = Starlette(
        routes=[Route("/", lambda _: StreamingResponse(blocking() if kind == "blocking" else asynchronous()))]
    )
    with serving(app) as get:
        responses = []
        for _ in range(2):
            connection = get("/")
            responses.append((connection, response := connection.getresponse(), int(response.readline())))
        for remaining in ([responses[0][2]], []):
            connection, response, _ = responses.pop()
            response.close()
            connection.close()
            eventually(
                lambda: [one.token for info in client.locks() if info.name == name for one in info.holders] == remaining  # noqa: B023
            )


def test_a_slow_release_does_not_postpone_the_next_collection(monkeypatch: pytest.MonkeyPatch) -> None:
    clock_s = 0.0
    collections: list[float] = []

    def collect_and_wait() -> None:
        nonlocal clock_s
        collections.append(clock_s)
        clock_s += 5

    monkeypatch.setattr("bramble._locks._abandoned.now", lambda: clock_s)
    monkeypatch.setattr(gc, "collect", collect_and_wait)
    collector = Collector()
    collector.collect()
    collector.collect()
    assert collections == [0, 5]


async def hold(client: AsyncClient, name: str, kind: str, work: Callable[..., Awaitable[None]]) -> None:
    if kind == "once":
        await client.once(name, work, every=YEAR, attempts=1000, ttl=HOUR)
    elif kind == "consume":
        await client.consume(name, "reader", work, ttl=HOUR)
    elif kind in ("campaign", "register"):
        async with await getattr(client, kind)(name, "value", ttl=HOUR):
            await work()
    else:
        async with client.lock(name, ttl=HOUR) if kind == "lock" else client.semaphore(name, 2, ttl=HOUR):
            await work()


@pytest.mark.parametrize("kind", ["lock", "semaphore", "campaign", "register", "once", "consume"])
def test_a_cancel_scope_ends_with_nothing_held(client: Client, url: str, name: str, kind: str) -> None:
    """The event loop ends with the scope, so a release that is left to a background task would never be sent."""
    client.create_log(name)
    client.append(name, "record")

    async def main(delay: float | None) -> None:
        async def work(*_: object) -> None:
            scope.cancel()
            await anyio.sleep_forever()

        with anyio.move_on_after(delay) as scope:
            await hold(AsyncClient(url), name, kind, work)
        assert scope.cancelled_caught

    for delay in [None, 0, *(1.5**step / 5000 for step in range(14))]:
        anyio.run(main, delay)
        assert users_of(client, name) == (0, 0), delay


def test_a_cancelled_job_finishes_its_cleanup_under_its_lock(url: str, name: str) -> None:
    async def main() -> None:
        client = AsyncClient(url)

        async def job(context: bramble.JobContext) -> None:
            try:
                scope.cancel()
                await context.lock.wait_lost()
            finally:
                await client.put(name, "cleaned up", lock=context.lock)

        with anyio.CancelScope() as scope:
            await client.once(name, job, every=YEAR)
        assert await client.get(name) == "cleaned up"

    anyio.run(main)


def test_nested_blocks_of_a_generator_end_in_order_on_any_thread(client: Client, name: str) -> None:
    semaphore = client.semaphore(name, 2)

    def steps() -> Iterator[bramble.Lock]:
        with semaphore as outer:
            yield outer
            with semaphore as inner:
                yield inner
            yield outer

    with ThreadPoolExecutor(1) as first, ThreadPoolExecutor(1) as second:
        generator = steps()
        outer, inner, _ = (pool.submit(next, generator).result() for pool in (first, second, first))
        assert (outer.locked(), inner.locked()) == (True, False)
        assert list(generator) == []
