"""Ends the `with` blocks of abandoned streaming responses.

When its client leaves, Starlette drops a response's generator without closing it. Only the garbage collector then ends
the generator's blocks, and an idle server never starts it. The lock would be renewed for nobody.
"""

from __future__ import annotations

import gc
import inspect
import sys
import time

from .._base._runtime import now

_FRAMEWORKS = ("starlette", "fastapi", "sse_starlette")
_COLLECTION_PAUSE_MIN_S = 1.0
_COLLECTION_PAUSE_MAX_S = 60.0
# Between these limits, collections take a hundredth of a processor's time.
_PAUSE_PER_COLLECTION = 100


def is_in_streaming_response() -> bool:
    """Whether the caller runs inside a generator that one of the frameworks iterates."""
    frame = sys._getframe() if "starlette" in sys.modules else None
    while frame is not None and (outer := frame.f_back) is not None:
        is_generator = frame.f_code.co_flags & (inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR)
        if is_generator and str(outer.f_globals.get("__name__")).partition(".")[0] in _FRAMEWORKS:
            return True
        frame = outer
    return False


class Collector:
    def __init__(self) -> None:
        self._next_at = 0.0

    def collect(self) -> None:
        began = now()
        if gc.isenabled() and began >= self._next_at:
            self._next_at = began + _COLLECTION_PAUSE_MIN_S
            # The elapsed time would also count the release that a collection causes, and any wait for the processor.
            cpu_before_s = time.thread_time()
            gc.collect()
            self._next_at += min(_PAUSE_PER_COLLECTION * (time.thread_time() - cpu_before_s), _COLLECTION_PAUSE_MAX_S)


COLLECTOR = Collector()
