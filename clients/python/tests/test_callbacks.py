"""Callbacks that are coroutines or generators: work that never ran must not count as done."""

from __future__ import annotations

import asyncio
import glob
import os
import threading
import types
from collections.abc import AsyncIterator, Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from support import SHORTEST_TTL_S, WAIT_TIMEOUT_S, eventually

import bramble
from bramble import AsyncClient, Client

YEAR = 366 * 86_400


def generator(*_: object) -> Iterator[None]:
    yield


async def async_generator(*_: object) -> AsyncIterator[None]:
    yield


async def returns_generator(*_: object) -> object:
    return generator()


@pytest.mark.parametrize("is_asyncio", [False, True])
@pytest.mark.parametrize("hidden", [generator, async_generator, returns_generator])
def test_a_wrapped_generator_is_not_done(
    client: Client, url: str, name: str, hidden: Callable[..., object], is_asyncio: bool
) -> None:
    def fails(method: str, *arguments: object, **options: object) -> None:
        call: Any = getattr(AsyncClient(url) if is_asyncio else client, method)
        with pytest.raises(TypeError, match="returned a"):
            asyncio.run(call(*arguments, **options)) if is_asyncio else call(*arguments, **options)

    def wrapped(*_: object) -> object:
        return hidden()

    fails("once", name, wrapped, every=YEAR)
    assert client.jobs(name)[0].last_run.status == "failed"
    client.create_log(name)
    client.transaction([bramble.Append(name, "a"), bramble.Append(name, "b")])
    fails("consume", name, "c", wrapped, follow=False)
    client.trim_log(name, 1)
    fails("consume", name, "c", print, follow=False, on_gap=wrapped)
    assert [(one.offset, one.state) for one in client.consumers(name)] == [(0, "trimmed")]


def test_a_job_may_return_a_generator_expression(client: Client, name: str) -> None:
    assert list(client.once(name, lambda _: (2 * number for number in (1, 2)), every=YEAR).value) == [2, 4]


@pytest.mark.parametrize(
    "find", [lambda path: path.glob("*"), Path.iterdir, os.walk, lambda path: glob.iglob(f"{path}/*")]
)
def test_a_job_may_return_a_generator_of_the_standard_library(
    client: Client, name: str, tmp_path: Path, find: Callable[[Path], Iterator[object]]
) -> None:
    (tmp_path / "file").touch()
    assert len(list(client.once(name, lambda _: find(tmp_path), every=YEAR).value)) == 1


@pytest.mark.parametrize("folder", ["app", os.path.join(os.path.dirname(os.__file__), "site-packages")])
def test_a_module_with_a_standard_name_is_not_the_standard_library(client: Client, name: str, folder: str) -> None:
    own = types.FunctionType(generator.__code__, {"__name__": "site", "__file__": os.path.join(folder, "site.py")})
    with pytest.raises(TypeError, match="returned a generator"):
        client.once(name, lambda _: own(), every=YEAR)


def test_a_coroutine_that_a_job_returns_is_awaited(url: str, name: str) -> None:
    async def work(context: bramble.JobContext) -> bool:
        # mypy checks these two lines too.
        lock: bramble.AsyncLock = context.lock
        return lock.locked() and not await context.lock.wait_lost(0)

    async def job(context: bramble.JobContext) -> object:
        return work(context)

    assert asyncio.run(AsyncClient(url).once(name, job, every=YEAR)).value is True


def test_the_lock_of_a_handler_has_the_type_of_its_client(client: Client, url: str, name: str) -> None:
    losses: list[bool] = []

    async def handle(_: bramble.Record, context: bramble.AsyncConsumerContext) -> None:
        losses.append(await context.lock.wait_lost(0))

    client.create_log(name)
    client.append(name, "a")
    client.consume(name, "a", lambda _, context: losses.append(context.lock.wait_lost(0)), follow=False)
    client.once(name, lambda context: losses.append(context.lock.wait_lost(0)), every=YEAR)
    asyncio.run(AsyncClient(url).consume(name, "b", handle, follow=False))
    assert losses == [False] * 3


def test_a_blocking_lock_runs_a_coroutine_on_loss(client: Client, name: str) -> None:
    notified = threading.Event()

    async def on_lost(_: bramble.Lock) -> None:
        await asyncio.sleep(0.001)
        notified.set()

    client.lock(name, ttl=SHORTEST_TTL_S, on_lost=on_lost).acquire()
    client.force_release(name)
    assert notified.wait(WAIT_TIMEOUT_S)


def test_an_on_lost_that_yields_is_reported(client: Client, name: str, caplog: pytest.LogCaptureFixture) -> None:
    lock = client.lock(name, ttl=SHORTEST_TTL_S, on_lost=generator)
    assert "will never run" in caplog.text
    lock.acquire()
    client.force_release(name)
    eventually(lambda: "returned a generator" in caplog.text)
