"""Follows a state by polling, because a watch cannot distinguish a quiet cluster from a lost connection in time.

Invariant: while the caller waits for the next state, the last one is either unknown or was confirmed within `timeout`,
not counting the time that the caller spent on it.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Generic

from .._base._arguments import milliseconds_of
from .._base._errors import Unavailable
from .._base._runtime import Runtime, T, now

_POLL_S = 0.25


class Observer(Generic[T]):
    def __init__(
        self, runtime: Runtime, read: Callable[[float], Awaitable[T | None]], unknown: T, timeout: float
    ) -> None:
        """`read` returns the current state, or raises Unavailable by the deadline that it is given.

        Before the first state, it may return None, to decide at the next poll.
        """
        if milliseconds_of(timeout, "timeout") < 100:
            raise ValueError(f"timeout must be at least 0.1 seconds, not {timeout}")
        self._runtime = runtime
        self._read = read
        self._unknown = unknown
        self._timeout = timeout
        self._reported: T | None = None
        self._has_read = False
        self._valid_for = timeout

    async def next(self) -> T:
        expires_at = now() + self._valid_for
        while True:
            if self._has_read:
                await self._runtime.sleep(min(_POLL_S, self._timeout / 4))
            self._has_read = True
            sent_at = now()
            state = await self._read_until(expires_at)
            expires_at = (now() if state is self._unknown else sent_at) + self._timeout
            if state is not None and state != self._reported:
                self._reported, self._valid_for = state, expires_at - now()
                return state

    async def _read_until(self, deadline: float) -> T | None:
        try:
            state = await self._read(deadline) if now() < deadline else self._unknown
        except Unavailable:
            return self._unknown
        # After a pause of this process, the response may be old.
        return state if now() < deadline else self._unknown
