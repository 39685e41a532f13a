"""Runs a job or a record handler so that work which was cancelled, or ran out of time, never counts as done."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextvars
import math
import threading
from collections.abc import Awaitable, Callable

from .._base._arguments import milliseconds_of
from .._base._errors import TimeLimitExceeded, own_problem
from .._base._runtime import AsyncioRuntime, anyio_shield, now, run_blocking
from .._locks._lock import BaseLock


def check_time_limit(time_limit: float | None) -> None:
    if time_limit is not None and milliseconds_of(time_limit, "time_limit") < 1:
        raise ValueError(f"time_limit must be positive, not {time_limit}")


async def run_work(
    work: Callable[[], Awaitable[object]],
    lock: BaseLock,
    time_limit: float | None,
    action: str,
    abandon: Callable[[], None] | None = None,
) -> object:
    """The work gets a task or thread of its own, so that it can neither hide a cancellation nor hold up the caller.

    At the limit, the lock counts as lost and a task is cancelled. The work then has half a TTL to return. Work that
    shares its lock has `abandon`, which is called instead of losing the lock.
    """
    runtime = lock._gateways.runtime
    is_asyncio = isinstance(runtime, AsyncioRuntime)
    if time_limit is None and not is_asyncio:
        return await work()
    outcome: concurrent.futures.Future[object] = concurrent.futures.Future()
    ended, token = runtime.flag(), lock.fence.token
    deadline = math.inf if time_limit is None else now() + time_limit

    async def run() -> None:
        try:
            outcome.set_result(await work())
        except BaseException as error:
            outcome.set_exception(error)
        ended.set()

    task = asyncio.create_task(run()) if is_asyncio else None
    try:
        if task is None:
            threading.Thread(target=contextvars.copy_context().run, args=(run_blocking, run()), daemon=True).start()
        while not outcome.done():
            if now() >= deadline:
                detail = f"{action}: it exceeded its time limit of {time_limit:g} s"
                raise TimeLimitExceeded(own_problem("none", detail, in_doubt=True))
            await ended.wait(deadline - now())
    except GeneratorExit:
        raise
    except BaseException as error:
        # asyncio.run cancels all tasks, and a second cancellation would interrupt the work's cleanup.
        if task is not None and not getattr(task, "cancelling", int)():
            task.cancel()
        if task is not None and isinstance(error, asyncio.CancelledError):
            with anyio_shield():
                await asyncio.gather(task, return_exceptions=True)
        else:
            if abandon is not None:
                abandon()
            else:
                detail = f'Lock "{lock.name}" is lost: its work was abandoned'
                lock._refused(token, own_problem("lease-ended", detail, 409))
            await ended.wait(lock._options.ttl / 2)
        raise
    return outcome.result()
