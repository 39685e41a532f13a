"""The asynchronous iterator of followers and watchers. Unlike an async generator, it survives a cancellation."""

from __future__ import annotations

import asyncio
import contextlib
import functools
from collections.abc import Callable, Coroutine
from typing import Any, Generic

from ._errors import Stopped
from ._interrupts import StopSignal, unless_stopped
from ._runtime import T, ignore_outcome


class AsyncStream(Generic[T]):
    """A cancelled wait, such as a timeout of asyncio.wait_for, loses nothing: the next one gets the item."""

    def __init__(
        self, read: Callable[[], Coroutine[Any, Any, T]], close: Callable[[], None], stop: StopSignal | None = None
    ) -> None:
        self._read = functools.partial(unless_stopped, stop, read)
        self._close = close
        self._reading: asyncio.Task[T] | None = None
        self._is_closed = False

    def __aiter__(self) -> AsyncStream[T]:
        return self

    async def __anext__(self) -> T:
        while not self._is_closed:
            if self._reading is None:
                self._reading = asyncio.create_task(self._read())
                self._reading.add_done_callback(ignore_outcome)
            reading = self._reading
            await asyncio.wait([reading])
            if reading is self._reading:  # Otherwise another task has taken this item, or closed the stream.
                self._reading = None
                try:
                    return reading.result()
                except Stopped:
                    self._stop()
        raise StopAsyncIteration

    async def aclose(self) -> None:
        """Closes the connection and ends the iteration."""
        self._stop()

    def _stop(self) -> None:
        self._is_closed = True
        reading, self._reading = self._reading, None
        close = self._close
        if reading is None or reading.done():
            close()
            return
        # The socket must stay open until the task has unregistered it from the loop.
        reading.add_done_callback(lambda _: close())
        with contextlib.suppress(RuntimeError):  # The loop is closed.
            reading.get_loop().call_soon_threadsafe(reading.cancel)

    __del__ = _stop
