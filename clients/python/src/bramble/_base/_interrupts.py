"""How a wait ends early: by a `stop` event that another thread sets, or by an exception from a signal handler."""

from __future__ import annotations

import contextvars
import itertools
import traceback
from collections.abc import Awaitable, Callable
from typing import Protocol

from ._errors import Stopped, own_problem
from ._runtime import T

STOP_CHECK_S = 0.25


class StopSignal(Protocol):
    def is_set(self) -> bool: ...


#: The event that ends the network waits of the current thread or task.
CURRENT_STOP: contextvars.ContextVar[StopSignal | None] = contextvars.ContextVar("bramble stop", default=None)


def check_stop(stop: StopSignal | None) -> None:
    if stop is not None and stop.is_set():
        raise Stopped(own_problem("wait-cancelled", "The call was stopped by its stop event"))


async def unless_stopped(stop: StopSignal | None, wait: Callable[[], Awaitable[T]]) -> T:
    """Raises Stopped soon after `stop` is set. `wait` must not start a background task, which would inherit `stop`."""
    if stop is None:
        return await wait()
    check_stop(stop)
    outer = CURRENT_STOP.get()
    try:
        CURRENT_STOP.set(stop)
        return await wait()
    finally:
        CURRENT_STOP.set(outer)


def is_from_signal_handler(error: BaseException) -> bool:
    """Whether a signal handler raised the error, such as `sys.exit(0)` on SIGTERM or TimeoutError on SIGALRM.

    Python calls a handler with the frame that it interrupts, which is the previous one in the traceback.
    """
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    for interrupted, frame in itertools.pairwise(frames):
        for value in list(frame.f_locals.values()):
            if value is interrupted or (type(value) is tuple and value and value[-1] is interrupted):
                return True
    return False
