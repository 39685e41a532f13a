"""Calls that end early: by a signal handler, a `stop` event, a cancellation or a time limit."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import itertools
import signal
import sys
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from types import FrameType
from typing import Any

import pytest
from support import WAIT_TIMEOUT_S, Relay, eventually

import bramble
from bramble import Client

YEAR = 366 * 86_400
LOCK_FILES = ("_lock.py", "_lease.py", "_semaphore.py", "_elections.py", "_services.py", "_client.py")


def is_interrupted_at(step: int, make: Callable[[], Any]) -> bool:
    """Raises at the start of a function that the locking code calls, which is where Python runs signal handlers."""
    steps = itertools.count()

    def trace(frame: FrameType, *_: object) -> None:
        caller = frame.f_back.f_code if frame.f_back else frame.f_code
        is_locking = caller.co_filename.endswith(LOCK_FILES) or caller.co_name == "run_blocking"
        if is_locking and frame.f_code.co_name != "close" and next(steps) == step:
            raise KeyboardInterrupt

    try:
        sys.settrace(trace)
        with make():
            sys.settrace(None)
    except KeyboardInterrupt:
        return True
    return False


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
@pytest.mark.parametrize("kind", ["lock", "semaphore", "campaign", "register"])
def test_an_interrupt_at_any_step_of_the_entry_leaves_nothing_held(client: Client, name: str, kind: str) -> None:
    lock, semaphore = client.lock(name, WAIT_TIMEOUT_S, ttl=600), client.semaphore(name, 2, ttl=600)
    makers: dict[str, Callable[[], object]] = {
        "lock": lambda: lock,
        "semaphore": lambda: semaphore,
        "campaign": lambda: client.campaign(name, "a", ttl=600),
        "register": lambda: client.register(name, "a", ttl=600),
    }
    step = 0
    while is_interrupted_at(step, makers[kind]):
        assert [one for one in client.locks() if one.name.startswith(name)] == [], step
        step += 1
    gc.collect()
    assert step > 20


def test_a_timeout_from_a_signal_handler_is_not_taken_for_a_network_error(client: Client, name: str) -> None:
    def on_alarm(_number: int, _frame: object) -> None:
        raise TimeoutError("the task's limit")

    previous = signal.signal(signal.SIGALRM, on_alarm)
    try:
        with client.lock(name):
            for wait in (client.lock(name, WAIT_TIMEOUT_S).acquire, client.watch(name).__next__):
                with pytest.raises(TimeoutError, match="task's limit"):  # noqa: PT012
                    signal.setitimer(signal.ITIMER_REAL, 0.3)
                    wait()
    finally:
        signal.signal(signal.SIGALRM, previous)


@pytest.mark.parametrize("is_cut_off", [False, True])
def test_another_thread_stops_every_wait(client: Client, relay: Relay, name: str, is_cut_off: bool) -> None:
    stop = threading.Event()
    relay.drops_responses = is_cut_off
    client.create_log(name)
    with ThreadPoolExecutor(8) as pool, Client(relay.url, timeout=600) as far, client.campaign(name, "first"):
        streams = [call(name, stop=stop) for call in (far.watch, far.follow, far.observe, far.watch_service)]
        calls: list[Any] = [pool.submit(lambda one: list(one), stream) for stream in streams]
        calls.append(pool.submit(far.consume, name, "c", print, stop=stop))
        campaign = pool.submit(far.campaign, name, "second", ttl=600, stop=stop)
        eventually(lambda: any(one.waiters for one in client.locks() if one.name == name))
        stop.set()
        assert [call.exception(WAIT_TIMEOUT_S) for call in calls] == [None] * 5
        assert isinstance(campaign.exception(WAIT_TIMEOUT_S), bramble.Stopped)
        eventually(lambda: not any(one.waiters for one in client.locks() if one.name == name))


def test_a_job_that_returns_after_its_stop_event_has_failed(client: Client, name: str) -> None:
    stop = threading.Event()
    with pytest.raises(bramble.Stopped):
        client.once(name, lambda _: stop.set(), every=YEAR, stop=stop)
    assert client.once(name, lambda _: 7, every=YEAR, time_limit=WAIT_TIMEOUT_S)[-2:] == (2, 7)


def test_a_coroutine_that_hides_its_cancellation_is_not_done(url: str, name: str) -> None:
    async def main() -> None:
        client, started = bramble.AsyncClient(url), asyncio.Event()

        async def job(_: object) -> None:
            started.set()
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.sleep(600)

        call = asyncio.create_task(client.once(name, job, every=YEAR))
        await started.wait()
        call.cancel()
        await asyncio.wait([call])
        assert call.cancelled()
        with pytest.raises(bramble.TimeLimitExceeded):
            await client.once(name, job, every=YEAR, time_limit=0.05)
        assert (await client.jobs(name))[0].last_run[-2:] == ("failed", 124)
        assert [change async for change in client.watch(name, stop=started)] == []

    asyncio.run(main())
