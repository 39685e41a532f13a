"""The blocking client."""

from __future__ import annotations

import functools
import os
from collections.abc import Callable, Coroutine, Generator, Iterable
from typing import TYPE_CHECKING, Any

from ._followers import KeyWatcher, LogFollower
from ._gateways import Gateways
from ._lock import Lock
from ._operations import Operations
from ._results import Change, Record
from ._runtime import BlockingRuntime, T, run_blocking
from ._semaphore import Semaphore
from ._settings import DEFAULT_URL, Settings

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec

    P = ParamSpec("P")


def _blocking(
    method: Callable[Concatenate[Operations, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[Client, P], T]:
    """A method of Client with the signature and the documentation of an operation."""

    def call(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return run_blocking(method(self._operations, *args, **kwargs))

    functools.update_wrapper(call, method)
    call.__qualname__ = f"Client.{method.__name__}"
    return call


class Client:
    """A client of a bramble cluster. Threads may share it, and it keeps working in a forked child.

    gateways: one URL or several; the client fails over between them.
    token: the API token.
    timeout: for how many seconds a request is retried.
    cafile: the CA certificates for https URLs, in place of the system's.
    name: how lock lists show this client; by default the program's name.
    watchdog: whether a helper process releases this process's locks when it dies.
    """

    def __init__(
        self,
        gateways: str | Iterable[str] = DEFAULT_URL,
        token: str | None = None,
        timeout: float = 30,
        cafile: str | os.PathLike[str] | None = None,
        name: str | None = None,
        *,
        watchdog: bool = True,
    ) -> None:
        self._gateways = Gateways(Settings(gateways, token, timeout, cafile, name), BlockingRuntime())
        self._operations = Operations(self._gateways)
        self._has_watchdog = watchdog

    get = _blocking(Operations.get)
    entry = _blocking(Operations.entry)
    keys = _blocking(Operations.keys)
    entries = _blocking(Operations.entries)
    put = _blocking(Operations.put)
    add = _blocking(Operations.add)
    delete = _blocking(Operations.delete)
    compare_and_swap = _blocking(Operations.compare_and_swap)
    transaction = _blocking(Operations.transaction)
    create_log = _blocking(Operations.create_log)
    set_retention = _blocking(Operations.set_retention)
    append = _blocking(Operations.append)
    read = _blocking(Operations.read)
    logs = _blocking(Operations.logs)
    trim_log = _blocking(Operations.trim_log)
    delete_log = _blocking(Operations.delete_log)
    locks = _blocking(Operations.locks)
    force_release = _blocking(Operations.force_release)
    status = _blocking(Operations.status)

    def watch(
        self, prefix: str = "", *, since: int | None = None, known: Iterable[str] = ()
    ) -> Generator[Change, None, None]:
        """Yields the keys that start with `prefix`, and then each change.

        With `since`, it yields only the changes after that revision. Pass the keys that you have as `known`, to learn
        of their deletion even if the servers have compacted it.
        """
        watcher = KeyWatcher(self._operations, prefix, since, known)
        try:
            while True:
                yield run_blocking(watcher.next())
        finally:
            watcher.stream.close()

    def follow(
        self, log: str, after: str | int | None = None, last: int | None = None, *, start: int | None = None
    ) -> Generator[Record, None, None]:
        """Yields the records of a log, and then each new one.

        It begins after the record whose `id` or offset is `after`. Without that, it begins `last` records before the
        end, at the offset `start`, or with the oldest record.
        """
        follower = LogFollower(self._operations, log, after, last, start)
        try:
            while True:
                yield run_blocking(follower.next())
        finally:
            follower.stream.close()

    def lock(
        self,
        name: str,
        wait: float | None = None,
        shared: bool = False,
        slots: int | None = None,
        ttl: float = 10,
        *,
        on_lost: Callable[[Lock], object] | None = None,
    ) -> Lock:
        """A lock that is not yet acquired.

        wait: for how many seconds `with` waits before it raises LockTimeout; by default without limit.
        shared: other shared holders may hold the lock too. slots: so many holders may hold it at a time.
        ttl: after how many seconds the lock passes on if this process stalls or is cut off.
        on_lost: called with the lock, on another thread, as soon as it is lost.
        """
        return Lock(self, name, wait, shared, slots, ttl, on_lost=on_lost)

    def semaphore(
        self,
        name: str,
        slots: int,
        wait: float | None = None,
        ttl: float = 10,
        *,
        on_lost: Callable[[Lock], object] | None = None,
    ) -> Semaphore:
        """A semaphore with `slots` holders at a time in the whole cluster. The other arguments are those of `lock`."""
        return Semaphore(lambda: self.lock(name, wait, False, slots, ttl, on_lost=on_lost), self._gateways.runtime)

    def close(self) -> None:
        """Closes the idle connections. Locks and streams are not affected, and a later request reconnects."""
        self._gateways.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<bramble.Client {', '.join(map(str, self._gateways.settings.addresses))}>"
