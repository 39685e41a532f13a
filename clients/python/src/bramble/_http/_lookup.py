"""Resolves host names within a timeout.

getaddrinfo has no timeout and cannot be cancelled, so it runs in a daemon thread. asyncio's own thread pool would delay
the end of the program.
"""

from __future__ import annotations

import contextlib
import socket
import threading
from collections.abc import Sequence
from typing import Any

from .._base._runtime import Flag, PerProcess, Runtime, now

# How long a result that came too late for its attempt is kept for the next one.
_LOOKUP_KEPT_S = 30.0


class _Lookup:
    def __init__(self, host: str, port: int) -> None:
        self.result: Sequence[Any] | Exception | None = None
        self.expires_at = float("inf")
        self.waiters: set[Flag] = set()
        threading.Thread(target=self._run, args=(host, port), name="bramble-lookup", daemon=True).start()

    def _run(self, host: str, port: int) -> None:
        try:
            self.result = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
        except Exception as error:
            self.result = error
        self.expires_at = now() + _LOOKUP_KEPT_S
        for waiter in self.waiters.copy():
            waiter.set()


_lookups: PerProcess[dict[tuple[str, int], _Lookup]] = PerProcess(dict)


async def resolve_host(runtime: Runtime, host: str, port: int, timeout: float) -> Sequence[Any]:
    """Returns the result of getaddrinfo. Attempts share a pending lookup, so a slow name resolves for a later one."""
    with contextlib.suppress(socket.gaierror):
        return socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)
    lookups = _lookups.get()
    lookup = lookups.get((host, port))
    if lookup is None or lookup.expires_at < now():
        try:
            lookup = lookups[host, port] = _Lookup(host, port)
        except RuntimeError:  # No thread can start while the interpreter exits, when the client releases its locks.
            return socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    done = runtime.flag()
    lookup.waiters.add(done)
    try:
        if lookup.result is None:
            await done.wait(timeout)
    finally:
        lookup.waiters.discard(done)
    if lookup.result is None:
        raise TimeoutError(f"the host name did not resolve within {timeout:.3g} s")
    lookups.pop((host, port), None)
    if isinstance(lookup.result, Exception):
        raise lookup.result
    return lookup.result
