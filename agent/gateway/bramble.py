# Generated from clients/python by bundle.py: edit the package, not this file. MIT License.
"""A client for bramble's HTTP gateways: distributed locks, append-only logs and keys.

    import bramble

    client = bramble.Client(["http://10.0.0.11:7780", "http://10.0.0.12:7780"], token="...")
    with client.lock("files") as lock:
        client.append("file_7", "hello", lock=lock)
    for record in client.follow("file_7"):
        print(record.offset, record.text)

AsyncClient has the same methods for asyncio. Both need only the standard library of Python 3.9 or later.
"""

from __future__ import annotations

import asyncio
import base64
import calendar
import collections
import concurrent.futures
import contextlib
import contextvars
import datetime
import errno
import functools
import inspect
import itertools
import json
import logging
import math
import operator
import os
import re
import select
import socket
import ssl
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Generator, Iterable, Mapping, Sequence
from typing import Any, Generic, Literal, NamedTuple, NoReturn, Protocol, TYPE_CHECKING, TypeVar, Union, cast
from urllib.parse import quote, urlsplit


# ----------------------------------------------------------------------------------------------------------------------
# The errors that the client raises, and the problem details (RFC 9457) inside them.

class Error(Exception):
    """A request failed.

    `reason` names the cause for programs, `status` is the HTTP status or None, and `problem` is the whole response.
    `may_have_happened` is False only if the request certainly had no effect.
    """

    def __init__(self, problem: Mapping[str, Any]) -> None:
        super().__init__(problem.get("detail") or problem.get("title") or "refused")
        self.problem: dict[str, Any] = dict(problem)
        self.status: int | None = problem.get("status")
        self.reason: str = problem.get("reason", "none")
        self.may_have_happened: bool = problem.get("mayHaveHappened", True)

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.problem,), self.__dict__


class OutcomeUnknown(Error):
    """A write was sent, and no response says whether it was executed. It may still be executed later."""


class Unavailable(Error, ConnectionError):
    """No gateway could serve the request within the timeout. The request had no effect."""


class AccessDenied(Error):
    """The API token is missing or unknown, or does not allow the request."""


class NotFound(Error):
    """The key, log or lock does not exist."""


class ComparisonFailed(Error):
    """The key does not have the expected revision or value."""


class LockLost(Error):
    """The lock has ended. Another client may hold it by now."""


class LockTimeout(Error):
    """A `with` statement or a campaign did not get its lock within `wait` seconds."""


class ClockError(Error):
    """A periodic job was not run: the clock is outside the years 2026 to 2099, or before the last 16 periods run."""


class Stopped(Error):
    """The call's `stop` event was set before the call had succeeded."""


class TimeLimitExceeded(Error):
    """A job or a record handler exceeded its `time_limit`, so its work does not count as done."""


def own_problem(reason: str, detail: str, status: int | None = None, *, in_doubt: bool = False) -> dict[str, Any]:
    """Problem details for a failure that no gateway reported."""
    return {"status": status, "code": None, "reason": reason, "detail": detail, "mayHaveHappened": in_doubt}


def refusal(problem: Mapping[str, Any]) -> Error:
    """The error for a request that had no effect."""
    status = problem.get("status")
    kind: type[Error] = Error
    if problem["reason"] == "proxy":
        pass  # A proxy's status says nothing about keys or API tokens.
    elif status in (401, 403):
        kind = AccessDenied
    elif status == 404 and problem["reason"] != "no-such-route":
        kind = NotFound
    elif status == 412:
        kind = ComparisonFailed
    return kind(dict(problem, mayHaveHappened=False))


# ----------------------------------------------------------------------------------------------------------------------
# How the client waits: by blocking the thread, or on an asyncio event loop.
#
# All logic is written once, as coroutines that wait only through a Runtime. The blocking runtime never suspends a
# coroutine, so `run_blocking` completes it in one step, without an event loop.

T = TypeVar("T")

# Longer waits overflow the system calls. Callers that wait longer check their condition in a loop.
_WAIT_MAX_S = 86_400.0
_BOOTTIME: int | None = getattr(time, "CLOCK_MONOTONIC_RAW" if sys.platform == "darwin" else "CLOCK_BOOTTIME", None)


def now() -> float:
    """Monotonic seconds. On Linux and macOS they include a suspend, during which leases keep expiring."""
    return time.monotonic() if _BOOTTIME is None else time.clock_gettime(_BOOTTIME)


def run_blocking(coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        coroutine.send(None)
    except StopIteration as end:
        return cast(T, end.value)
    raise AssertionError("a coroutine of the blocking runtime was suspended")


class PerProcess(Generic[T]):
    """State that a forked child must not share with its parent. The child gets a new value."""

    def __init__(self, create: Callable[[], T]) -> None:
        self._create = create
        self._values = {os.getpid(): create()}

    def __reduce__(self) -> tuple[Any, ...]:
        """multiprocessing pickles a client for a child that it does not fork."""
        return PerProcess, (self._create,)

    def get(self) -> T:
        pid = os.getpid()
        if pid not in self._values:
            self._values.setdefault(pid, self._create())
            for other in set(self._values) - {pid}:
                self._values.pop(other, None)
        return self._values[pid]


class Flag(Protocol):
    """An event that is set once, from any thread."""

    def set(self) -> None: ...
    async def wait(self, timeout: float) -> None: ...


class Runtime(Protocol):
    def flag(self) -> Flag: ...
    def caller(self) -> object:
        """Identifies the current thread or task."""

    def spawn(self, work: Coroutine[Any, Any, None], name: str) -> None: ...
    async def finish(self, cleanup: Coroutine[Any, Any, T]) -> T:
        """Runs `cleanup` to its end, even if the caller is cancelled."""

    async def linger(self, work: Coroutine[Any, Any, T], seconds: float) -> T:
        """Runs `work`. If the caller is cancelled, `work` gets so many seconds to end first."""

    async def sleep(self, seconds: float) -> None: ...
    async def ready(self, sock: socket.socket, writing: bool, timeout: float) -> bool:
        """Waits until the socket is readable or writable. Returns False after the timeout."""


class _ThreadFlag:
    def __init__(self) -> None:
        self._event = threading.Event()

    def set(self) -> None:
        self._event.set()

    async def wait(self, timeout: float) -> None:
        self._event.wait(min(timeout, _WAIT_MAX_S))


class BlockingRuntime:
    def flag(self) -> Flag:
        return _ThreadFlag()

    def caller(self) -> object:
        return threading.get_ident()

    def spawn(self, work: Coroutine[Any, Any, None], name: str) -> None:
        threading.Thread(target=run_blocking, args=(work,), name=name, daemon=True).start()

    async def finish(self, cleanup: Coroutine[Any, Any, T]) -> T:
        return await cleanup

    async def linger(self, work: Coroutine[Any, Any, T], seconds: float) -> T:
        return await work

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    async def ready(self, sock: socket.socket, writing: bool, timeout: float) -> bool:
        timeout = min(timeout, _WAIT_MAX_S)
        if not hasattr(select, "poll"):
            return any(select.select([] if writing else [sock], [sock] if writing else [], [sock], timeout))
        poll = select.poll()
        poll.register(sock, select.POLLOUT if writing else select.POLLIN)
        return bool(poll.poll(timeout * 1000))


def _settle(future: asyncio.Future[bool], result: bool) -> None:
    if not future.done():
        future.set_result(result)


def ignore_outcome(task: asyncio.Future[Any]) -> None:
    """Keeps asyncio from logging the exception of a task that nothing awaits."""
    if not task.cancelled():
        task.exception()


class _LoopFlag:
    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._future: asyncio.Future[bool] = self._loop.create_future()

    def set(self) -> None:
        with contextlib.suppress(RuntimeError):  # The loop is closed, so nothing waits.
            self._loop.call_soon_threadsafe(_settle, self._future, True)

    async def wait(self, timeout: float) -> None:
        await asyncio.wait([self._future], timeout=min(timeout, _WAIT_MAX_S))


class AsyncioRuntime:
    """Sockets are registered with the loop only while a task waits, so a client outlives any one loop."""

    def __init__(self) -> None:
        self._tasks: set[asyncio.Task[Any]] = set()

    def flag(self) -> Flag:
        return _LoopFlag()

    def caller(self) -> object:
        return asyncio.current_task()

    def spawn(self, work: Coroutine[Any, Any, None], name: str) -> None:
        self._start(work).set_name(name)

    async def finish(self, cleanup: Coroutine[Any, Any, T]) -> T:
        return await asyncio.shield(self._start(cleanup))

    async def linger(self, work: Coroutine[Any, Any, T], seconds: float) -> T:
        task = self._start(work)
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError:
            task.add_done_callback(ignore_outcome)
            try:
                await asyncio.wait([task], timeout=seconds)
            finally:
                task.cancel()
            raise
        return task.result()

    def _start(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        task = asyncio.create_task(work)
        self._tasks.add(task)  # The loop keeps only weak references.
        task.add_done_callback(self._tasks.discard)
        return task

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def ready(self, sock: socket.socket, writing: bool, timeout: float) -> bool:
        loop = asyncio.get_running_loop()
        add, remove = (loop.add_writer, loop.remove_writer) if writing else (loop.add_reader, loop.remove_reader)
        future: asyncio.Future[bool] = loop.create_future()
        descriptor = sock.fileno()
        add(descriptor, _settle, future, True)
        timer = loop.call_later(min(timeout, _WAIT_MAX_S), _settle, future, False)
        try:
            return await future
        finally:
            timer.cancel()
            remove(descriptor)


# ----------------------------------------------------------------------------------------------------------------------
# How a wait ends early: by a `stop` event that another thread sets, or by an exception from a signal handler.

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
    for interrupted, frame in zip(frames, frames[1:]):
        for value in list(frame.f_locals.values()):
            if value is interrupted or (type(value) is tuple and value and value[-1] is interrupted):
                return True
    return False


# ----------------------------------------------------------------------------------------------------------------------
# The asynchronous iterator of followers and watchers. Unlike an async generator, it survives a cancellation.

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


# ----------------------------------------------------------------------------------------------------------------------
# Checks the caller's arguments and encodes them for a request.

def body_of(data: object, name: str) -> bytes:
    if isinstance(data, str):
        return data.encode("utf-8")
    if isinstance(data, (bytes, bytearray, memoryview)):
        return bytes(data)
    raise TypeError(f"{name} must be str or bytes, not {type(data).__name__}")


def text_of(text: object, name: str) -> str:
    if not isinstance(text, str):
        raise TypeError(f"{name} must be str, not {type(text).__name__}")
    return text


def milliseconds_of(seconds: float, name: str) -> int:
    if isinstance(seconds, bool) or not hasattr(seconds, "__float__"):
        raise TypeError(f"{name} must be a number of seconds, not {type(seconds).__name__}")
    if not 0 <= seconds < math.inf:
        raise ValueError(f"{name} must be a finite number of seconds from 0, not {seconds}")
    return round(seconds * 1000)


def duration_of(seconds: float | None, name: str) -> str | None:
    return None if seconds is None else f"{milliseconds_of(seconds, name)}ms"


def condition_of(revision: int | None) -> dict[str, str]:
    if revision is None:
        return {}
    return {"If-None-Match": "*"} if revision == 0 else {"If-Match": f'"{operator.index(revision)}"'}


def has_dot_segment(name: str) -> bool:
    """A proxy may resolve "." and ".." in a path, even encoded ones, and so send the request to another route."""
    return isinstance(name, str) and not {".", ".."}.isdisjoint(name.split("/"))


def path_of(collection: str, name: str) -> str:
    """The path of a key, log or lock."""
    text_of(name, "the name of a key, log or lock")
    is_dotted_lock = collection == "locks" and has_dot_segment(name) and not name.startswith(".")
    if not name or (has_dot_segment(name) and not is_dotted_lock):
        reason = "bad-key" if collection == "kv" else "bad-name"
        raise Error(own_problem(reason, f"{name!r} is not a valid name of a key, log or lock", 400))
    # Some proxies refuse an encoded slash, and others merge two slashes. So only such names encode theirs.
    keeps_slashes = collection != "logs" and "" not in name.split("/") and not is_dotted_lock
    return f"/v1/{collection}/{quote(name, safe='/' if keeps_slashes else '')}"


def with_query(path: str, query: Mapping[str, object]) -> str:
    """Appends parameters. None and False are left out."""
    for name, value in query.items():
        if value is not None and value is not False:
            text = "true" if value is True else quote(str(value), safe="")
            path += f"{'&' if '?' in path else '?'}{name}={text}"
    return path


def header_lines(headers: Mapping[str, str]) -> bytes:
    for name, value in headers.items():
        if not value.isprintable():
            # The value may be a secret, so the message leaves it out.
            raise ValueError(f"the value for the header {name} contains a control character")
    return "".join(f"{name}: {value}\r\n" for name, value in headers.items()).encode("utf-8")


# ----------------------------------------------------------------------------------------------------------------------
# Resolves host names within a timeout.
#
# getaddrinfo has no timeout and cannot be cancelled, so it runs in a daemon thread. asyncio's own thread pool would delay
# the end of the program.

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


# ----------------------------------------------------------------------------------------------------------------------
# A client's configuration, checked once. No message here quotes a URL or the API token: either may hold a secret.

DEFAULT_URL = "http://127.0.0.1:7780"
_DEFAULT_TIMEOUT_S = 30.0


class Address(NamedTuple):
    host: str
    port: int
    is_tls: bool
    #: The value of the Host header.
    authority: str
    #: The path below which a proxy serves the gateway, without a final slash.
    prefix: str

    def __str__(self) -> str:
        return f"{'https' if self.is_tls else 'http'}://{self.authority}{self.prefix}"


class Settings:
    def __init__(
        self,
        gateways: str | Iterable[str],
        token: str | None,
        timeout: float | None,
        cafile: str | os.PathLike[str] | None,
        name: str | None,
    ) -> None:
        urls = [gateways] if isinstance(gateways, str) else list(gateways)
        if not urls:
            raise ValueError("gateways must contain at least one URL")
        if timeout is not None and not 0 < timeout <= math.inf:
            raise ValueError(f"timeout must be a positive number of seconds, not {timeout}")
        self.addresses = [_address(url, f"gateway URL {at + 1}") for at, url in enumerate(urls)]
        self.timeout = _DEFAULT_TIMEOUT_S if timeout is None else timeout
        self.has_explicit_timeout = timeout is not None
        self.cafile = None if cafile is None else os.path.abspath(cafile)
        self._tls: ssl.SSLContext | None = None
        self.tls()  # Report an unusable cafile now.
        self._token = None if token is None else _api_token(token)
        self.headers = {"Bramble-Client": _holder_name(name)}
        if self._token:
            self.headers["Authorization"] = f"Bearer {self._token}"

    def __getstate__(self) -> dict[str, object]:
        return {**self.__dict__, "_tls": None}

    def tls(self) -> ssl.SSLContext | None:
        """gevent replaces the classes of `ssl`, and a context from before that no longer works."""
        if not isinstance(self._tls, ssl.SSLContext) and any(address.is_tls for address in self.addresses):
            self._tls = ssl.create_default_context(cafile=self.cafile)
        return self._tls

    def redact(self, text: str) -> str:
        """Removes the API token and lease secrets from text that a peer may have echoed."""
        text = re.sub(r"(?<=/leases/)[0-9a-f]{32}", "[hidden]", text)
        return text.replace(self._token, "[hidden]") if self._token else text


def _address(url: str, label: str) -> Address:
    if not isinstance(url, str):
        raise TypeError(f"{label} must be str, not {type(url).__name__}")
    if "@" in url:
        raise ValueError(f"{label} contains a user or password: pass the API token as token=")
    try:
        parts = urlsplit(url.strip())
        host, port, authority = parts.hostname, parts.port, parts.netloc.encode("idna").decode("ascii")
    except ValueError:
        host = None
    if not host or parts.scheme not in ("http", "https") or re.search(r"[\s,]", authority):
        raise ValueError(f"{label} must have the form http://HOST:PORT or https://HOST:PORT; pass several as a list")
    if parts.query or parts.fragment:
        raise ValueError(f"{label} must not have a query or a fragment")
    is_tls = parts.scheme == "https"
    prefix = quote(parts.path.rstrip("/"), safe="/%")
    # Programs pass the API's base URL, too. Every request adds its own /v1.
    prefix = re.sub(r"/v1$", "", prefix)
    return Address(host, port or (443 if is_tls else 80), is_tls, authority, prefix)


def _api_token(token: str) -> str:
    if not isinstance(token, str):
        raise TypeError(f"token must be str, not {type(token).__name__}")
    token = token.lstrip("\ufeff").strip()  # A token that was read from a file may have a BOM and a line end.
    if not re.fullmatch(r"[!-~]*", token):
        raise ValueError("token contains a space, a control character or a character outside ASCII")
    return token


def _holder_name(name: str | None) -> str:
    if name is None:
        name = os.path.basename(sys.argv[0]) if getattr(sys, "argv", None) else ""
    printable = "".join(character if character.isprintable() else " " for character in name)
    return " ".join(printable.split()) or "python"


# ----------------------------------------------------------------------------------------------------------------------
# One HTTP/1.1 connection (RFC 9112) on a non-blocking socket.
#
# The standard library has no HTTP client for asyncio, and this one serves both runtimes. Every failure is an OSError.
# No message quotes what the peer sent, since that may echo the API token.

_HEAD_BYTES_MAX = 65_536
_RECEIVE_BYTES = 65_536
# A gateway closes a connection that is idle for 30 s. A request must not race with that.
_IDLE_MAX_S = 20.0
_STATUS_LINE = re.compile(r"HTTP/1\.([01]) (\d{3})\b")
_CHUNK_LINE = re.compile(rb"([0-9a-fA-F]{1,15})[ \t]*(?:;|$)")
_WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


class Connection:
    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._socket: socket.socket | None = None
        self._buffer = bytearray()
        self._is_chunked = False
        # The bytes that remain of the body or of its current chunk; infinite if the body ends with the connection.
        self._left: float = 0
        self._keeps_alive = False
        self._used_at = 0.0
        #: How long one wait for the peer may take.
        self.timeout = math.inf
        #: The time at which any wait ends.
        self.deadline = math.inf
        #: Whether the current request was sent completely. If not, the peer cannot have executed it.
        self.is_sent = False
        self.status = 0
        self.headers: dict[str, str] = {}

    def close(self) -> None:
        # No shutdown(): after a fork, the other process may still use the connection.
        if self._socket is not None:
            self._socket.close()
        self._socket = None

    __del__ = close

    @property
    def is_open(self) -> bool:
        return self._socket is not None

    def is_reusable(self) -> bool:
        """Whether the last response is complete and the peer has neither closed nor sent anything since."""
        if not self._keeps_alive or self._left or self._is_chunked or self._buffer:
            return False
        try:
            self._open_socket().recv(1)
        except _WOULD_BLOCK:
            return now() - self._used_at < _IDLE_MAX_S
        except OSError as error:
            if is_from_signal_handler(error):
                raise
        return False

    async def connect(self, address: Address, tls: ssl.SSLContext | None) -> None:
        timeout = max(0, min(self.timeout, self.deadline - now()))
        *others, last = await resolve_host(self._runtime, address.host, address.port, timeout)
        for candidate in others:
            try:
                await self._connect_to(candidate, share=1 / (len(others) + 1))
                break
            except OSError as error:
                self.close()
                if is_from_signal_handler(error):
                    raise
        else:
            await self._connect_to(last, share=1)
        if address.is_tls and tls is not None:
            secure = tls.wrap_socket(self._open_socket(), server_hostname=address.host, do_handshake_on_connect=False)
            self._socket = secure
            while True:
                try:
                    return secure.do_handshake()
                except _WOULD_BLOCK as blocked:
                    await self._wait(writing=isinstance(blocked, ssl.SSLWantWriteError))

    async def _connect_to(self, candidate: Any, share: float) -> None:
        family, kind, protocol, _, target = candidate
        self._socket = sock = socket.socket(family, kind, protocol)
        sock.setblocking(False)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        code = sock.connect_ex(target)
        if code in (errno.EINPROGRESS, errno.EWOULDBLOCK):
            await self._wait(writing=True, share=share)
            code = sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if code:
            raise OSError(code, os.strerror(code))

    async def request(self, message: bytes) -> None:
        """Sends a request and reads the head of its response."""
        self._keeps_alive = False
        try:
            await self._send(message)
            self.is_sent = True
        except (BrokenPipeError, ConnectionResetError, ssl.SSLEOFError):
            pass  # A gateway refuses an oversized body before its end. That response may have arrived.
        await self._read_head()
        while self.status < 200:
            await self._read_head()

    async def read_piece(self) -> bytes:
        """The next bytes of the body; empty at its end."""
        if self._is_chunked and not self._left:
            await self._begin_chunk()
        if not self._left:
            return b""
        if not self._buffer and not await self._receive(may_end=self._left == math.inf):
            self._left = 0
            return b""
        size = int(min(self._left, len(self._buffer)))
        piece = bytes(self._buffer[:size])
        del self._buffer[:size]
        self._left -= size
        return piece

    async def read_body(self) -> bytes:
        pieces = []
        while piece := await self.read_piece():
            pieces.append(piece)
        self._used_at = now()
        return b"".join(pieces)

    async def _read_head(self) -> None:
        status_line, *lines = (await self._read_until(b"\r\n\r\n")).decode("latin-1").split("\r\n")
        match = _STATUS_LINE.match(status_line)
        if match is None:
            raise ConnectionError("the response is not HTTP/1.1")
        self.status = int(match[2])
        fields = (line.partition(":") for line in lines)
        self.headers = {name.lower(): value.strip() for name, _, value in fields}
        self._is_chunked = False
        if self.status < 200 or self.status in (204, 304):
            self._left = 0
        elif "chunked" in self.headers.get("transfer-encoding", "").lower():
            self._is_chunked, self._left = True, 0
        elif "content-length" not in self.headers:
            self._left = math.inf
        elif self.headers["content-length"].isdecimal():
            self._left = int(self.headers["content-length"])
        else:
            raise ConnectionError("the response has an invalid Content-Length")
        will_close = match[1] == "0" or "close" in self.headers.get("connection", "").lower()
        self._keeps_alive = self.is_sent and not will_close and self._left != math.inf

    async def _begin_chunk(self) -> None:
        # An empty line is the end of the previous chunk.
        match = _CHUNK_LINE.match(await self._read_until(b"\r\n") or await self._read_until(b"\r\n"))
        if match is None:
            raise ConnectionError("the response has an invalid chunk")
        self._left = int(match[1], 16)
        if not self._left:
            while await self._read_until(b"\r\n"):
                pass  # Trailer fields.
            self._is_chunked = False

    async def _read_until(self, end: bytes) -> bytes:
        while (at := self._buffer.find(end)) < 0:
            if len(self._buffer) > _HEAD_BYTES_MAX:
                raise ConnectionError("the response is not HTTP/1.1")
            await self._receive(may_end=False)
        found = bytes(self._buffer[:at])
        del self._buffer[: at + len(end)]
        return found

    async def _send(self, message: bytes) -> None:
        rest = memoryview(message)
        while rest:
            try:
                rest = rest[self._open_socket().send(rest[:_RECEIVE_BYTES]) :]
            except _WOULD_BLOCK as blocked:
                await self._wait(writing=not isinstance(blocked, ssl.SSLWantReadError))

    async def _receive(self, may_end: bool) -> bool:
        sock = self._open_socket()
        writing = False
        while True:
            if not (isinstance(sock, ssl.SSLSocket) and sock.pending()):
                await self._wait(writing)
            try:
                data = sock.recv(_RECEIVE_BYTES)
            except _WOULD_BLOCK as blocked:
                writing = isinstance(blocked, ssl.SSLWantWriteError)
                continue
            if not data and not may_end:
                raise ConnectionError("the connection closed before the response was complete")
            self._buffer += data
            return bool(data)

    async def _wait(self, writing: bool, share: float = 1) -> None:
        timeout = max(0, min(self.timeout, self.deadline - now())) * share
        stop, left = CURRENT_STOP.get(), timeout
        while True:
            check_stop(stop)
            step = left if stop is None else min(left, STOP_CHECK_S)
            if await self._runtime.ready(self._open_socket(), writing, step):
                return
            if step == left:
                raise TimeoutError(f"no response within {timeout:.3g} s")
            left -= step

    def _open_socket(self) -> socket.socket:
        if self._socket is None:
            raise ConnectionError("the connection is closed")
        return self._socket


# ----------------------------------------------------------------------------------------------------------------------
# Sends a request until a gateway responds: connection pool, failover and retries.
#
# Invariant: once an attempt of a write may have been executed, the write ends in the cluster's own response or in
# OutcomeUnknown. A later refusal by a gateway or a proxy never removes that doubt.

logger = logging.getLogger("bramble")

# A gateway that sends nothing for this long is skipped. The time doubles with each timeout of a request, so that a
# slow cluster still gets to respond.
ATTEMPT_TIMEOUT_S = 2.0
_PAUSE_FIRST_S = 0.05
_PAUSE_MAX_S = 0.5
_IDLE_CONNECTIONS_MAX = 64
_TRANSIENT_STATUSES = (None, 408, 429, 502, 503, 504)
# The state machine records these refusals (not found, comparison failed), so they are the response to every attempt.
_RECORDED_CODES = (1, 6)


def is_transient(problem: Mapping[str, Any]) -> bool:
    """Whether another gateway, or a later attempt, may succeed."""
    return problem.get("status") in _TRANSIENT_STATUSES and problem["reason"] != "version-too-low"


def lacks_client_ids(problem: Mapping[str, Any]) -> bool:
    """Whether the response comes from a gateway that is too old for numbered writes."""
    return problem["reason"] == "bad-request" and '"client-id" is unknown' in str(problem.get("detail"))


class Request(NamedTuple):
    method: str
    target: str
    headers: Mapping[str, str] = {}
    body: bytes = b""
    #: Whether an attempt without a response leaves the outcome in doubt.
    is_write: bool = False
    #: False: an attempt that may have been executed is the last one.
    is_repeatable: bool = True
    #: The caller reads the body from `Response.connection`.
    is_stream: bool = False
    #: The body has a field that a gateway without client ids would ignore.
    needs_new_gateway: bool = False
    attempt_timeout: float = ATTEMPT_TIMEOUT_S
    #: How long the gateway may delay its response on purpose.
    long_poll: float = 0
    is_transient: Callable[[Mapping[str, Any]], bool] = is_transient


class Response(NamedTuple):
    headers: Mapping[str, str]
    body: bytes
    #: When the attempt that got this response began.
    sent_at: float
    gateway: int
    connection: Connection

    def json(self) -> Any:
        return json.loads(self.body)


class _AttemptFailed(Exception):
    def __init__(self, problem: dict[str, Any], timed_out: bool = False) -> None:
        super().__init__()
        self.problem = problem
        self.timed_out = timed_out


def _empty_pools(count: int) -> list[collections.deque[Connection]]:
    return [collections.deque(maxlen=_IDLE_CONNECTIONS_MAX) for _ in range(count)]


class Gateways:
    """All threads or tasks of a client use the same gateway until it fails."""

    def __init__(self, settings: Settings, runtime: Runtime) -> None:
        self.settings = settings
        self.runtime = runtime
        self.current = 0
        self._header_lines = header_lines(settings.headers)
        self._idle = PerProcess(functools.partial(_empty_pools, len(settings.addresses)))

    def close(self) -> None:
        for idle in self._idle.get():
            idle.clear()  # A connection closes with its last reference.

    def leave(self, gateway: int) -> None:
        """Fails over. If several requests fail at one gateway, only the first moves the client."""
        self._idle.get()[gateway].clear()
        if self.current == gateway:
            self.current = (gateway + 1) % len(self.settings.addresses)

    async def wait_for_cluster(self, attempt: Callable[[], Awaitable[T]], until: float = math.inf) -> T:
        """Runs the first step of a long-running call. After a power cut, a client may boot before the cluster.

        The step is repeated through an outage until `until`, unless the caller has chosen the client's timeout.
        """
        is_reported = False
        while True:
            try:
                return await attempt()
            except Unavailable as error:
                is_refusal = error.problem.get("code") is not None
                if self.settings.has_explicit_timeout or is_refusal or now() >= until:
                    raise
                if not is_reported:
                    logger.warning("Waiting for the cluster: %s", error)
                is_reported = True
            await self.runtime.sleep(_PAUSE_FIRST_S)

    async def send(self, request: Request, parse: Callable[[Response], T], deadline: float | None = None) -> T:
        """Returns the parsed response. Retries until `deadline`, by default for the client's timeout."""
        began = now()
        deadline = began + self.settings.timeout if deadline is None else deadline
        count = len(self.settings.addresses)
        first_timeout = min(request.attempt_timeout, max(0, deadline - began - request.long_poll) / (count + 1))
        # An attempt with hardly any time would only put a write in doubt.
        last_start = deadline - min(_PAUSE_MAX_S, (deadline - began) / 10)
        in_doubt = False
        timeouts = 0
        for attempt in itertools.count(1):
            check_stop(CURRENT_STOP.get())
            gateway = self.current
            timeout = first_timeout * 2 ** min(timeouts, 4) + request.long_poll
            try:
                return await self._attempt(gateway, request, parse, timeout, deadline)
            except _AttemptFailed as failure:
                problem = failure.problem
                timeouts += failure.timed_out
            in_doubt = in_doubt or (request.is_write and problem.get("mayHaveHappened", True))
            if not request.is_transient(problem) and not (in_doubt and lacks_client_ids(problem)):
                is_recorded = problem.get("code") in _RECORDED_CODES and not problem.get("mayHaveHappened", True)
                raise _unknown(problem) if in_doubt and not is_recorded else refusal(problem)
            logger.debug("Attempt %d failed: %s", attempt, problem.get("detail"))
            self.leave(gateway)
            pause = 0 if attempt % count else min(_PAUSE_MAX_S, _PAUSE_FIRST_S * 2 ** min(attempt // count - 1, 4))
            if now() + pause >= last_start or (in_doubt and not request.is_repeatable):
                break
            await self.runtime.sleep(pause)
        raise _unknown(problem) if in_doubt else Unavailable(dict(problem, mayHaveHappened=False))

    async def _attempt(
        self, gateway: int, request: Request, parse: Callable[[Response], T], timeout: float, deadline: float
    ) -> T:
        address = self.settings.addresses[gateway]
        message = self._message(gateway, request)
        sent_at = now()
        connection = self._connection(gateway)
        connection.timeout, connection.deadline, connection.is_sent = timeout, deadline, False
        try:
            if not connection.is_open:
                await connection.connect(address, self.settings.tls())
            await connection.request(message)
            connection.deadline = math.inf  # A long body may take its time, as long as it makes progress.
            status, headers = connection.status, connection.headers
            if request.is_stream and status < 300:
                return parse(Response(headers, b"", sent_at, gateway, connection))
            body = await connection.read_body()
            if status < 300:
                result = parse(Response(headers, body, sent_at, gateway, connection))
        except BaseException as error:
            connection.close()
            if is_from_signal_handler(error):
                raise
            if isinstance(error, OSError):
                cause = error.verify_message if isinstance(error, ssl.SSLCertVerificationError) else str(error)
            elif isinstance(error, (ValueError, LookupError, TypeError, AttributeError)):
                cause = "the response is not that of a bramble gateway"
            else:
                raise
            in_doubt = request.is_write and connection.is_sent
            detail = self.settings.redact(f"{request.method} {address}{request.target.partition('?')[0]}: {cause}")
            problem = own_problem("unreachable", detail, in_doubt=in_doubt)
            raise _AttemptFailed(problem, isinstance(error, TimeoutError)) from None
        self._idle.get()[gateway].append(connection)
        if status >= 300:
            raise _AttemptFailed(self._problem(gateway, status, body))
        return result

    def _connection(self, gateway: int) -> Connection:
        idle = self._idle.get()[gateway]
        while True:
            try:
                connection = idle.pop()
            except IndexError:
                return Connection(self.runtime)
            if connection.is_reusable():
                return connection
            connection.close()

    def _message(self, gateway: int, request: Request) -> bytes:
        address = self.settings.addresses[gateway]
        length = "" if request.method == "GET" else f"Content-Length: {len(request.body)}\r\n"
        start = f"{request.method} {address.prefix}{request.target} HTTP/1.1\r\nHost: {address.authority}\r\n{length}"
        return b"".join((start.encode(), self._header_lines, header_lines(request.headers), b"\r\n", request.body))

    def _problem(self, gateway: int, status: int, body: bytes) -> dict[str, Any]:
        redact = self.settings.redact
        try:
            problem = json.loads(body)
        except ValueError:
            problem = None
        if isinstance(problem, dict) and isinstance(problem.get("reason"), str) and "mayHaveHappened" in problem:
            texts = {name: redact(problem[name]) for name in ("title", "detail") if isinstance(problem.get(name), str)}
            return {**problem, **texts, "status": status}
        # A proxy may have forwarded the request before it failed.
        text = " ".join(redact(body.decode("utf-8", "replace")).split())[:200]
        detail = f"HTTP {status} from {self.settings.addresses[gateway]}: {text}"
        return own_problem("proxy", detail, status, in_doubt=status >= 500)


def _unknown(problem: Mapping[str, Any]) -> Error:
    reason = "outcome-unknown" if problem["reason"] == "unreachable" else problem["reason"]
    detail = f"The write may or may not have been executed. Last error: {problem.get('detail')}"
    return OutcomeUnknown(dict(problem, reason=reason, detail=detail, mayHaveHappened=True))


# ----------------------------------------------------------------------------------------------------------------------
# Releases the leases of a process that has died, so that the next client need not wait for their TTL.
#
# A closed connection cannot prove a death: a proxy that restarts closes it too, while the holder lives and still relies
# on its lock. A pipe can. With its first lock, a process starts a small watchdog process and reports its leases through
# a pipe. The kernel closes the pipe when the process ends, and the watchdog then releases what is left.
#
# This only shortens the wait. If the watchdog cannot start, misses a line or is killed too, the leases expire.

# A line is "LEASE JSON" to register a lease, or "LEASE" to forget it. Imports come last, to keep the process small.
_WATCHDOG_PROGRAM = """# bramble: releases the locks of its parent process when that dies
import sys
leases = {}
for line in sys.stdin.buffer:
    lease, _, where = line.strip().partition(b" ")
    if where:
        leases[lease] = where
    else:
        leases.pop(lease, None)
if leases:
    import http.client, json, os, signal, ssl, threading, time
    signal.alarm(20)
    # The pipe also closes if a living holder closes all its descriptors. The alarm then ends this wait.
    while True:
        try:
            os.kill(int(sys.argv[1]), 0)
            if open("/proc/" + sys.argv[1] + "/stat", "rb").read().rpartition(b") ")[2][:1] == b"Z":
                break
        except ProcessLookupError:
            break
        except OSError:
            pass
        time.sleep(0.01)
def release(lease, address, headers, cafile):
    host, port, is_tls, _, prefix = address
    kind = http.client.HTTPSConnection if is_tls else http.client.HTTPConnection
    tls = {"context": ssl.create_default_context(cafile=cafile)} if is_tls else {}
    try:
        connection = kind(host, port, timeout=2, **tls)
        connection.request("DELETE", prefix + "/v1/leases/" + lease.decode(), None, headers)
        if connection.getresponse().status < 500:
            leases.pop(lease, None)
    except (OSError, http.client.HTTPException):
        pass
for lease, where in list(leases.items()):
    addresses, headers, cafile = json.loads(where)
    for address in addresses * 2:
        if lease in leases:
            # The connection's timeout does not cover the lookup of a host name.
            attempt = threading.Thread(target=release, args=(lease, address, headers, cafile), daemon=True)
            attempt.start()
            attempt.join(2)
while leases and threading.active_count() > 1:
    time.sleep(0.05)
"""

# The shell exits at once, so the watchdog is no child that the program would have to wait for. It ignores SIGTERM,
# which systemd sends to all processes of a unit.
_DETACH = """trap '' TERM HUP; exec 3<&0; "$@" <&3 3<&- &"""


class _Pipe(NamedTuple):
    #: It stays open too, so that a write never raises SIGPIPE.
    reader: int
    writer: int
    inode: int

    def close(self) -> None:
        for descriptor in (self.reader, self.writer):
            with contextlib.suppress(OSError):
                if os.fstat(descriptor).st_ino == self.inode:
                    os.close(descriptor)


def _can_start_watchdog() -> bool:
    # In an embedded or frozen interpreter, sys.executable is another program.
    is_python = os.path.basename(sys.executable or "").lower().startswith(("python", "pypy"))
    # When process 1 of a container dies, the kernel kills all others.
    return os.name == "posix" and is_python and not getattr(sys, "frozen", False) and os.getpid() != 1


def _lacks_init() -> bool:
    """Whether this process was started by a container's process 1 that is Python or Node. Neither reaps orphans."""
    try:
        program = os.path.basename(os.readlink("/proc/1/exe"))
        return os.getsid(1) == os.getsid(0) and program.startswith(("python", "pypy", "node"))
    except OSError:
        return False


class Watchdog:
    """It has no mutex: one that is created before gevent patches `threading` would block all greenlets."""

    def __init__(self) -> None:
        # By process id, because uWSGI forks without calling Python's hooks.
        self._pipes: dict[int, _Pipe] = {}

    def register(self, lease: str, gateways: Gateways) -> None:
        if os.getpid() not in self._pipes and _can_start_watchdog():
            self.after_fork()
            self._start()
        settings = gateways.settings
        addresses = settings.addresses[gateways.current :] + settings.addresses[: gateways.current]
        headers = {name: value for name, value in settings.headers.items() if name == "Authorization"}
        self._write(f"{lease} {json.dumps([addresses, headers, settings.cafile])}\n")

    def forget(self, lease: str) -> None:
        self._write(f"{lease}\n")

    def after_fork(self) -> None:
        """A child that kept the pipe open would hide its parent's death."""
        for pid in set(self._pipes) - {os.getpid()}:
            if pipe := self._pipes.pop(pid, None):
                pipe.close()

    def _start(self) -> None:
        command = [
            "/bin/sh",
            "-c",
            _DETACH,
            "sh",
            sys.executable,
            "-I",
            "-S",
            "-c",
            _WATCHDOG_PROGRAM,
            str(os.getpid()),
        ]
        try:
            reader, writer = os.pipe()
            os.set_blocking(writer, False)
            pipe = _Pipe(reader, writer, os.fstat(writer).st_ino)
            if self._pipes.setdefault(os.getpid(), pipe) is not pipe:
                return pipe.close()
            if _lacks_init():
                logger.warning(
                    "This container has no init process, so the watchdog of an exited process may remain as a zombie. "
                    "Add one, as with docker run --init, or pass watchdog=False"
                )
            null = subprocess.DEVNULL
            # gevent's subprocess calls `after_fork` in the child, which closes `reader` there.
            with open(os.dup(reader), "rb", buffering=0) as stdin:
                subprocess.run(
                    command, stdin=stdin, stdout=null, stderr=null, cwd="/", start_new_session=True, check=True
                )
        except (OSError, subprocess.SubprocessError, TypeError) as error:  # TypeError: gevent in a native thread.
            if is_from_signal_handler(error):
                raise
            logger.info("No watchdog, so the locks of a crashed process end with their TTL: %s", type(error).__name__)

    def _write(self, line: str) -> None:
        pipe = self._pipes.get(os.getpid())
        try:
            # A program that closed all its descriptors may have reused the number.
            if pipe is not None and os.fstat(pipe.writer).st_ino == pipe.inode:
                # eventlet replaces os.write with one that waits, and that fails if two greenlets call it together.
                os.writev(pipe.writer, [line.encode()])
        except OSError as error:
            if is_from_signal_handler(error):
                raise


WATCHDOG = Watchdog()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=WATCHDOG.after_fork)


# ----------------------------------------------------------------------------------------------------------------------
# One hold of a lock: the wait, the renewals and the release.
#
# The lock belongs to a lease alone, never to a connection. So no broken connection, proxy or gateway can end it early.
#
# Invariants:
# - The holder relies on the lock only until `ttl` after it sent the last request that confirmed its fencing token. The
#   servers count from a later moment, so they cannot have passed the lock on before then.
# - A loss is final, and a lease's name is never used for a second hold.

# The servers' clocks may run this much faster than ours.
_CLOCK_DRIFT = 0.005
_ATTEMPT_TIMEOUT_MIN_S = 0.2
_LONG_POLL_MAX_S = 5.0
# An acquire with a timeout may take this much longer to reach a gateway.
_FAILOVER_S = 5.0
# How long to try to end a lease that the caller does not hold. It expires anyway.
_CLEANUP_S = 1.0
_RENEWAL_PAUSE_S = 0.05


class LockOptions(NamedTuple):
    name: str
    shared: bool
    slots: int | None
    ttl: float
    has_watchdog: bool


class _Grant(NamedTuple):
    #: None: the lease waits.
    token: int | None
    ttl: float
    sent_at: float

    @property
    def deadline(self) -> float:
        return self.sent_at + self.ttl * (1 - _CLOCK_DRIFT)


def _grant_of(response: Response) -> _Grant:
    body = response.json()
    return _Grant(body["token"], body["ttlMs"] / 1000, response.sent_at)


class Lease:
    def __init__(self, gateways: Gateways, options: LockOptions) -> None:
        self._gateways = gateways
        self._options = options
        self._name = os.urandom(16).hex()
        self._path = f"/v1/leases/{self._name}"
        self._attempt_timeout = min(ATTEMPT_TIMEOUT_S, max(_ATTEMPT_TIMEOUT_MIN_S, options.ttl / 8))
        self._grant = _Grant(None, options.ttl, -math.inf)
        self._loss: Mapping[str, Any] | None = None
        self._ended = gateways.runtime.flag()
        self._pid = os.getpid()
        self.is_released = False

    @property
    def token(self) -> int | None:
        return self._grant.token

    @property
    def is_inherited(self) -> bool:
        """Whether this is a forked child's copy of its parent's lease."""
        return self._pid != os.getpid()

    @property
    def remaining(self) -> float:
        return 0.0 if self.is_released or self.loss() else max(0.0, self._grant.deadline - now())

    def loss(self) -> Mapping[str, Any] | None:
        """Why the lock was lost, or None. This reads the clock, so it does not depend on the renewing thread."""
        if self._loss is None and not self.is_released:
            if self.is_inherited:
                return self._lost_because("it belongs to the parent process")
            if now() >= self._grant.deadline:
                self.lose(self._lost_because(f"no renewal was confirmed within its TTL of {self._grant.ttl:g} s"))
        return self._loss

    def lose(self, problem: Mapping[str, Any]) -> None:
        if self._loss is None and not self.is_released and not self.is_inherited:
            self._loss = problem
            self._ended.set()

    async def wait_for_end(self, until: float) -> None:
        while (seconds := min(self.remaining, until - now())) > 0:
            await self._ended.wait(seconds)

    async def acquire(self, until: float, stop: StopSignal | None) -> bool:
        """Waits for the lock, or raises Stopped. Without success, it leaves the queue again."""
        check_stop(stop)
        if self._options.has_watchdog:
            WATCHDOG.register(self._name, self._gateways)
        try:
            if await unless_stopped(stop, lambda: self._wait_in_queue(until)):
                return True
        except GeneratorExit:
            raise
        except BaseException as error:
            was_interrupted = isinstance(error, Stopped) or not isinstance(error, Error)
            await self._gateways.runtime.finish(self._abandon(was_interrupted))
            raise
        await self._gateways.runtime.finish(self._delete(now() + min(_FAILOVER_S, self._gateways.settings.timeout)))
        return False

    async def _wait_in_queue(self, until: float) -> bool:
        timeout = self._gateways.settings.timeout
        has_ended = is_queued = False
        while True:
            # The TTL counts from the start of the request, so a short poll leaves most of it.
            wait = max(0.0, min(until - now(), self._options.ttl / 4, _LONG_POLL_MAX_S)) if is_queued else 0
            deadline = min(now() + wait + timeout, max(until, now()) + _FAILOVER_S)
            try:
                sending = self._gateways.send(self._acquire_request(wait), _grant_of, deadline)
                # The request that creates the lease does not wait, so a cancellation can let it end. A release that
                # overtook it would find nothing, and the lock would then be held by nobody.
                grant = await (sending if is_queued else self._gateways.runtime.linger(sending, _FAILOVER_S))
            except Error as error:
                if error.reason not in ("lease-ended", "waiter-not-heard") or (has_ended and now() >= until):
                    raise
                # The lease expired during a pause or an outage. A new one queues again.
                has_ended, is_queued = True, False
                await self._replace()
                continue
            is_queued = True
            if grant.token is None:
                if now() >= until:
                    return False
            elif now() < grant.sent_at + grant.ttl / 2:
                self._grant = grant
                return True
            elif now() >= until + _FAILOVER_S:
                return False

    async def _replace(self) -> None:
        await self._delete(now() + _CLEANUP_S)
        await self._gateways.runtime.sleep(_RENEWAL_PAUSE_S)
        self._name = os.urandom(16).hex()
        self._path = f"/v1/leases/{self._name}"
        if self._options.has_watchdog:
            WATCHDOG.register(self._name, self._gateways)

    def _acquire_request(self, wait: float) -> Request:
        name, shared, slots, ttl, _ = self._options
        query = {"lock": name, "shared": shared, "slots": slots, "ttl": duration_of(ttl, "ttl")}
        target = with_query(self._path, {**query, "wait": duration_of(wait, "wait")})
        return Request("PUT", target, attempt_timeout=self._attempt_timeout, long_poll=wait)

    async def _abandon(self, was_interrupted: bool) -> None:
        if was_interrupted:
            # The interrupted request may still be in flight. If the release overtook it, it would take the lock.
            with contextlib.suppress(Error):
                await self._gateways.send(self._acquire_request(0), _grant_of, now() + _CLEANUP_S)
        await self._delete(now() + _CLEANUP_S)

    async def keep(self, on_lost: Callable[[], object]) -> None:
        """Renews the lease until it is released or lost."""
        renew_at = self._grant.sent_at + self._grant.ttl / 4
        while True:
            await self.wait_for_end(renew_at)
            if not self.remaining:
                break
            is_renewed = await self._renew()
            renew_at = self._grant.sent_at + self._grant.ttl / 4 if is_renewed else now() + _RENEWAL_PAUSE_S
        # Unlike a thread, a greenlet survives a fork.
        if not self.is_inherited and (loss := self.loss()):
            logger.info("%s", loss.get("detail"))
            try:
                on_lost()
            except Exception:
                logger.exception('on_lost of lock "%s" failed', self._options.name)

    async def _renew(self) -> bool:
        request = Request("POST", self._path, attempt_timeout=self._attempt_timeout)
        gateway = self._gateways.current
        try:
            # The limit lets this thread notice a release during a long outage.
            grant = await self._gateways.send(request, _grant_of, min(self._grant.deadline, now() + 30))
        except Error as error:
            if error.reason == "lease-ended":
                self.lose(self._lost_because("the servers have ended its lease"))
            else:  # Any other failure leaves the lock with us until the deadline.
                logger.info('Cannot renew lock "%s": %s', self._options.name, error)
                self._gateways.leave(gateway)
            return False
        if grant.token != self.token:
            self.lose(self._lost_because(f"its lease no longer has the fencing token {self.token}"))
        elif self.remaining:
            self._grant = grant
        return True

    async def release(self) -> Mapping[str, Any] | None:
        """Ends the hold. Returns why the lock was lost before, or None. If no gateway responds, the lease expires."""
        if self.is_inherited:
            self.is_released = True
            return None
        self.loss()
        self.is_released = True
        self._ended.set()
        deadline = self._grant.deadline
        until = now() + _CLEANUP_S if self._loss else min(deadline, now() + self._gateways.settings.timeout)
        had_ended = await self._gateways.runtime.finish(self._delete(until))
        if had_ended and self._loss is None and now() < deadline:
            self._loss = self._lost_because("the servers had ended its lease before the release")
        return self._loss

    async def _delete(self, deadline: float) -> bool:
        """Returns True if the lease had certainly ended before."""
        request = Request("DELETE", self._path, is_write=True, attempt_timeout=self._attempt_timeout)
        try:
            await self._gateways.send(request, Response.json, deadline)
        except Error as error:
            return error.reason == "lease-ended" and not error.may_have_happened
        finally:
            WATCHDOG.forget(self._name)
        return False

    def _lost_because(self, cause: str) -> dict[str, Any]:
        return own_problem("lease-ended", f'Lock "{self._options.name}" is lost: {cause}', 409)


# ----------------------------------------------------------------------------------------------------------------------
# The values that the client returns, and how they are read from the gateway's JSON.

class Entry(NamedTuple):
    """The value of a key and its revision. An absent key is (None, 0)."""

    value: str | None
    revision: int


class Change(NamedTuple):
    """A change of a key. `value` is None for a deletion. `revision` is None if the servers have compacted it."""

    key: str
    value: str | None
    revision: int | None


class Record(NamedTuple):
    """A record of a log. To resume after it, pass `id` to `follow` as `after`."""

    log: str
    offset: int
    data: bytes
    id: str

    @property
    def text(self) -> str:
        """The data, decoded as UTF-8."""
        return self.data.decode("utf-8")


class LogInfo(NamedTuple):
    """A log. It retains the offsets from `start` up to, but not including, `end`. `keep_age` is in seconds."""

    name: str
    guard: str | None
    start: int
    end: int
    bytes: int
    keep_bytes: int | None
    keep_age: float | None


class Holder(NamedTuple):
    """A holder of a lock. `ttl` and `remaining` describe its lease, in seconds."""

    client: str | None
    token: int
    mode: str
    ttl: float
    remaining: float | None


class Waiter(NamedTuple):
    """A client that waits for a lock."""

    client: str | None
    mode: str


class LockInfo(NamedTuple):
    """A lock that is held or waited for. The first of `waiters` gets it next."""

    name: str
    holders: tuple[Holder, ...]
    waiters: tuple[Waiter, ...]


class Fence(NamedTuple):
    """A lock's name and fencing token. Another process can pass it to writes as `lock`."""

    name: str
    token: int


def record_from(json: Mapping[str, Any], event_id: str | None = None) -> Record:
    data = base64.b64decode(json["data"]) if json.get("encoding") == "base64" else json["data"].encode("utf-8")
    return Record(json["log"], json["offset"], data, event_id or str(json["offset"]))


def log_info_from(json: Mapping[str, Any]) -> LogInfo:
    keep = json.get("keep") or {}
    keep_age = seconds_of(keep.get("ageMs"))
    return LogInfo(json["log"], json["guard"], json["start"], json["count"], json["bytes"], keep.get("bytes"), keep_age)


def lock_info_from(json: Mapping[str, Any]) -> LockInfo:
    holders = tuple(
        Holder(one.get("client"), one["token"], one["mode"], one["ttlMs"] / 1000, seconds_of(one.get("remainingMs")))
        for one in json["holders"]
    )
    return LockInfo(json["lock"], holders, tuple(Waiter(one.get("client"), one["mode"]) for one in json["queue"]))


def seconds_of(milliseconds: float | None) -> float | None:
    return None if milliseconds is None else milliseconds / 1000


# ----------------------------------------------------------------------------------------------------------------------
# Distributed locks with the interface of threading.Lock, a fencing token and a notice of loss.

class _Hold(NamedTuple):
    turn: Flag
    lease: Lease
    caller: object


class _Turns:
    """The threads or tasks that use one lock object, in order. Only the first one has a lease."""

    def __init__(self) -> None:
        self._mutex = threading.Lock()
        self._queue: list[Flag] = []
        #: The hold of the caller that has acquired the lock and not yet released it.
        self.holder: _Hold | None = None

    async def wait(self, turn: Flag, until: float) -> bool:
        with self._mutex:
            self._queue.append(turn)
        while self._queue[0] is not turn:
            if now() >= until:
                return False
            await turn.wait(until - now())
        return True

    def leave(self, turn: Flag) -> None:
        with self._mutex:
            if turn in self._queue:
                self._queue.remove(turn)
            if self._queue:
                self._queue[0].set()

    def take_holder(self) -> _Hold | None:
        with self._mutex:
            holder, self.holder = self.holder, None
        return holder


class BaseLock:
    """What Lock and AsyncLock share."""

    def __init__(
        self,
        client: Client | RecipeSteps,
        name: str,
        wait: float | None = None,
        shared: bool = False,
        slots: int | None = None,
        ttl: float = 10,
        *,
        on_lost: Callable[[Any], object] | None = None,
    ) -> None:
        path_of("locks", name)
        milliseconds_of(ttl, "ttl")
        self.name = name
        self._gateways = client._gateways
        self._options = LockOptions(name, bool(shared), slots, float(ttl), client._has_watchdog)
        self._wait = math.inf if wait is None else max(0.0, wait)
        self._on_lost = on_lost
        self._turns = PerProcess(_Turns)
        #: The current or last hold.
        self._hold: _Hold | None = None

    def __repr__(self) -> str:
        state = "lost" if self.lost else "held" if self.locked() else "not held"
        return f"<bramble.{type(self).__name__} {self.name!r} {state}, token {self.token}>"

    @property
    def token(self) -> int | None:
        """The fencing token of the current or last hold. It grows from holder to holder."""
        return None if self._lease is None else self._lease.token

    @property
    def lost(self) -> bool:
        """Whether the current or last hold ended before its release. Another client may hold the lock by now."""
        return self._lease is not None and self._lease.loss() is not None

    @property
    def remaining(self) -> float:
        """For how many seconds the lock is held without another renewal; 0 if it is not held."""
        return 0.0 if self._lease is None else self._lease.remaining

    @property
    def fence(self) -> Fence:
        """The name and the fencing token, for writes by other processes. Raises like `check`."""
        lease = self._lease
        # A forked child may write for its parent: the servers check the fencing token.
        if lease is not None and (lease.is_released or not lease.is_inherited) and (loss := lease.loss()):
            raise LockLost(dict(loss, mayHaveHappened=False))
        if lease is None or lease.token is None or lease.is_released:
            raise ValueError(f'lock "{self.name}" is not held: acquire it first')
        return Fence(self.name, lease.token)

    def locked(self) -> bool:
        """Whether this object holds the lock now. `Client.locks` lists the holders in the whole cluster."""
        return self.remaining > 0

    def check(self) -> None:
        """Raises LockLost if the lock was lost, and ValueError if it is not acquired."""
        lease = self._lease
        if lease is not None and (loss := lease.loss()):
            raise LockLost(dict(loss, mayHaveHappened=False))
        if lease is None or lease.is_released:
            raise ValueError(f'lock "{self.name}" is not held: acquire it first')

    @property
    def _lease(self) -> Lease | None:
        return None if self._hold is None else self._hold.lease

    @property
    def _is_released(self) -> bool:
        return self._lease is None or self._lease.is_released

    def _refused(self, token: int, problem: Mapping[str, Any]) -> None:
        """The servers have refused a write with this fencing token, or its work was abandoned."""
        lease = self._lease
        if lease is not None and lease.token == token:
            lease.lose(problem)

    async def _acquire(self, blocking: bool, timeout: float | None, stop: StopSignal | None = None) -> bool:
        if timeout is None or timeout == -1:
            timeout = self._wait if blocking else 0
        elif not blocking:
            raise ValueError("cannot specify a timeout for a non-blocking call")
        elif not timeout >= 0:
            raise ValueError("timeout must be a non-negative number or -1")
        until = now() + timeout
        runtime = self._gateways.runtime
        turns, turn = self._turns.get(), runtime.flag()
        lease = Lease(self._gateways, self._options)
        hold = _Hold(turn, lease, runtime.caller())
        try:
            if not (await turns.wait(turn, until) and await lease.acquire(until, stop)):
                turns.leave(turn)
                return False
            self._hold = turns.holder = hold
            runtime.spawn(lease.keep(self._notify), f"bramble lock {self.name}")
            return True
        except BaseException:
            await self._discard(hold)
            raise

    async def _discard(self, hold: _Hold) -> None:
        """Ends a hold in whatever state an exception has left it. A signal handler can raise between any two steps."""
        turns = self._turns.get()
        if turns.holder is hold:
            turns.holder = None
        try:
            if hold.lease.token is not None and not hold.lease.is_released:
                await hold.lease.release()
        finally:
            turns.leave(hold.turn)

    def _guard(self, acquire: Callable[[], T]) -> T:
        """Calls a blocking function that acquires this lock. If it raises, the lock is released again."""
        turns = self._turns.get()
        earlier = turns.holder
        try:
            return acquire()
        except BaseException:
            hold = turns.holder
            if hold is not None and hold is not earlier and hold.caller == self._gateways.runtime.caller():
                run_blocking(self._discard(hold))
            raise

    async def _acquire_at_start(self, wait: float, stop: StopSignal | None) -> bool:
        """Acquires the lock of a recipe, which also waits for the cluster."""
        until = now() + wait
        return await self._gateways.wait_for_cluster(lambda: self._acquire(True, max(0, until - now()), stop), until)

    def _notify(self) -> object:
        return self._on_lost and self._on_lost(self)

    async def _enter(self) -> None:
        if not await self._acquire(True, None):
            raise self._timeout_error()

    def _timeout_error(self) -> LockTimeout:
        detail = f'Cannot acquire lock "{self.name}": it is still held after {self._wait:g} s'
        return LockTimeout(dict(own_problem("wait-cancelled", detail, 409), code=2))

    async def _release(self, raises_loss: bool) -> None:
        turns = self._turns.get()
        holder = turns.take_holder()
        if holder is None:
            inherited = self._lease
            if inherited is None or not inherited.is_inherited or inherited.is_released:
                raise RuntimeError(f'cannot release lock "{self.name}": it is not acquired')
            await inherited.release()
            return
        try:
            loss = await holder.lease.release()
        finally:
            await self._discard(holder)
        if loss and raises_loss:
            raise LockLost(dict(loss, mayHaveHappened=False))

    async def _wait_lost(self, timeout: float | None) -> bool:
        lease = self._lease
        if lease is None:
            raise ValueError(f'lock "{self.name}" is not held: acquire it first')
        await lease.wait_for_end(math.inf if timeout is None else now() + timeout)
        return lease.loss() is not None


class Lock(BaseLock):
    """A distributed lock, made by `Client.lock`. Like threading.Lock, it is reusable, shareable and not reentrant."""

    def acquire(self, blocking: bool = True, timeout: float | None = -1) -> bool:
        """Returns whether the lock was acquired. Without `timeout`, the lock's own `wait` applies."""
        return self._guard(lambda: run_blocking(self._acquire(blocking, timeout)))

    def release(self) -> None:
        """Raises LockLost if the lock was lost while it was held, and RuntimeError if it is not acquired."""
        run_blocking(self._release(raises_loss=True))

    def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until the lock is lost or released, or for `timeout` seconds. Returns whether it is lost."""
        return run_blocking(self._wait_lost(timeout))

    def __enter__(self) -> Lock:
        self._guard(lambda: run_blocking(self._enter()))
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        hold = self._hold
        try:
            run_blocking(self._release(raises_loss=kind is None))
        except BaseException:
            if hold is not None:
                run_blocking(self._discard(hold))
            raise


class AsyncLock(BaseLock):
    """A distributed lock, made by `AsyncClient.lock`. A task on the event loop renews it."""

    async def acquire(self, blocking: bool = True, timeout: float | None = -1) -> bool:
        """Returns whether the lock was acquired. Without `timeout`, the lock's own `wait` applies."""
        return await self._acquire(blocking, timeout)

    async def release(self) -> None:
        """Raises LockLost if the lock was lost while it was held, and RuntimeError if it is not acquired."""
        await self._release(raises_loss=True)

    async def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until the lock is lost or released, or for `timeout` seconds. Returns whether it is lost."""
        return await self._wait_lost(timeout)

    async def __aenter__(self) -> AsyncLock:
        await self._enter()
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await self._release(raises_loss=kind is None)

    def _notify(self) -> object:
        result = super()._notify()
        if inspect.iscoroutine(result):
            self._gateways.runtime.spawn(result, f"bramble on_lost {self.name}")
        return result


# ----------------------------------------------------------------------------------------------------------------------
# The writes that a transaction consists of.

class Put(NamedTuple):
    """Sets a key. The fields mean the same as the arguments of `Client.put`."""

    key: str
    value: str | bytes
    revision: int | None = None
    bound: bool = False
    ttl: float | None = None


class Delete(NamedTuple):
    """Deletes a key. With `revision`, the key must have that revision."""

    key: str
    revision: int | None = None


class CompareAndSwap(NamedTuple):
    """Sets a key whose value is `expect`. With None, the key must be absent."""

    key: str
    expect: str | bytes | None
    value: str | bytes


class Add(NamedTuple):
    """Adds to the integer in a key. An absent key counts as 0."""

    key: str
    number: int = 1


class Append(NamedTuple):
    """Appends a record to a log."""

    log: str
    data: str | bytes


Write = Union[Put, Delete, CompareAndSwap, Add, Append]


def transaction_body(writes: Iterable[Write]) -> bytes:
    return json.dumps([_write_json(write) for write in writes], ensure_ascii=False).encode("utf-8")


def _write_json(write: Write) -> dict[str, object]:
    if isinstance(write, Put):
        ttl_ms = None if write.ttl is None else milliseconds_of(write.ttl, "ttl")
        options = _given(ifRevision=write.revision, bound=write.bound or None, ttlMs=ttl_ms)
        return {"put": write.key, "value": _text(write.value, "value"), **options}
    if isinstance(write, Delete):
        return {"delete": write.key, **_given(ifRevision=write.revision)}
    if isinstance(write, CompareAndSwap):
        expect = None if write.expect is None else _text(write.expect, "expect")
        return {"cas": write.key, "expect": expect, "value": _text(write.value, "value")}
    if isinstance(write, Add):
        return {"add": write.key, "by": write.number}
    if isinstance(write, Append):
        data = base64.b64encode(body_of(write.data, "data")).decode("ascii")
        return {"append": write.log, "data": data, "encoding": "base64"}
    raise TypeError(f"a write must be Put, Delete, CompareAndSwap, Add or Append, not {type(write).__name__}")


def _given(**options: object) -> dict[str, object]:
    return {name: value for name, value in options.items() if value is not None}


def _text(value: str | bytes, name: str) -> str:
    return body_of(value, name).decode("utf-8")


# ----------------------------------------------------------------------------------------------------------------------
# Makes writes safe to retry: the cluster executes each at most once.
#
# A write carries a client id that the cluster issued, and the id's next sequence number. An id serves one write at a
# time, so the cluster's window of recent numbers always covers the write in flight. Where the gateway or the cluster has
# no client ids, a write carries a random idempotency key.
#
# The id travels in the query. A gateway that does not know it refuses the request; it would ignore a header, and execute
# a retry again.
#
# Invariant: a write that is in doubt never changes its id, number or key.

# The cluster keeps an unused id, and the response to an idempotency key, for ten minutes.
_ID_IDLE_MAX_S = 240.0
_RETRY_MAX_S = 540.0
# After the cluster refuses to issue an id, writes use idempotency keys for this long.
_WITHOUT_IDS_S = 10.0
_ID_ENDED = ("client-id-unknown", "sequence-too-old")


class _ClientId:
    def __init__(self, response: Response) -> None:
        self.name = str(response.json()["clientId"])
        self.sequence = 0
        self.used_at = response.sent_at


class Writer:
    def __init__(self, gateways: Gateways) -> None:
        self._gateways = gateways
        self._idle: PerProcess[list[_ClientId]] = PerProcess(list)
        self._without_ids_until = -math.inf

    async def send(self, request: Request, parse: Callable[[Response], T], idempotency_key: str | None) -> T:
        deadline = now() + min(self._gateways.settings.timeout, _RETRY_MAX_S)
        while idempotency_key is None and (client_id := await self._take_id(deadline)) is not None:
            is_new = client_id.sequence == 0
            is_valid = True
            client_id.sequence += 1
            target = with_query(request.target, {"client-id": client_id.name, "sequence": client_id.sequence})
            began = now()
            try:
                result = await self._gateways.send(request._replace(target=target), parse, deadline)
                client_id.used_at = began
                return result
            except Error as error:
                is_unsupported = lacks_client_ids(error.problem) or error.reason == "version-too-low"
                is_valid = error.reason not in _ID_ENDED
                if error.may_have_happened or (is_valid and not is_unsupported):
                    raise
                if is_unsupported or is_new:
                    self._without_ids_until = now() + _WITHOUT_IDS_S
            finally:
                if is_valid:
                    self._idle.get().append(client_id)
        if request.needs_new_gateway:
            await self._refuse_old_gateway(deadline)
        key = os.urandom(16).hex() if idempotency_key is None else idempotency_key
        keyed = request._replace(headers={**request.headers, "Idempotency-Key": key})
        return await self._gateways.send(keyed, parse, deadline)

    async def _refuse_old_gateway(self, deadline: float) -> None:
        try:
            await self._gateways.send(Request("GET", "/v1/ready"), Response.json, deadline)
        except Error as error:
            if error.reason != "no-such-route":
                raise
            raise Error(own_problem("version-too-low", "The gateway is too old for keys with a TTL")) from None

    async def _take_id(self, deadline: float) -> _ClientId | None:
        if now() < self._without_ids_until:
            return None
        idle = self._idle.get()
        while True:
            try:
                client_id = idle.pop()
            except IndexError:
                break
            if now() - client_id.used_at < _ID_IDLE_MAX_S:
                return client_id
        try:
            request = Request("POST", "/v1/clients", is_transient=_is_outage)
            return await self._gateways.send(request, _ClientId, deadline)
        except Unavailable:
            raise
        except Error:
            self._without_ids_until = now() + _WITHOUT_IDS_S
            return None


def _is_outage(problem: Mapping[str, Any]) -> bool:
    """A server's refusal, such as a full table or disk, is no outage: the write itself may still be accepted."""
    return is_transient(problem) and problem.get("code") is None


# ----------------------------------------------------------------------------------------------------------------------
# The requests of the API, written once for both clients.

_PAGE_KEYS_MAX = 1000


class Operations:
    """Writes take `lock`, to be refused once that lock is lost, and `idempotency_key`, to be repeated by the caller."""

    def __init__(self, gateways: Gateways) -> None:
        self._gateways = gateways
        self._writer = Writer(gateways)

    # Keys. Those that are not safe in a path travel in a query or a body.

    async def get(self, key: str, *, stale: bool = False) -> str | None:
        """The value of a key, or None. With `stale`, any server may respond from its own, possibly older state."""
        return (await self.entry(key, stale=stale)).value

    async def entry(self, key: str, *, stale: bool = False) -> Entry:
        """The value and the revision of a key; (None, 0) if it is absent."""
        return await self._entry(key, stale)

    async def _entry(self, key: str, stale: bool = False, deadline: float | None = None) -> Entry:
        if has_dot_segment(key):
            listed = await self._list("/v1/kv", deadline, prefix=key, stale=stale)
            return next((Entry(one["value"], one["revision"]) for one in listed if one["key"] == key), Entry(None, 0))
        request = Request("GET", with_query(path_of("kv", key), {"stale": stale}))
        try:
            return await self._gateways.send(request, _entry_of, deadline)
        except NotFound:
            return Entry(None, 0)

    async def keys(
        self, prefix: str = "", *, stale: bool = False, after: str | None = None, limit: int | None = None
    ) -> dict[str, str]:
        """The values of the keys that start with `prefix`, sorted by key.

        For a page, pass `limit`, and the last key of the previous page as `after`. A page with fewer than `limit` keys
        is the last one. Unlike a whole listing, pages are not a snapshot, and each value over 200 characters costs a
        request.
        """
        return {one["key"]: one["value"] for one in await self._list_keys(prefix, stale, after, limit)}

    async def entries(
        self, prefix: str = "", *, stale: bool = False, after: str | None = None, limit: int | None = None
    ) -> dict[str, Entry]:
        """Like `keys`, with the revision of each value."""
        listed = await self._list_keys(prefix, stale, after, limit)
        return {one["key"]: Entry(one["value"], one["revision"]) for one in listed}

    async def _list_keys(
        self, prefix: str, stale: bool, after: str | None, limit: int | None
    ) -> list[Mapping[str, Any]]:
        if after is None and limit is None:
            return await self._list("/v1/kv", prefix=prefix, stale=stale)
        wanted = math.inf if limit is None else operator.index(limit)
        if wanted < 1 or stale:
            raise ValueError("a page cannot be stale" if stale else f"limit must be positive, not {limit}")
        found: list[Mapping[str, Any]] = []
        while len(found) < wanted:
            query = {"prefix": prefix, "after": after or None, "limit": min(wanted - len(found), _PAGE_KEYS_MAX)}
            page = await self._gateways.send(Request("GET", with_query("/v1/keys", query)), Response.json)
            for one in page["keys"]:
                is_whole = len(one["preview"].encode("utf-8")) == one["bytes"]
                entry = Entry(one["preview"], one["revision"]) if is_whole else await self.entry(one["key"])
                if entry.value is not None:
                    found.append({"key": one["key"], **entry._asdict()})
            if (after := page["next"]) is None:
                break
        return found

    async def put(
        self,
        key: str,
        value: str | bytes,
        lock: BaseLock | Fence | None = None,
        revision: int | None = None,
        bound: bool = False,
        *,
        ttl: float | None = None,
        idempotency_key: str | None = None,
    ) -> int:
        """Sets a key to UTF-8 text and returns its new revision.

        With `revision`, the key must have that revision; 0 means absent. A `bound` (ephemeral) key is deleted when
        `lock` ends. A key with a `ttl` is deleted after so many seconds.
        """
        if has_dot_segment(key):
            write = Put(key, value, revision, bound, ttl)
            return (await self.transaction([write], lock, idempotency_key=idempotency_key))[0]
        target = with_query(path_of("kv", key), {"bound": bool(bound), "ttl": duration_of(ttl, "ttl")})
        request = Request("PUT", target, condition_of(revision), body_of(value, "value"))
        return int(await self._write(request, "revision", lock, idempotency_key))

    async def add(
        self, key: str, number: int = 1, lock: BaseLock | Fence | None = None, *, idempotency_key: str | None = None
    ) -> int | Any:
        """Adds to the integer in a key (0 if absent). Returns the sum, or None if the API token may not read."""
        if has_dot_segment(key):
            return (await self.transaction([Add(key, number)], lock, idempotency_key=idempotency_key))[0]
        request = Request("POST", with_query(path_of("kv", key), {"add": str(number)}))
        return await self._write(request, "value", lock, idempotency_key)

    async def delete(
        self,
        key: str,
        lock: BaseLock | Fence | None = None,
        revision: int | None = None,
        *,
        idempotency_key: str | None = None,
    ) -> None:
        """Deletes a key, or raises NotFound. With `revision`, the key must have that revision."""
        if has_dot_segment(key) or revision == 0:  # Older gateways ignore If-None-Match on a DELETE.
            await self.transaction([Delete(key, revision)], lock, idempotency_key=idempotency_key)
            return
        request = Request("DELETE", path_of("kv", key), condition_of(revision))
        await self._write(request, "revision", lock, idempotency_key)

    async def compare_and_swap(
        self,
        key: str,
        expect: str | bytes | None,
        value: str | bytes,
        lock: BaseLock | Fence | None = None,
        *,
        idempotency_key: str | None = None,
    ) -> int:
        """Sets a key whose value is `expect` (None: absent) and returns its revision, or raises ComparisonFailed."""
        return (await self.transaction([CompareAndSwap(key, expect, value)], lock, idempotency_key=idempotency_key))[0]

    async def transaction(
        self, writes: Iterable[Write], lock: BaseLock | Fence | None = None, *, idempotency_key: str | None = None
    ) -> list[int]:
        """Executes all writes or none. Returns for each the offset (Append), the sum (Add) or the revision."""
        writes = list(writes)
        request = Request("POST", "/v1/writes", {"Content-Type": "application/json"}, transaction_body(writes))
        if any(isinstance(write, Put) and write.ttl is not None for write in writes):
            request = request._replace(needs_new_gateway=True)
        return list(await self._write(request, "results", lock, idempotency_key))

    # Logs

    async def create_log(
        self, log: str, guard: str | None = None, *, keep_bytes: int | None = None, keep_age: float | None = None
    ) -> None:
        """Creates a log unless it exists. Only the holder of the lock `guard` may append.

        `keep_bytes` and `keep_age` (seconds) set the retention, also of an existing log.
        """
        query = {"guard": guard, "keep-bytes": keep_bytes, "keep-age": duration_of(keep_age, "keep_age")}
        await self._write(Request("PUT", with_query(path_of("logs", log), query)), "log")

    async def set_retention(self, log: str, *, keep_bytes: int | None = None, keep_age: float | None = None) -> None:
        """Replaces the retention limits of an existing log. Without limits, the log keeps all records."""
        guards = {info.name: info.guard for info in await self.logs()}
        if log not in guards:
            raise NotFound(own_problem("no-such-log", f'Cannot set the retention of log "{log}": no such log', 404))
        if keep_bytes is not None or keep_age is not None:
            await self.create_log(log, guards[log], keep_bytes=keep_bytes, keep_age=keep_age)
            return
        target = with_query(path_of("logs", log), {"guard": guards[log], "keep-all": True})
        await self._write(Request("PUT", target), "log")

    async def append(
        self, log: str, data: str | bytes, lock: BaseLock | Fence | None = None, *, idempotency_key: str | None = None
    ) -> int:
        """Appends one record and returns its offset."""
        request = Request("POST", path_of("logs", log), {}, body_of(data, "data"))
        return int(await self._write(request, "offset", lock, idempotency_key))

    async def read(
        self,
        log: str,
        start: int | None = None,
        limit: int | None = None,
        *,
        last: int | None = None,
        stale: bool = False,
    ) -> list[Record]:
        """Up to `limit` records: from the oldest, from the offset `start`, or from `last` records before the end."""
        query = {"as": "jsonl", "from": start, "limit": limit, "last": last, "stale": stale}
        return await self._gateways.send(Request("GET", with_query(path_of("logs", log), query)), _records_of)

    async def logs(self, *, stale: bool = False) -> list[LogInfo]:
        """All logs that the API token may see."""
        return [log_info_from(one) for one in await self._list("/v1/logs", stale=stale)]

    async def trim_log(self, log: str, before: int) -> None:
        """Deletes the records below the offset `before`. The others keep their offsets."""
        # Without the parameter, this request would delete the log.
        await self._write(Request("DELETE", with_query(path_of("logs", log), {"before": str(before)})), "log")

    async def delete_log(self, log: str) -> None:
        """Deletes a log and its records."""
        await self._write(Request("DELETE", path_of("logs", log)), "log")

    # Locks

    async def locks(self) -> list[LockInfo]:
        """All locks and semaphores that are held or waited for."""
        return [lock_info_from(one) for one in await self._list("/v1/locks")]

    async def force_release(self, name: str) -> None:
        """Takes a lock from its holders, which notice that with their next renewal or write."""
        # A retry could take the lock from the next holder.
        request = Request("DELETE", path_of("locks", name), is_write=True, is_repeatable=False)
        await self._gateways.send(request, Response.json)

    async def status(self) -> dict[str, Any]:
        """The version and the counters of the current gateway."""
        return await self._gateways.send(Request("GET", "/v1/status"), lambda response: dict(response.json()))

    async def _list(self, path: str, deadline: float | None = None, **query: object) -> list[Mapping[str, Any]]:
        return await self._gateways.send(Request("GET", with_query(path, query)), _objects_of, deadline)

    async def _write(
        self, request: Request, field: str, lock: BaseLock | Fence | None = None, idempotency_key: str | None = None
    ) -> Any:
        """Returns one field of the response."""
        if lock is not None and not isinstance(lock, (BaseLock, Fence)):
            raise TypeError(f"lock must be a Lock, an AsyncLock or a Fence, not {type(lock).__name__}")
        fence = lock.fence if isinstance(lock, BaseLock) else lock
        headers = {**request.headers, "Bramble-Token": f"{fence.name}:{fence.token}"} if fence else request.headers
        request = request._replace(headers=headers, is_write=True)
        try:
            return await self._writer.send(request, lambda response: response.json()[field], idempotency_key)
        except Error as error:
            if fence is None or error.reason != "token-not-current":
                raise
            if isinstance(lock, BaseLock):
                lock._refused(fence.token, error.problem)
            raise LockLost(error.problem) from None


def _entry_of(response: Response) -> Entry:
    # A proxy that compresses makes the tag weak: W/"7".
    return Entry(response.body.decode("utf-8"), int(response.headers["etag"].split('"')[1]))


def _records_of(response: Response) -> list[Record]:
    return [record_from(json.loads(line)) for line in response.body.splitlines()]


def _objects_of(response: Response) -> list[Mapping[str, Any]]:
    return [dict(one) for one in response.json()]


# ----------------------------------------------------------------------------------------------------------------------
# Where the recipes store their state. All clients share these locks, keys and values (docs/internals/recipes.md).

ELECTIONS = "_bramble/elections/"
SERVICES = "_bramble/services/"
CONSUMERS = "_bramble/consumers/"
JOBS = "_bramble/jobs/"

NUMBER = (int, float)
OPTIONAL_NUMBER = (int, float, type(None))
_NAME_LENGTH_MAX = 64


def lock_name(name: str, prefix: str = "", suffix: str = "") -> str:
    """Validates the name of a recipe, and returns the name of its lock."""
    lock = prefix + text_of(name, "name") + suffix
    if not re.fullmatch(r"(?!\.)[A-Za-z0-9._:/-]+", name):
        detail = f'{name!r} is not a valid name: use A-Z a-z 0-9 . _ - / : and do not begin with "."'
    elif len(lock) > _NAME_LENGTH_MAX:
        detail = f'The name is too long: its lock "{lock}" would have more than {_NAME_LENGTH_MAX} characters'
    else:
        return lock
    raise Error(own_problem("bad-name", detail, 400))


def to_json(value: Mapping[str, object]) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def has_shape(value: object, shape: Mapping[str, tuple[type, ...]]) -> bool:
    """Whether `value` is a JSON object that has each field of `shape`, with one of its types."""
    return isinstance(value, dict) and all(type(value.get(field, ...)) in types for field, types in shape.items())


def parse_value(text: str | None, shape: Mapping[str, tuple[type, ...]]) -> dict[str, Any] | None:
    """Returns None unless the value has that shape. Any client may write any value to a key."""
    try:
        value = json.loads(text or "", parse_constant=_refuse_constant)
    except (ValueError, RecursionError):
        return None
    return value if has_shape(value, shape) else None


def _refuse_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not JSON")


def foreign_value_error(key: str, action: str) -> Error:
    return Error(own_problem("bad-value", f'{action}: key "{key}" has a value that no recipe wrote; delete it'))


# ----------------------------------------------------------------------------------------------------------------------
# A consumer's stored position, and how it relates to the log that has the name now.

_CHECKSUM_BYTES = 256


class Position(NamedTuple):
    #: The next record to consume.
    offset: int
    #: CLUSTER.LOG_ID, or empty if the servers are too old to report it.
    identity: str
    #: Identifies the previous record after a restore, which changes the log's identity.
    checksum: int | None = None

    def stored_by(self, token: int | None) -> str:
        """The token makes the value unique, so that a writer recognizes its own write after an unknown outcome."""
        return to_json({"cursor": f"{self.offset}@{self.identity}", "checksum": self.checksum, "token": token})


def parse_position(text: str | None) -> Position | None:
    stored = parse_value(text, {"cursor": (str,), "checksum": OPTIONAL_NUMBER})
    if stored is None or not (match := re.fullmatch(r"(\d{1,15})@([\w.]*)", stored["cursor"], re.ASCII)):
        return None
    return Position(int(match[1]), match[2], stored["checksum"])


@functools.lru_cache(maxsize=256)
def _crc32c_of_byte(value: int) -> int:
    for _ in range(8):
        value = (value >> 1) ^ (0x82F63B78 if value & 1 else 0)
    return value


def checksum_of(data: bytes) -> int:
    """The CRC-32C of the end of a record."""
    crc = 0xFFFFFFFF
    for byte in data[-_CHECKSUM_BYTES:]:
        crc = (crc >> 8) ^ _crc32c_of_byte((crc ^ byte) & 0xFF)
    return crc ^ 0xFFFFFFFF


async def position_at(operations: Operations, log: str, where: str) -> Position:
    """The position of the oldest retained record ("start"), or of the next record to be appended ("end")."""
    target = with_query(path_of("logs", log), {"as": "jsonl", "limit": 0, "last": 0 if where == "end" else None})
    after = await operations._gateways.send(Request("GET", target), lambda reply: reply.headers.get("bramble-after"))
    if after is None:
        raise Error(own_problem("version-too-low", "The gateway is too old for consumers; upgrade it"))
    offset, _, identity = after.partition("@")
    return Position(int(offset) + 1, identity)


async def locate(operations: Operations, log: str, stored: Position) -> tuple[str, Position]:
    """Returns "ok" and the position to continue at, or else "trimmed" or "log-replaced" and the start of the log."""
    start = await position_at(operations, log, "start")
    is_same_log = stored.identity in (start.identity, "") or not start.identity
    if not is_same_log and stored.identity.partition(".")[0] == start.identity.partition(".")[0]:
        return "log-replaced", start
    if stored.offset < start.offset:
        return "trimmed", start
    if is_same_log:
        return "ok", stored
    # A backup has the position and the log as of one instant, so the offset is valid unless the log was also recreated.
    if stored.offset > (await position_at(operations, log, "end")).offset:
        return "log-replaced", start
    if stored.offset > start.offset and stored.checksum is not None:
        previous = await operations.read(log, stored.offset - 1, 1)
        if previous and checksum_of(previous[0].data) != stored.checksum:
            return "log-replaced", start
    return "ok", stored._replace(identity=start.identity)


# ----------------------------------------------------------------------------------------------------------------------
# A stream of server-sent events that resumes at another gateway after any failure.

# A gateway sends a comment every ten seconds.
_SILENCE_MAX_S = 15.0
_RECONNECT_PAUSE_S = 0.2
_CHECK_EVERY_S = 0.25


class Event(NamedTuple):
    #: "message" by default, and "comment" for a keep-alive.
    name: str
    id: str | None
    data: str


class EventParser:
    """Returns only complete events, so a broken connection never moves the position past an undelivered one."""

    def __init__(self) -> None:
        self._partial = bytearray()
        self._name = "message"
        self._id: str | None = None
        self._data: list[str] = []

    def feed(self, piece: bytes) -> list[Event]:
        self._partial += piece
        if b"\n" not in piece:
            return []
        *lines, self._partial = self._partial.split(b"\n")
        events = []
        for line in (raw.decode("utf-8", "replace").rstrip("\r") for raw in lines):
            field, _, value = line.partition(":")
            value = value[1:] if value.startswith(" ") else value
            if not line:
                if self._data or self._id is not None:
                    events.append(Event(self._name, self._id, "\n".join(self._data)))
                self._name, self._id, self._data = "message", None, []
            elif not field:
                events.append(Event("comment", None, ""))
            elif field == "event":
                self._name = value
            elif field == "id":
                self._id = value
            elif field == "data":
                self._data.append(value)
        return events


class EventStream:
    """It outlasts every outage, unless `check` is set. Before its first connection, an explicit timeout applies."""

    def __init__(self, gateways: Gateways, target: str, last_id: str | None) -> None:
        self._gateways = gateways
        self._target = target
        self._response: Response | None = None
        self._pid = os.getpid()
        self._parser = EventParser()
        self._events: collections.deque[Event] = collections.deque()
        self.has_connected = False
        #: The target of a connection that has no `last_id` to resume from.
        self.first_target = target
        self.last_id = last_id
        #: Called regularly while the stream waits. It raises to end the wait.
        self.check: Callable[[], None] | None = None

    def close(self) -> None:
        if self._response is not None:
            self._response.connection.close()
        self._response = None

    async def next(self) -> Event:
        while not self._events:
            if self._pid != os.getpid():
                self._pid = os.getpid()
                self.close()
            response = self._response or await self._connect()
            if piece := await self._read(response):
                self._events.extend(self._parser.feed(piece))
            else:
                self.close()
                self._gateways.leave(response.gateway)
                await self._gateways.runtime.sleep(_RECONNECT_PAUSE_S)
        event = self._events.popleft()
        if event.id is not None:
            self.last_id = event.id
        return event

    async def _read(self, response: Response) -> bytes:
        """Returns no bytes if the stream has to reconnect."""
        give_up_at = now() + _SILENCE_MAX_S
        response.connection.timeout = _SILENCE_MAX_S if self.check is None else _CHECK_EVERY_S
        while True:
            if self.check is not None:
                self.check()
            try:
                return await response.connection.read_piece()
            except OSError as error:
                if is_from_signal_handler(error):
                    raise
                if self.check is None or not isinstance(error, TimeoutError):
                    return b""
                # Another request may have found the gateway unresponsive long before a keep-alive is due.
                if now() >= give_up_at or response.gateway != self._gateways.current:
                    return b""

    async def _connect(self) -> Response:
        headers = {"Accept": "text/event-stream"}
        if self.last_id is not None:
            headers["Last-Event-ID"] = self.last_id
        target = self.first_target if self.last_id is None else self._target
        request = Request("GET", target, headers, is_stream=True)
        self._response = await self.through_outages(lambda: self._gateways.send(request, _stream_of))
        self.has_connected = True
        self._parser = EventParser()
        return self._response

    async def through_outages(self, read: Callable[[], Awaitable[T]]) -> T:
        """Repeats a read that belongs to this stream, for as long as the stream itself would reconnect."""
        if self.check is not None:
            return await read()
        if not self.has_connected:
            return await self._gateways.wait_for_cluster(read)
        while True:
            try:
                return await read()
            except Unavailable as error:
                logger.warning("Still reconnecting to %s: %s", self._target, error)
                await self._gateways.runtime.sleep(_RECONNECT_PAUSE_S)


def _stream_of(response: Response) -> Response:
    if not response.headers["content-type"].startswith("text/event-stream"):
        raise ValueError("not an event stream")
    return response


# ----------------------------------------------------------------------------------------------------------------------
# Turns event streams into the records of a log and the changes of keys.

_READY_S = 5.0


class LogFollower:
    def __init__(
        self, operations: Operations, log: str, after: str | int | None, last: int | None, start: int | None
    ) -> None:
        if last is not None and start is not None:
            raise ValueError("give last or start, not both")
        self._operations = operations
        self._log = log
        self._last = last if after is None else None
        self._path = path_of("logs", log)
        self.stream = EventStream(operations._gateways, self._path, None if after is None else str(after))
        self.stream.first_target = with_query(self._path, {"from": start, "last": last})

    async def next(self) -> Record:
        if self._last is not None and self._last >= 0:
            # The start becomes an offset. Otherwise a reconnect before the first record would skip what came between.
            for info in await self.stream.through_outages(self._operations.logs):
                if info.name == self._log:
                    self.stream.first_target = with_query(self._path, {"from": max(info.start, info.end - self._last)})
            self._last = None
        while True:
            event = await self.stream.next()
            if event.name == "message" and event.data:
                return record_from(json.loads(event.data), event.id)


class KeyWatcher:
    """After the event `reset`, a gateway sends all keys that exist, but not the deletions that it has compacted.

    The watcher finds those by listing the keys. The gateway may take its snapshot after that listing, so the watcher
    lists again at each keep-alive, until every key that the caller knows is either sent again or reported as deleted.
    """

    def __init__(self, operations: Operations, prefix: str, since: int | None, known: Iterable[str]) -> None:
        if isinstance(known, str):
            raise TypeError("known must be a collection of keys, not one str")
        self._operations = operations
        self._prefix = prefix
        # For each key that the caller knows, a fingerprint of its last change.
        self._known: dict[str, tuple[int | None, int] | None] = dict.fromkeys(known)
        self._knows_all = since is None
        self._is_starting = True
        self._unconfirmed: set[str] = set()
        self._deletions: collections.deque[Change] = collections.deque()
        # The values that `next_latest` returned before the stream reached them.
        self._ahead: dict[str, Change] = {}
        target = with_query("/v1/kv", {"prefix": prefix})
        self.stream = EventStream(operations._gateways, target, None if since is None else str(since))

    async def next(self) -> Change:
        while not self._deletions:
            event = await self.stream.next()
            if event.name == "message" and event.data:
                self._is_starting = False
                data = json.loads(event.data)
                change = Change(data["key"], data["value"], data["revision"])
                if self._remember(change):
                    return change
            elif event.name == "reset":
                self.stream.last_id = None
                self._unconfirmed = set(self._known)
            elif event.name == "comment" and self._is_starting:
                self._is_starting = False
                await self._report_outage()
            if event.name in ("reset", "comment") and self._unconfirmed:
                with contextlib.suppress(Unavailable):
                    await self._find_deletions()
        return self._deletions.popleft()

    async def next_latest(self) -> Change:
        """Reads each changed key again. Dropping outdated changes would yield nothing for a key that keeps changing."""
        while True:
            change = await self.next()
            entry = await self.stream.through_outages(functools.partial(self._operations.entry, change.key))
            current, returned = Change(change.key, *entry), self._ahead.pop(change.key, None)
            if current.value is None:
                if change.value is None:
                    return change
                continue
            if current != change:
                self._ahead[change.key] = current
            if current != returned:
                return current

    async def _report_outage(self) -> None:
        """A gateway accepts a watch while its cluster is down, which looks like a prefix without keys."""
        request = Request("GET", "/v1/ready", attempt_timeout=_READY_S, is_transient=lambda _: False)
        try:
            await self._operations._gateways.send(request, Response.json)
        except Error as error:
            if error.status == 503:
                logger.warning("Waiting for the cluster: %s", error)

    def _remember(self, change: Change) -> bool:
        """Returns False if the caller has the change already."""
        self._unconfirmed.discard(change.key)
        if change.value is None:
            is_news = change.key in self._known or not self._knows_all
            self._known.pop(change.key, None)
            return is_news
        fingerprint = (change.revision, hash(change.value))
        is_news = self._known.get(change.key) != fingerprint
        self._known[change.key] = fingerprint
        return is_news

    async def _find_deletions(self) -> None:
        for key in sorted(self._unconfirmed.difference(await self._operations.entries(self._prefix))):
            self._unconfirmed.remove(key)
            del self._known[key]
            self._deletions.append(Change(key, None, None))


# ----------------------------------------------------------------------------------------------------------------------
# The steps that the recipes share: scoped locks, writes that survive an outage, and calls of the user's functions.

RETRY_PAUSE_S = 0.25
# How long a write is retried. The limit matters if locks still work but writes fail, as with full disks.
_WRITE_RETRY_S = 60.0


async def release_quietly(lock: BaseLock) -> None:
    """Releases a lock whose writes were all fenced or conditional, so that its loss affects no result."""
    with contextlib.suppress(RuntimeError):  # It is released already.
        await lock._release(raises_loss=False)


class RecipeSteps(Operations):
    def __init__(self, gateways: Gateways, has_watchdog: bool) -> None:
        super().__init__(gateways)
        self._has_watchdog = has_watchdog
        self._is_asyncio = isinstance(gateways.runtime, AsyncioRuntime)
        self._lock_class: type[Lock | AsyncLock] = AsyncLock if self._is_asyncio else Lock

    @contextlib.asynccontextmanager
    async def _while_idle(self, name: str, action: str) -> AsyncIterator[BaseLock]:
        lock = self._lock_class(self, name)
        if not await lock._acquire(False, None):
            raise Error(own_problem("lock-is-held", f'{action}: it is running, and holds lock "{name}"', 409))
        try:
            yield lock
        except NotFound as error:
            raise NotFound({**error.problem, "detail": f"{action}: it does not exist"}) from None
        finally:
            await release_quietly(lock)

    async def _commit(self, first: Put, rest: Sequence[Write] = (), lock: BaseLock | None = None) -> int:
        """Commits a transaction, retrying through outages, and returns the revision of `first`.

        It must be safe to repeat: either `first` has a revision and a unique value, or all writes are idempotent.
        """
        give_up_at = now() + _WRITE_RETRY_S
        doubt: OutcomeUnknown | None = None
        while True:
            try:
                return (await self.transaction([first, *rest], lock))[0]
            except Error as error:
                doubt = error if isinstance(error, OutcomeUnknown) else doubt
                if not isinstance(error, (Unavailable, OutcomeUnknown)) or now() >= give_up_at:
                    if doubt is None:
                        raise
                    break
            await self._gateways.runtime.sleep(RETRY_PAUSE_S)
        with contextlib.suppress(Error):
            value, revision = await self.entry(first.key)
            if value == first.value:
                return revision
        raise doubt

    def _check_function(self, function: object, name: str) -> None:
        if not callable(function) or inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(f"{name} must be a function that does not yield, not {function!r}")
        if inspect.iscoroutinefunction(function) and not self._is_asyncio:
            raise TypeError(f"{name} is a coroutine function, which needs an AsyncClient")

    async def _call(self, function: Callable[..., object], *arguments: object) -> object:
        result = function(*arguments)
        if not inspect.isawaitable(result):
            return result
        if self._is_asyncio:
            return await result
        # Work that was never awaited must not count as done.
        if inspect.iscoroutine(result):
            result.close()
        raise TypeError(f"{function!r} returned an awaitable, which needs an AsyncClient")


# ----------------------------------------------------------------------------------------------------------------------
# Runs a job or a record handler so that work which was cancelled, or ran out of time, never counts as done.

def check_time_limit(time_limit: float | None) -> None:
    if time_limit is not None and milliseconds_of(time_limit, "time_limit") < 1:
        raise ValueError(f"time_limit must be positive, not {time_limit}")


async def run_work(
    work: Callable[[], Awaitable[object]], lock: BaseLock, time_limit: float | None, action: str
) -> object:
    """The work gets a task or thread of its own, so that it can neither hide a cancellation nor hold up the caller.

    At the limit, the lock counts as lost and a task is cancelled. The work then has half a TTL to return.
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
            await asyncio.gather(task, return_exceptions=True)
        else:
            lock._refused(token, own_problem("lease-ended", f'Lock "{lock.name}" is lost: its work was abandoned', 409))
            await ended.wait(lock._options.ttl / 2)
        raise
    return outcome.result()


# ----------------------------------------------------------------------------------------------------------------------
# One instance of a consumer, for as long as it holds the consumer's lock.
#
# Invariant: the position passes a record only in a transaction that is fenced, is conditional on the position's
# revision, and contains the handler's writes. So these writes are applied exactly once for each record.

class ConsumerOptions(NamedTuple):
    log: str
    name: str
    handler: Callable[[Record, Any], object]
    start: str
    follow: bool
    ttl: float
    stop: StopSignal | None
    on_gap: Callable[[Error], object] | None
    time_limit: float | None


class BaseConsumerContext:
    """What ConsumerContext and AsyncConsumerContext share."""

    def __init__(self, run: ConsumerRun, after: Position) -> None:
        self._run = run
        self._after = after
        self._is_open = True
        self._is_committed = False
        self._failure: BaseException | None = None

    @property
    def lock(self) -> Lock | AsyncLock:
        """The consumer's lock. Once it is lost, another instance may receive the same record."""
        return self._run.lock

    async def _commit(self, writes: Iterable[Write]) -> None:
        if not self._is_open:
            raise RuntimeError(f"record {self._after.offset - 1} is already committed, or its handler has ended")
        self._is_open = False
        try:
            await self._run.store(self._after, list(writes))
        except BaseException as error:
            self._is_open, self._failure = True, error
            raise
        self._is_committed = True

    async def _complete(self) -> None:
        """After the handler has returned. Without its writes, the position must not pass the record."""
        if not self._is_committed:
            if self._failure is not None:
                raise self._failure
            await self._commit(())


class ConsumerContext(BaseConsumerContext):
    """What a consumer's handler receives with each record."""

    def commit(self, writes: Iterable[Write] = ()) -> None:
        """Commits the position after this record in one transaction with up to 126 `writes`, exactly once.

        If a write is refused, nothing is committed, and the handler may call `commit` again. If it returns instead,
        `consume` raises that refusal. Errors count the position as operation 1.
        """
        run_blocking(self._commit(writes))


class AsyncConsumerContext(BaseConsumerContext):
    """What a consumer's handler receives with each record."""

    async def commit(self, writes: Iterable[Write] = ()) -> None:
        """Like `ConsumerContext.commit`."""
        await self._commit(writes)


class ConsumerRun:
    def __init__(self, steps: RecipeSteps, options: ConsumerOptions, key: str, lock: Lock | AsyncLock) -> None:
        self._steps = steps
        self._options = options
        self._key = key
        self._action = f'Cannot consume "{options.log}" as "{options.name}"'
        self._revision = 0
        self.lock = lock

    async def run(self) -> None:
        while not await self._consume_from(await self._resume()):
            await self._steps._gateways.runtime.sleep(RETRY_PAUSE_S)

    async def store(self, position: Position, writes: Sequence[Write] = ()) -> Position:
        put = Put(self._key, position.stored_by(self.lock.token), self._revision)
        self._revision = await self._steps._commit(put, writes, self.lock)
        return position

    def _check(self) -> None:
        check_stop(self._options.stop)
        self.lock.check()

    async def _resume(self) -> Position:
        """Reads the stored position, and replaces it if it is absent or not valid in the current log."""
        steps, options = self._steps, self._options
        text, self._revision = await steps.entry(self._key)
        if text is None:
            return await self.store(await position_at(steps, options.log, options.start))
        if (stored := parse_position(text)) is None:
            raise foreign_value_error(self._key, self._action)
        state, position = await locate(steps, options.log, stored)
        if state != "ok":
            error = self._gap_error(state, stored.offset, position.offset)
            if options.on_gap is None:
                raise error
            await steps._call(options.on_gap, error)
        return stored if position is stored else await self.store(position)

    def _gap_error(self, state: str, offset: int, start: int) -> Error:
        reason, status, cause = "trimmed-away", 410, f"records {offset} to {start - 1} were trimmed unread"
        if state == "log-replaced":
            reason, status, cause = "no-such-log", 404, f"its offset {offset} is in an earlier log of this name"
        return refusal(own_problem(reason, f"{self._action}: {cause}; seek the consumer to continue", status))

    async def _consume_from(self, position: Position) -> bool:
        """Returns True at the end of the log, and False at a gap."""
        steps, options = self._steps, self._options
        end = math.inf if options.follow else (await position_at(steps, options.log, "end")).offset
        follower = LogFollower(steps, options.log, f"{position.offset - 1}@{position.identity}", None, None)
        follower.stream.check = self._check
        try:
            while position.offset < end:
                try:
                    record = await unless_stopped(options.stop, follower.next)
                except Error as error:
                    if error.reason in ("trimmed-away", "no-such-log"):
                        return False
                    raise
                self._check()
                position = Position(record.offset + 1, position.identity, checksum_of(record.data))
                context = (AsyncConsumerContext if steps._is_asyncio else ConsumerContext)(self, position)
                try:
                    work = functools.partial(steps._call, options.handler, record, context)
                    await run_work(work, self.lock, options.time_limit, self._action)
                    await context._complete()
                finally:
                    context._is_open = False
                self._check()
            return True
        finally:
            follower.stream.close()


# ----------------------------------------------------------------------------------------------------------------------
# Follows a state by polling, because a watch cannot distinguish a quiet cluster from a lost connection in time.
#
# Invariant: while the caller waits for the next state, the last one is either unknown or was confirmed within `timeout`,
# not counting the time that the caller spent on it.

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


# ----------------------------------------------------------------------------------------------------------------------
# Leader election. The leader holds the lock with the election's name, and publishes its value in an ephemeral key.

# How long a new holder of the lock gets to publish its value.
_PUBLISH_S = 0.5


class Leader(NamedTuple):
    """The leader of an election, with its fencing token. `value` is None if it holds only the election's lock."""

    name: str
    value: str | None
    token: int


class ElectionState(NamedTuple):
    """What an observer knows. While it cannot reach the cluster, `known` is False and `leader` is None."""

    known: bool
    leader: Leader | None


class BaseLeadership(BaseLock):
    """What Leadership and AsyncLeadership share."""

    def __init__(
        self,
        steps: RecipeSteps,
        name: str,
        value: str,
        wait: float | None,
        ttl: float,
        on_lost: Callable[[Any], object] | None,
    ) -> None:
        super().__init__(steps, lock_name(name), wait, ttl=ttl, on_lost=on_lost)
        self._steps = steps
        self._value = text_of(value, "value")

    async def _acquire(self, blocking: bool, timeout: float | None, stop: StopSignal | None = None) -> bool:
        if not await super()._acquire(blocking, timeout, stop):
            return False
        try:
            await self._proclaim(self._value)
        except BaseException:
            await release_quietly(self)
            raise
        return True

    async def _campaign(self, stop: StopSignal | None) -> None:
        if not await self._acquire_at_start(self._wait, stop):
            raise self._timeout_error()

    async def _proclaim(self, value: str) -> None:
        stored = to_json({"value": text_of(value, "value"), "token": self.token})
        await self._steps._commit(Put(ELECTIONS + self.name, stored, bound=True), lock=self)
        self._value = value

    async def _resign(self, raises_loss: bool) -> None:
        if not self._is_released:
            await self._release(raises_loss)


class Leadership(BaseLeadership, Lock):
    """An election that was won. It is the election's held Lock, and resigns at the end of a `with` block."""

    def proclaim(self, value: str) -> None:
        """Publishes a new value without a new election, or raises LockLost."""
        run_blocking(self._proclaim(value))

    def resign(self) -> None:
        """Passes leadership to the next candidate. Raises LockLost if it was lost before."""
        run_blocking(self._resign(raises_loss=True))

    def __enter__(self) -> Leadership:
        try:
            self.check()
        except BaseException:
            run_blocking(self._resign(raises_loss=False))
            raise
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        run_blocking(self._resign(raises_loss=kind is None))


class AsyncLeadership(BaseLeadership, AsyncLock):
    """An election that was won. It is the election's held AsyncLock, and resigns at the end of `async with`."""

    async def proclaim(self, value: str) -> None:
        """Publishes a new value without a new election, or raises LockLost."""
        await self._proclaim(value)

    async def resign(self) -> None:
        """Passes leadership to the next candidate. Raises LockLost if it was lost before."""
        await self._resign(raises_loss=True)

    async def __aenter__(self) -> AsyncLeadership:
        self.check()
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await self._resign(raises_loss=kind is None)


def _leader_of(key: str, text: str | None) -> Leader | None:
    stored = parse_value(text, {"value": (str,), "token": NUMBER})
    return None if stored is None else Leader(key[len(ELECTIONS) :], stored["value"], stored["token"])


class Elections(RecipeSteps):
    async def leader(self, name: str) -> Leader | None:
        """The leader of an election. A dead leader is reported for at most its TTL, or twice that across a failover."""
        first = await self._read_leader(name)
        if first is None or first.value is not None:
            return first
        await self._gateways.runtime.sleep(_PUBLISH_S)
        second = await self._read_leader(name)
        return None if second is not None and second.value is None and second != first else second

    async def leaders(self, prefix: str = "") -> list[Leader]:
        """The leaders that have published a value, in the elections whose names start with `prefix`."""
        keys = await self.keys(ELECTIONS + prefix)
        return [leader for key, text in keys.items() if (leader := _leader_of(key, text))]

    async def _read_leader(self, name: str, deadline: float | None = None) -> Leader | None:
        key = ELECTIONS + lock_name(name)
        if leader := _leader_of(key, (await self._entry(key, deadline=deadline)).value):
            return leader
        try:
            locks = await self._list("/v1/locks", deadline, name=name)
        except Error as error:
            if error.reason != "bad-request":  # An older gateway does not know the parameter.
                raise
            locks = await self._list("/v1/locks", deadline)
        # An expired grant stays in the lock table until another client waits.
        for lock in map(lock_info_from, locks):
            for holder in lock.holders if lock.name == name else ():
                if holder.mode == "exclusive" and holder.remaining != 0:
                    return Leader(name, None, holder.token)
        return None

    def _election_observer(self, name: str, timeout: float) -> Observer[ElectionState]:
        token, seen_at = None, -math.inf
        has_decided = False

        async def read(deadline: float) -> ElectionState | None:
            nonlocal token, seen_at, has_decided
            leader = await self._read_leader(name, deadline)
            if leader is not None and leader.token != token:
                has_decided = has_decided or token is not None
                token, seen_at = leader.token, now()
            is_pending = leader is not None and leader.value is None and now() < seen_at + _PUBLISH_S
            if is_pending and not has_decided:
                return None  # The first holder that is seen may have led for a long time.
            has_decided = True
            return ElectionState(True, None if is_pending else leader)

        lock_name(name)
        return Observer(self._gateways.runtime, read, ElectionState(False, None), timeout)


# ----------------------------------------------------------------------------------------------------------------------
# Named log consumers. Each has a lock, which admits one instance at a time, and a key with its position.

class ConsumerInfo(NamedTuple):
    """A consumer. `offset` is its next record, and `lag` counts the records that it has not consumed.

    `state` is "ok", or names a gap: "trimmed", "log-replaced" or "log-deleted".
    """

    log: str
    name: str
    offset: int
    lag: int
    state: str


def _consumer_names(log: str, name: str) -> tuple[str, str]:
    """The lock and the key."""
    return lock_name(name, prefix=f"{lock_name(log)}.consumer."), f"{CONSUMERS}{log}@{name}"


class Consumers(RecipeSteps):
    async def _consume(self, options: ConsumerOptions) -> None:
        own_lock, key = _consumer_names(options.log, options.name)
        self._check_function(options.handler, "handler")
        if options.on_gap is not None:
            self._check_function(options.on_gap, "on_gap")
        if options.start not in ("start", "end"):
            raise ValueError(f'start must be "start" or "end", not {options.start!r}')
        check_time_limit(options.time_limit)
        try:
            # Report a wrong log name now, instead of waiting for the lock.
            read = functools.partial(position_at, self, options.log, "end")
            await self._gateways.wait_for_cluster(lambda: unless_stopped(options.stop, read))
            await self._consume_through_outages(options, own_lock, key)
        except Stopped:
            if options.stop is None or not options.stop.is_set():
                raise  # It belongs to a call inside the handler.

    async def _consume_through_outages(self, options: ConsumerOptions, own_lock: str, key: str) -> None:
        while True:
            lock = self._lock_class(self, own_lock, ttl=options.ttl)
            try:
                if await lock._acquire(True, None, options.stop):
                    await ConsumerRun(self, options, key, lock).run()
                return
            except (Stopped, TimeLimitExceeded):
                raise
            except Exception as error:
                if is_from_signal_handler(error) or not (isinstance(error, (Unavailable, OutcomeUnknown)) or lock.lost):
                    raise
                logger.warning('Consumer "%s" of "%s" queues for its lock again: %s', options.name, options.log, error)
            finally:
                await release_quietly(lock)
            await self._gateways.runtime.sleep(RETRY_PAUSE_S)

    async def consumers(self, log: str | None = None) -> list[ConsumerInfo]:
        """The consumers of one log or of all, with their lag."""
        keys = await self.keys(CONSUMERS if log is None else f"{CONSUMERS}{lock_name(log)}@")
        # The logs are read second, so that no position is beyond the end of its log.
        logs = {info.name: info for info in await self.logs()} if keys else {}
        found = []
        for key, text in keys.items():
            log_name, _, name = key[len(CONSUMERS) :].partition("@")
            if not name or (stored := parse_position(text)) is None:
                continue
            state, lag = "log-deleted", 0
            if info := logs.get(log_name):
                try:
                    state, _position = await locate(self, log_name, stored)
                    lag = max(0, info.end - (info.start if state == "log-replaced" else stored.offset))
                except NotFound:
                    pass  # The log was deleted after the listing.
            found.append(ConsumerInfo(log_name, name, stored.offset, lag, state))
        return found

    async def seek_consumer(self, log: str, name: str, to: int | Literal["start", "end"]) -> None:
        """Sets a consumer's next offset, creating it if necessary. Fails with `lock-is-held` while an instance runs."""
        own_lock, key = _consumer_names(log, name)
        action = f'Cannot seek consumer "{name}" of "{log}" to {to!r}'
        start, end = await position_at(self, log, "start"), await position_at(self, log, "end")
        offset = start.offset if to == "start" else end.offset if to == "end" else operator.index(to)
        if not start.offset <= offset <= end.offset:
            raise Error(own_problem("bad-range", f"{action}: the offset must be {start.offset} to {end.offset}", 400))
        async with self._while_idle(own_lock, action) as lock:
            await self._commit(Put(key, start._replace(offset=offset).stored_by(lock.token)), lock=lock)

    async def delete_consumer(self, log: str, name: str) -> None:
        """Deletes a consumer's position. Fails with `lock-is-held` while an instance runs."""
        own_lock, key = _consumer_names(log, name)
        async with self._while_idle(own_lock, f'Cannot delete consumer "{name}" of "{log}"') as lock:
            await self.delete(key, lock)


# ----------------------------------------------------------------------------------------------------------------------
# The stored record of a periodic job, and the listing that is derived from it.

_RECORD_SHAPE: Mapping[str, tuple[type, ...]] = {
    **dict.fromkeys(("everyMs", "overdueAfterMs", "firstRunAt"), NUMBER),
    "timeZone": (str,),
    "lastSuccessAt": OPTIONAL_NUMBER,
    "lastRun": (dict,),
    "periods": (list,),
}
_RUN_SHAPE: Mapping[str, tuple[type, ...]] = {
    **dict.fromkeys(("period", "node", "status"), (str,)),
    **dict.fromkeys(("attempt", "token", "startedAt"), NUMBER),
    **dict.fromkeys(("finishedAt", "exitCode"), OPTIONAL_NUMBER),
}
_PERIOD_SHAPE: Mapping[str, tuple[type, ...]] = {
    "start": NUMBER,
    "end": NUMBER,
    "attempts": NUMBER,
    "succeeded": (bool,),
}


class JobRun(NamedTuple):
    """One attempt at a periodic job. Times are in seconds since 1970, by the clock of its node.

    `status` is "running", "succeeded", "failed", or "lost" if the node died or lost the lock before recording a result.
    """

    period: str
    attempt: int
    node: str
    token: int
    started_at: float
    finished_at: float | None
    status: str
    exit_code: int | None


class JobInfo(NamedTuple):
    """A periodic job that has run at least once. It is `overdue` after `overdue_at`, by this machine's clock.

    In `every`, a calendar month counts as 30 days.
    """

    name: str
    every: float
    time_zone: str
    last_run: JobRun
    last_success_at: float | None
    overdue_at: float
    overdue: bool


def running_key(key: str) -> str:
    return f"{key}@running"


def parse_job_record(text: str | None) -> dict[str, Any] | None:
    record = parse_value(text, _RECORD_SHAPE)
    if record is None or not has_shape(record["lastRun"], _RUN_SHAPE):
        return None
    return record if all(has_shape(period, _PERIOD_SHAPE) for period in record["periods"]) else None


def list_jobs(keys: Mapping[str, str], now_ms: int) -> list[JobInfo]:
    jobs = []
    for key, text in keys.items():
        if (record := parse_job_record(text)) is None:
            continue
        run, success_ms, limit_ms = record["lastRun"], record["lastSuccessAt"], record["overdueAfterMs"]
        status = "lost" if run["status"] == "running" and running_key(key) not in keys else run["status"]
        times = run["startedAt"] / 1000, seconds_of(run["finishedAt"])
        last_run = JobRun(run["period"], run["attempt"], run["node"], run["token"], *times, status, run["exitCode"])
        since_ms = record["firstRunAt"] if success_ms is None else success_ms
        schedule = record["everyMs"] / 1000, record["timeZone"]
        overdue = (since_ms + limit_ms) / 1000, abs(now_ms - since_ms) > limit_ms
        jobs.append(JobInfo(key[len(JOBS) :], *schedule, last_run, seconds_of(success_ms), *overdue))
    return jobs


# ----------------------------------------------------------------------------------------------------------------------
# The calendar of a periodic job: which period a time belongs to, and whether that period is still to be run.
#
# A period's bounds are local times in milliseconds, read as if they were UTC. A local day then always has 24 hours.

_HOUR_MS = 3_600_000
_WEEK_MS = 7 * 24 * _HOUR_MS
_FIRST_MONDAY_MS = 4 * 24 * _HOUR_MS
_PERIODS_KEPT = 16
# How early a timer may fire: this long, but at most a tenth of the period.
_EARLY_MAX_MS = 1000
# A call at the very end of its period still waits for the length of a period, within these bounds. A slow cluster or a
# failover must not cost the run.
_LEAST_WAIT_MIN_MS = 5000
_LEAST_WAIT_MAX_MS = 30_000


class Period(NamedTuple):
    """The range [start, end)."""

    start: int
    end: int

    @property
    def label(self) -> str:
        return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(self.start // 1000))


class Schedule(NamedTuple):
    #: With `every_months`, 30 days for each month.
    every_ms: int
    every_months: int | None
    time_zone: str

    def is_stored_in(self, record: Mapping[str, Any]) -> bool:
        return self == (record["everyMs"], record.get("everyMonths"), record["timeZone"])

    def period_at(self, time_ms: int) -> Period:
        local_ms = time_ms + self._offset_ms(time_ms)
        if self.every_months is not None:
            date = time.gmtime(local_ms // 1000)
            month = (date.tm_year - 1970) * 12 + date.tm_mon - 1
            first = month - month % self.every_months
            return Period(_month_start_ms(first), _month_start_ms(first + self.every_months))
        origin = _FIRST_MONDAY_MS if self.every_ms % _WEEK_MS == 0 else 0
        start = local_ms - (local_ms - origin) % self.every_ms
        return Period(start, start + self.every_ms)

    def ends_at(self, time_ms: int) -> int:
        """When the period of `time_ms` ends, in milliseconds since 1970. The UTC offset may change before then."""
        end = self.period_at(time_ms).end
        estimate = end - self._offset_ms(time_ms)
        corrected = end - self._offset_ms(estimate)
        return corrected if corrected + self._offset_ms(corrected) >= end else estimate

    def wait_ms(self, called_at: int, at: int) -> int:
        """For how long after its start a call waits, if it is for the period of the time `at`."""
        return max(self.ends_at(at) - called_at, _LEAST_WAIT_MIN_MS, min(self.every_ms, _LEAST_WAIT_MAX_MS))

    def _offset_ms(self, time_ms: int) -> int:
        offset_ms = _utc_offset_ms(time_ms, self.time_zone)
        # In local time, the hour that repeats in autumn would count as already run.
        return offset_ms if self.every_ms > _HOUR_MS else 0


class History:
    """A job's stored attempts. Each counts for the period of `schedule` that contains its time `at`."""

    def __init__(self, record: Mapping[str, Any], schedule: Schedule) -> None:
        self._schedule = schedule
        self.stored: list[dict[str, Any]] = [dict(each) for each in record.get("periods", ())]
        for each in self.stored:
            # Release 0.9.0 did not store `at`. For another schedule, this is the best estimate.
            if not schedule.is_stored_in(record) or each["end"] - each["start"] != schedule.every_ms:
                started_at = record["lastRun"]["startedAt"]
                each.setdefault("at", started_at if each is self.stored[-1] else min(each["start"], started_at))
        self._periods = [
            schedule.period_at(each["at"]) if "at" in each else Period(each["start"], each["end"])
            for each in self.stored
        ]

    def intended_time(self, time_ms: int) -> int:
        """The time that a call stands for: just before a period ends, the next one's start, as timers fire early.

        But a job that is regularly called that late must not lose the current period, nor run again when another node
        has just run it.
        """
        ends_at, period = self._schedule.ends_at(time_ms), self._schedule.period_at(time_ms)
        early_max_ms = min(_EARLY_MAX_MS, self._schedule.every_ms // 10)
        if ends_at - time_ms > early_max_ms:
            return time_ms
        if current := self._within(period):
            return time_ms if current[-1].get("at", 0) >= ends_at - 2 * early_max_ms else ends_at
        return time_ms if any(each.end == period.start for each in self._periods) else ends_at

    def attempts_in(self, period: Period) -> int:
        return max((int(each["attempts"]) for each in self._within(period)), default=0)

    def skip_reason(self, period: Period, attempts: int) -> str | None:
        """Decides by the recent periods. With only the highest, one clock in the future would block the job."""
        if any(each["succeeded"] for each in self._within(period)):
            return "succeeded"
        if self.attempts_in(period) >= attempts:
            return "attempts-exhausted"
        has_successor = any(0 <= each.start - period.end < 2 * self._schedule.every_ms for each in self._periods)
        return "superseded" if has_successor else None

    def is_after(self, period: Period) -> bool:
        """Whether the history is full of later periods, and so cannot show whether this one was run."""
        return len(self._periods) >= _PERIODS_KEPT and all(each.start >= period.end for each in self._periods)

    def with_attempt(self, at: int, attempt: int) -> list[dict[str, Any]]:
        period = self._schedule.period_at(at)
        others = [each for each, its in zip(self.stored, self._periods) if its != period]
        return [*others, {**period._asdict(), "attempts": attempt, "succeeded": False, "at": at}][-_PERIODS_KEPT:]

    def _within(self, period: Period) -> list[dict[str, Any]]:
        return [each for each, its in zip(self.stored, self._periods) if its == period]


def _month_start_ms(months_since_1970: int) -> int:
    years, month = divmod(months_since_1970, 12)
    return calendar.timegm((1970 + years, month + 1, 1, 0, 0, 0)) * 1000


def _utc_offset_ms(time_ms: int, time_zone: str) -> int:
    if time_zone == "UTC":
        return 0
    import zoneinfo  # Python 3.8, on which the single file runs, lacks it.

    try:
        zone = zoneinfo.ZoneInfo(time_zone)
    except (LookupError, ValueError, OSError):
        expected = 'an IANA time zone that this machine knows, such as "Europe/Berlin"'
        raise ValueError(f"time_zone must be {expected}, not {time_zone!r}") from None
    offset = datetime.datetime.fromtimestamp(time_ms // 1000, zone).utcoffset() or datetime.timedelta()
    return round(offset.total_seconds() * 1000)


# ----------------------------------------------------------------------------------------------------------------------
# Periodic jobs: every node calls `once`, and one of them runs the job.
#
# Invariants:
# - A run starts only under the job's lock, after a fenced write has counted the attempt.
# - Every write of the record is conditional on the revision that its writer last saw. So a late result cannot overwrite
#   a newer attempt, and no attempt starts after a success that it has not seen.

_EVERY_MAX_MS = 366 * 86_400_000
_MONTH_MS = 30 * 86_400_000
# As of the command `timeout`.
_TIME_LIMIT_EXIT_CODE = 124
# The years 2026 to 2099. A machine without a real-time clock starts in 1970, or at the build date of its image.
_PLAUSIBLE_MS = range(1_767_225_600_000, 4_102_444_800_000)


class JobContext(NamedTuple):
    """What a periodic job receives. Pass `lock` to the job's writes, and stop once `lock.lost` is true.

    `period` is the start of the period, such as `2026-12-26T00:00:00`. `attempt` counts from 1 in each period.
    """

    lock: Lock | AsyncLock
    period: str
    attempt: int


class JobResult(NamedTuple):
    """The result of `once`. If the job `ran` here, `value` is what it returned.

    Otherwise `reason` is "succeeded", "attempts-exhausted", "superseded" by a later period, or "busy" after `wait`.
    """

    ran: bool
    period: str
    reason: str | None = None
    attempt: int | None = None
    value: Any = None


def _wall_clock_ms() -> int:
    return round(time.time() * 1000)


def _exit_code_of(error: BaseException) -> int:
    if isinstance(error, SystemExit):
        code = 0 if error.code is None else int(error.code) if isinstance(error.code, int) else 1
        # A handler that exits on SIGTERM has cut the job short.
        return code or int(is_from_signal_handler(error))
    code = error.returncode if isinstance(error, subprocess.CalledProcessError) else 1
    return 128 - code if code < 0 else code or 1  # A shell reports signal N as 128 + N.


def _schedule_of(every: float | None, every_months: int | None, time_zone: str) -> Schedule:
    if every is None and every_months is not None:
        if not 1 <= (months := int(operator.index(every_months))) <= 12:
            raise ValueError(f"every_months must be 1 to 12, not {every_months}")
        return Schedule(months * _MONTH_MS, months, time_zone)
    if every is None or every_months is not None:
        raise TypeError("give either every or every_months")
    every_ms = milliseconds_of(every, "every")
    if not 0 < every_ms <= _EVERY_MAX_MS or every_ms % 1000:
        raise ValueError(f"every must be whole seconds from 1 second to 366 days, not {every}")
    return Schedule(every_ms, None, time_zone)


class _JobCall:
    """One call of `once`, with the job's record as it last read or wrote it."""

    def __init__(self, steps: RecipeSteps, name: str, schedule: Schedule, attempts: int, overdue_ms: int) -> None:
        self._steps = steps
        self._name = name
        self._key = JOBS + name
        self._action = f'Cannot run job "{name}"'
        self._attempts = attempts
        self._schedule = schedule
        self._overdue_ms = overdue_ms
        self._record: dict[str, Any] = {}
        self._history = History({}, schedule)
        self._revision = 0
        self._began, self._called_at = now(), _wall_clock_ms()
        if self._called_at not in _PLAUSIBLE_MS:
            state = f"this machine's clock shows {time.ctime(self._called_at / 1000)}"
            raise ClockError(own_problem("none", f"{self._action}: {state}; set the clock"))
        #: The time that selects the period. The stored history may still correct it.
        self._at = self._history.intended_time(self._called_at)

    @property
    def _period(self) -> Period:
        return self._schedule.period_at(self._at)

    def _period_left(self) -> float:
        return max(0, self._began + self._schedule.wait_ms(self._called_at, self._at) / 1000 - now())

    def _settings(self) -> dict[str, Any]:
        every_ms, every_months, time_zone = self._schedule
        months = {} if every_months is None else {"everyMonths": every_months}
        return {"everyMs": every_ms, **months, "timeZone": time_zone, "overdueAfterMs": self._overdue_ms}

    async def acquire(self, lock: Lock | AsyncLock, stop: StopSignal | None) -> JobResult | None:
        """Fixes the period and acquires the lock. Returns a result if the call is skipped instead."""
        gateways = self._steps._gateways
        until = now() + min(lock._wait, self._period_left())
        await gateways.wait_for_cluster(lambda: unless_stopped(stop, self.read), until)
        self._at = self._history.intended_time(self._called_at)
        # A call for a finished period does not queue.
        if skipped := await self.skipped():
            return skipped
        await gateways.runtime.sleep(max(0, self._began + (self._at - self._called_at) / 1000 - now()))
        left, label = self._period_left(), self._period.label
        if await lock._acquire_at_start(min(lock._wait, left), stop):
            return None
        if lock._wait <= left:
            return JobResult(False, label, "busy")
        await self.read()
        cause = f'lock "{lock.name}" is still held'
        if (run := self._record.get("lastRun")) and run["status"] == "running":
            cause = f"the run of period {run['period']} on {run['node']!r} has not ended"
        logger.warning('Skipped job "%s": period %s is over, and %s', self._name, label, cause)
        return JobResult(False, label, "superseded")

    async def read(self) -> None:
        text, self._revision = await self._steps.entry(self._key)
        record = {} if text is None else parse_job_record(text)
        if record is None:
            raise foreign_value_error(self._key, self._action)
        self._record, self._history = record, History(record, self._schedule)

    async def _adopt_settings(self) -> None:
        """Stores changed settings although nothing runs. The old ones would make the job overdue at the wrong time."""
        record, is_same = self._record, self._schedule.is_stored_in(self._record)
        # A running job needs the record's revision to store its result.
        if (not is_same or record["overdueAfterMs"] != self._overdue_ms) and record["lastRun"]["status"] != "running":
            record.pop("everyMonths", None)
            record.update(self._settings(), periods=self._history.stored)
            with contextlib.suppress(Error):  # The next call repeats the write.
                await self._steps.put(self._key, to_json(record), revision=self._revision)
        if not is_same:
            cause = f"its schedule has changed, and it already ran in the new period {self._period.label}"
            logger.warning('Skipped job "%s": %s; delete the job to run it again now', self._name, cause)

    async def skipped(self) -> JobResult | None:
        """Returns None if the period is still to be run, as of the last read."""
        period = self._period
        if reason := self._history.skip_reason(period, self._attempts):
            if reason != "superseded":
                await self._adopt_settings()
            return JobResult(False, period.label, reason)
        if self._history.is_after(period):
            last = self._record["lastRun"]["period"]
            state = f"this machine's clock is in period {period.label}, but the last run was in {last}"
            remedy = "set the clock, or delete the job if that run's clock was wrong"
            raise ClockError(own_problem("none", f"{self._action}: {state}; {remedy}"))
        return None

    async def start(self, lock: Lock | AsyncLock, node: str) -> JobContext | None:
        """Counts the attempt. Returns None if the previous holder has recorded its result since the last read."""
        started_at = _wall_clock_ms()
        context = JobContext(lock, self._period.label, self._history.attempts_in(self._period) + 1)
        run = {"period": context.period, "attempt": context.attempt, "node": node, "token": lock.token}
        self._record = {
            **self._settings(),
            "firstRunAt": self._record.get("firstRunAt", started_at),
            "lastSuccessAt": self._record.get("lastSuccessAt"),
            "lastRun": {**run, "startedAt": started_at, "finishedAt": None, "status": "running", "exitCode": None},
            "periods": self._history.with_attempt(self._at, context.attempt),
        }
        put = Put(self._key, to_json(self._record), self._revision)
        marker = Put(running_key(self._key), str(lock.token), bound=True)
        try:
            self._revision = await self._steps._commit(put, [marker], lock)
        except ComparisonFailed:
            return None
        return context

    async def run(
        self,
        job: Callable[[JobContext], object],
        context: JobContext,
        time_limit: float | None,
        stop: StopSignal | None,
    ) -> JobResult:
        context.lock.check()
        try:
            value = await run_work(lambda: self._steps._call(job, context), context.lock, time_limit, self._action)
            check_stop(stop)  # The job may have returned early because of it.
        except TimeLimitExceeded:
            with contextlib.suppress(Error):
                await self._finish(context, _TIME_LIMIT_EXIT_CODE)
            raise
        except (Exception, SystemExit) as error:
            exit_code = _exit_code_of(error) or int(stop is not None and stop.is_set())
            if not is_from_signal_handler(error):
                context.lock.check()
            # A failed attempt is already counted, so the job's error matters more than a failure to record it.
            with contextlib.suppress(Error) if exit_code else contextlib.nullcontext():
                await self._finish(context, exit_code)
            raise
        context.lock.check()  # The job may have returned early because it lost the lock.
        await self._finish(context, 0)
        return JobResult(True, context.period, None, context.attempt, value)

    async def _finish(self, context: JobContext, exit_code: int) -> None:
        """This write is not fenced: a result is valid after the lease has expired, unless another attempt started."""
        record, finished_at, succeeded = self._record, _wall_clock_ms(), exit_code == 0
        record["lastRun"].update(
            finishedAt=finished_at, status="succeeded" if succeeded else "failed", exitCode=exit_code
        )
        record["periods"][-1]["succeeded"] = succeeded
        if succeeded:
            record["lastSuccessAt"] = finished_at
        try:
            await self._steps._commit(Put(self._key, to_json(record), self._revision))
        except ComparisonFailed:
            detail = f'{self._action}: lock "{context.lock.name}" was lost, so the run does not count'
            raise LockLost(own_problem("lease-ended", detail, 409)) from None


class Jobs(RecipeSteps):
    async def once(
        self,
        name: str,
        job: Callable[[JobContext], object],
        *,
        every: float | None = None,
        every_months: int | None = None,
        time_zone: str = "UTC",
        attempts: int = 3,
        overdue_after: float | None = None,
        node: str | None = None,
        wait: float | None = None,
        ttl: float = 10,
        on_lost: Callable[[Any], object] | None = None,
        time_limit: float | None = None,
        stop: StopSignal | None = None,
    ) -> JobResult:
        """Calls `job` unless it has succeeded in the current period. Call it on every node, from cron or a timer.

        This machine's clock fixes the period at the time of the call, so a run may cross midnight. While one node runs
        the job, the others wait. If the job raises, the call records the failure and raises that error. The next node
        then runs the job, as it does if this one dies first. The call raises LockLost if the lock was lost during the
        run, which then does not count, and ClockError if the clock is implausible. `sys.exit(0)` counts as a success,
        unless a signal handler calls it. With an AsyncClient, `job` may be a coroutine function.

        every: the length of a period: whole seconds, up to 366 days. Days begin at midnight, and weeks on Monday.
        every_months: instead of `every`, the number of calendar months in a period, 1 to 12.
        time_zone: the IANA time zone of periods that exceed an hour. Any but UTC needs Python 3.9.
        attempts: how often the job may start in one period, on all nodes together. 1 means at most once.
        overdue_after: how long after its last success the job is overdue; 1.5 periods by default.
        node: this machine's name in listings; the host name by default.
        wait: for how long to wait for another node's run, at most until the period is over.
        ttl: this and `on_lost` are as for `lock`.
        time_limit: after so many seconds the lock counts as lost, a coroutine is cancelled, and the call raises
        TimeLimitExceeded within half a TTL. With a limit, a blocking client runs the job on a daemon thread.
        stop: an event to set at shutdown. The call then raises Stopped, and a run fails even if the job returns.
        """
        lock = self._lock_class(self, lock_name(name, suffix=".once"), wait, ttl=ttl, on_lost=on_lost)
        self._check_function(job, "job")
        node = socket.gethostname() if node is None else text_of(node, "node")
        check_time_limit(time_limit)
        schedule = _schedule_of(every, every_months, time_zone)
        overdue_ms = (
            schedule.every_ms * 3 // 2 if overdue_after is None else milliseconds_of(overdue_after, "overdue_after")
        )
        if operator.index(attempts) < 1 or overdue_ms < 1:
            raise ValueError(f"attempts and overdue_after must be positive, not {attempts} and {overdue_after}")
        call = _JobCall(self, name, schedule, attempts, overdue_ms)
        try:
            skipped = await call.acquire(lock, stop)
            while not skipped:
                await call.read()
                if not (skipped := await call.skipped()) and (context := await call.start(lock, node)):
                    return await call.run(job, context, time_limit, stop)
            return skipped
        finally:
            await release_quietly(lock)

    async def jobs(self, prefix: str = "") -> list[JobInfo]:
        """The periodic jobs whose names start with `prefix`, with their last runs."""
        return list_jobs(await self.keys(JOBS + prefix), _wall_clock_ms())

    async def delete_job(self, name: str) -> None:
        """Forgets a job, so that its current period can run again. Fails with `lock-is-held` while the job runs."""
        async with self._while_idle(lock_name(name, suffix=".once"), f'Cannot delete job "{name}"') as lock:
            await self.delete(JOBS + name, lock)


# ----------------------------------------------------------------------------------------------------------------------
# Service discovery. Each instance holds the service's lock in shared mode, with its address in an ephemeral key.

_REGISTER_PAUSE_S = 1.0


class Instance(NamedTuple):
    """A registered instance of the service `name`. `token` changes when the instance registers again."""

    name: str
    address: str
    token: int


class ServiceState(NamedTuple):
    """What a watcher knows. While it cannot reach the cluster, `known` is False and `instances` is empty."""

    known: bool
    instances: tuple[Instance, ...]


def _service_lock(name: str) -> str:
    return lock_name(name, suffix=".service")


class BaseRegistration:
    """What Registration and AsyncRegistration share."""

    def __init__(self, steps: RecipeSteps, name: str, address: str, ttl: float) -> None:
        self._steps = steps
        self._name = name
        self._value = to_json({"address": text_of(address, "address")})
        if not address:
            raise ValueError("address must not be empty")
        self._lock: BaseLock = steps._lock_class(steps, _service_lock(name), shared=True, ttl=ttl)
        self._is_published = False
        self._stopped = threading.Event()
        self._pid = os.getpid()

    @property
    def registered(self) -> bool:
        """False after `deregister`, and between the loss of the lease and the next registration."""
        return self._is_published and self._lock.locked()

    async def _start(self, stop: StopSignal | None) -> None:
        await self._steps._gateways.wait_for_cluster(lambda: self._publish(stop))
        self._steps._gateways.runtime.spawn(self._keep(), f"bramble service {self._name}")

    async def _publish(self, stop: StopSignal | None) -> None:
        lock = self._lock
        if not await lock._acquire(True, None, stop):
            return
        try:
            # If `deregister` came during the acquire, it found nothing to release.
            if not self._stopped.is_set():
                await self._steps._commit(
                    Put(f"{SERVICES}{self._name}@{lock.token}", self._value, bound=True), (), lock
                )
                self._is_published = True
        finally:
            if not self._is_published:
                await release_quietly(lock)

    async def _keep(self) -> None:
        # Unlike a thread, a greenlet survives a fork. The child must not register its parent's address.
        while not self._stopped.is_set() and self._pid == os.getpid():
            if self._is_published:
                await self._lock._wait_lost(None)
                self._is_published = False
                await release_quietly(self._lock)
                continue
            try:
                await self._publish(self._stopped)
            except (Error, ValueError) as error:  # ValueError: `deregister` released the lock before the write.
                if not self._stopped.is_set():
                    logger.warning('Cannot register with service "%s"; retrying: %s', self._name, error)
                    await self._steps._gateways.runtime.sleep(_REGISTER_PAUSE_S)

    async def _deregister(self) -> None:
        self._stopped.set()
        await release_quietly(self._lock)


class Registration(BaseRegistration):
    """An address that a background thread keeps registered. It deregisters at the end of a `with` block."""

    def deregister(self) -> None:
        """Removes the address. If no gateway responds, it disappears after the TTL."""
        run_blocking(self._deregister())

    def __enter__(self) -> Registration:
        return self

    def __exit__(self, *_: object) -> None:
        self.deregister()


class AsyncRegistration(BaseRegistration):
    """An address that a task keeps registered. It deregisters at the end of an `async with` block."""

    async def deregister(self) -> None:
        """Removes the address. If no gateway responds, it disappears after the TTL."""
        await self._deregister()

    async def __aenter__(self) -> AsyncRegistration:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.deregister()


class Services(RecipeSteps):
    async def instances(self, name: str | None = None) -> list[Instance]:
        """The instances of one service or of all, sorted by service and then oldest first."""
        return await self._read_instances(name)

    async def _read_instances(self, name: str | None, deadline: float | None = None) -> list[Instance]:
        if name is not None:
            _service_lock(name)
        found = []
        for entry in await self._list("/v1/kv", deadline, prefix=SERVICES if name is None else f"{SERVICES}{name}@"):
            service, _, token = entry["key"][len(SERVICES) :].rpartition("@")
            stored = parse_value(entry["value"], {"address": (str,)})
            if service and token.isascii() and token.isdecimal() and stored:
                found.append(Instance(service, stored["address"], int(token)))
        return sorted(found, key=lambda instance: (instance.name, instance.token))

    def _service_observer(self, name: str, timeout: float) -> Observer[ServiceState]:
        async def read(deadline: float) -> ServiceState:
            return ServiceState(True, tuple(await self._read_instances(name, deadline)))

        _service_lock(name)
        return Observer(self._gateways.runtime, read, ServiceState(False, ()), timeout)


# ----------------------------------------------------------------------------------------------------------------------
# The operations and all recipes, written once for both clients.

class Recipes(Consumers, Services, Elections, Jobs):
    pass


# ----------------------------------------------------------------------------------------------------------------------
# Distributed semaphores. Each acquire takes one slot, which is a lock of its own with its own fencing token.

L = TypeVar("L", bound=BaseLock)


class BaseSemaphore(Generic[L]):
    """What Semaphore and AsyncSemaphore share."""

    def __init__(self, new_slot: Callable[[], L], runtime: Runtime) -> None:
        first = new_slot()
        if first._options.slots is None:
            raise TypeError("slots must be an integer, not None")
        self.name = first.name
        self._new_slot = new_slot
        self._runtime = runtime
        self._mutex = PerProcess(threading.Lock)
        # Slots with their callers. They are kept apart, so that `release` never ends another caller's `with` block.
        self._acquired: list[tuple[object, L]] = []
        self._entered: list[tuple[object, L]] = []

    def _add(self, held: list[tuple[object, L]], slot: L) -> L:
        with self._mutex.get():
            # A caller may have released its slot directly.
            self._acquired[:] = [one for one in self._acquired if not one[1]._is_released]
            held.append((self._runtime.caller(), slot))
        return slot

    def _take(self, held: list[tuple[object, L]], slot: L | None = None) -> L:
        """The given slot, or else the caller's newest, or else the oldest."""
        caller = self._runtime.caller()
        with self._mutex.get():
            self._acquired[:] = [one for one in self._acquired if not one[1]._is_released]
            fitting = [at for at, (_, one) in enumerate(held) if slot in (None, one)]
            if not fitting:
                raise RuntimeError(f'cannot release semaphore "{self.name}": it is not acquired')
            return held.pop(max((at for at in fitting if held[at][0] == caller), default=fitting[0]))[1]


class Semaphore(BaseSemaphore[Lock]):
    """Made by `Client.semaphore`. Threads may share it; `with` yields the slot as a Lock."""

    def acquire(self, blocking: bool = True, timeout: float | None = None) -> Lock | None:
        """Returns the slot, or None if there was none in time."""
        slot = self._new_slot()
        return slot._guard(lambda: self._add(self._acquired, slot) if slot.acquire(blocking, timeout) else None)

    def release(self, slot: Lock | None = None) -> None:
        """Releases a slot from `acquire`: by default the calling thread's, or else the oldest."""
        self._take(self._acquired, slot).release()

    def __enter__(self) -> Lock:
        slot = self._new_slot()
        try:
            return slot._guard(lambda: self._add(self._entered, slot.__enter__()))
        except BaseException:
            with contextlib.suppress(RuntimeError):  # It was not added yet.
                self._take(self._entered, slot)
            raise

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._take(self._entered).__exit__(kind)


class AsyncSemaphore(BaseSemaphore[AsyncLock]):
    """Made by `AsyncClient.semaphore`. Tasks may share it; `async with` yields the slot as an AsyncLock."""

    async def acquire(self, blocking: bool = True, timeout: float | None = None) -> AsyncLock | None:
        """Returns the slot, or None if there was none in time."""
        slot = self._new_slot()
        return self._add(self._acquired, slot) if await slot.acquire(blocking, timeout) else None

    async def release(self, slot: AsyncLock | None = None) -> None:
        """Releases a slot from `acquire`: by default the calling task's, or else the oldest."""
        await self._take(self._acquired, slot).release()

    async def __aenter__(self) -> AsyncLock:
        return self._add(self._entered, await self._new_slot().__aenter__())

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await self._take(self._entered).__aexit__(kind)


# ----------------------------------------------------------------------------------------------------------------------
# The asyncio client.

class AsyncClient(Recipes):
    """Client for asyncio, with the same arguments and methods. Tasks may share it, and any call may be cancelled."""

    def __init__(
        self,
        gateways: str | Iterable[str] = DEFAULT_URL,
        token: str | None = None,
        timeout: float | None = None,
        cafile: str | os.PathLike[str] | None = None,
        name: str | None = None,
        *,
        watchdog: bool = True,
    ) -> None:
        super().__init__(Gateways(Settings(gateways, token, timeout, cafile, name), AsyncioRuntime()), watchdog)

    def watch(
        self,
        prefix: str = "",
        *,
        since: int | None = None,
        known: Iterable[str] = (),
        latest: bool = False,
        stop: StopSignal | None = None,
    ) -> AsyncStream[Change]:
        """Like `Client.watch`, for `async for`."""
        watcher = KeyWatcher(self, prefix, since, known)
        return AsyncStream(watcher.next_latest if latest else watcher.next, watcher.stream.close, stop)

    def follow(
        self,
        log: str,
        after: str | int | None = None,
        last: int | None = None,
        *,
        start: int | None = None,
        stop: StopSignal | None = None,
    ) -> AsyncStream[Record]:
        """Like `Client.follow`, for `async for`."""
        follower = LogFollower(self, log, after, last, start)
        return AsyncStream(follower.next, follower.stream.close, stop)

    def lock(
        self,
        name: str,
        wait: float | None = None,
        shared: bool = False,
        slots: int | None = None,
        ttl: float = 10,
        *,
        on_lost: Callable[[AsyncLock], object] | None = None,
    ) -> AsyncLock:
        """Like `Client.lock`, for `async with`. `on_lost` runs on the event loop and may be a coroutine function."""
        return AsyncLock(self, name, wait, shared, slots, ttl, on_lost=on_lost)

    def semaphore(
        self,
        name: str,
        slots: int,
        wait: float | None = None,
        ttl: float = 10,
        *,
        on_lost: Callable[[AsyncLock], object] | None = None,
    ) -> AsyncSemaphore:
        """Like `Client.semaphore`, for `async with`."""
        return AsyncSemaphore(lambda: self.lock(name, wait, False, slots, ttl, on_lost=on_lost), self._gateways.runtime)

    async def campaign(
        self,
        name: str,
        value: str,
        wait: float | None = None,
        ttl: float = 10,
        *,
        on_lost: Callable[[AsyncLeadership], object] | None = None,
        stop: StopSignal | None = None,
    ) -> AsyncLeadership:
        """Like `Client.campaign`. Use it as `async with await client.campaign(...)`."""
        leadership = AsyncLeadership(self, name, value, wait, ttl, on_lost)
        await leadership._campaign(stop)
        return leadership

    def observe(self, name: str, *, timeout: float = 2, stop: StopSignal | None = None) -> AsyncStream[ElectionState]:
        """Like `Client.observe`, for `async for`."""
        return AsyncStream(self._election_observer(name, timeout).next, lambda: None, stop)

    async def register(
        self, name: str, address: str, ttl: float = 10, *, stop: StopSignal | None = None
    ) -> AsyncRegistration:
        """Like `Client.register`. Use it as `async with await client.register(...)`."""
        registration = AsyncRegistration(self, name, address, ttl)
        await registration._start(stop)
        return registration

    def watch_service(
        self, name: str, *, timeout: float = 2, stop: StopSignal | None = None
    ) -> AsyncStream[ServiceState]:
        """Like `Client.watch_service`, for `async for`."""
        return AsyncStream(self._service_observer(name, timeout).next, lambda: None, stop)

    async def consume(
        self,
        log: str,
        name: str,
        handler: Callable[[Record, AsyncConsumerContext], object],
        *,
        start: Literal["start", "end"] = "start",
        follow: bool = True,
        ttl: float = 10,
        stop: StopSignal | None = None,
        on_gap: Callable[[Error], object] | None = None,
        time_limit: float | None = None,
    ) -> None:
        """Like `Client.consume`. `handler` and `on_gap` may be coroutine functions."""
        await self._consume(ConsumerOptions(log, name, handler, start, follow, ttl, stop, on_gap, time_limit))

    async def aclose(self) -> None:
        """Closes the idle connections. Locks and streams are not affected, and a later request reconnects."""
        self._gateways.close()

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    def __repr__(self) -> str:
        return f"<bramble.AsyncClient {', '.join(map(str, self._gateways.settings.addresses))}>"


# ----------------------------------------------------------------------------------------------------------------------
# The blocking client.

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec

    P = ParamSpec("P")


def _blocking(
    method: Callable[Concatenate[Recipes, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[Client, P], T]:
    """A method of Client with the signature and the documentation of an operation."""

    def call(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return run_blocking(method(self._operations, *args, **kwargs))

    functools.update_wrapper(call, method)
    call.__qualname__ = f"Client.{method.__name__}"
    return call


def _iterate(read: Callable[[], Coroutine[Any, Any, T]], stop: StopSignal | None) -> Generator[T, None, None]:
    with contextlib.suppress(Stopped):
        while True:
            yield run_blocking(unless_stopped(stop, read))


class Client:
    """A client of a bramble cluster. Threads may share it, and it keeps working after a fork or pickling.

    gateways: one URL or several; the client fails over between them.
    token: the API token.
    timeout: for how many seconds a request is retried; 30 by default. If it is given, it also limits how long a
    recipe, `watch` or `follow` waits for the cluster at its start.
    cafile: the CA certificates for https URLs, in place of the system's.
    name: how lock lists show this client; by default the program's name.
    watchdog: whether a helper process releases this process's locks when it dies.
    """

    def __init__(
        self,
        gateways: str | Iterable[str] = DEFAULT_URL,
        token: str | None = None,
        timeout: float | None = None,
        cafile: str | os.PathLike[str] | None = None,
        name: str | None = None,
        *,
        watchdog: bool = True,
    ) -> None:
        self._gateways = Gateways(Settings(gateways, token, timeout, cafile, name), BlockingRuntime())
        self._operations = Recipes(self._gateways, watchdog)
        self._has_watchdog = watchdog

    get = _blocking(Recipes.get)
    entry = _blocking(Recipes.entry)
    keys = _blocking(Recipes.keys)
    entries = _blocking(Recipes.entries)
    put = _blocking(Recipes.put)
    add = _blocking(Recipes.add)
    delete = _blocking(Recipes.delete)
    compare_and_swap = _blocking(Recipes.compare_and_swap)
    transaction = _blocking(Recipes.transaction)
    create_log = _blocking(Recipes.create_log)
    set_retention = _blocking(Recipes.set_retention)
    append = _blocking(Recipes.append)
    read = _blocking(Recipes.read)
    logs = _blocking(Recipes.logs)
    trim_log = _blocking(Recipes.trim_log)
    delete_log = _blocking(Recipes.delete_log)
    locks = _blocking(Recipes.locks)
    force_release = _blocking(Recipes.force_release)
    status = _blocking(Recipes.status)
    once = _blocking(Recipes.once)
    jobs = _blocking(Recipes.jobs)
    delete_job = _blocking(Recipes.delete_job)
    leader = _blocking(Recipes.leader)
    leaders = _blocking(Recipes.leaders)
    instances = _blocking(Recipes.instances)
    consumers = _blocking(Recipes.consumers)
    seek_consumer = _blocking(Recipes.seek_consumer)
    delete_consumer = _blocking(Recipes.delete_consumer)

    def watch(
        self,
        prefix: str = "",
        *,
        since: int | None = None,
        known: Iterable[str] = (),
        latest: bool = False,
        stop: StopSignal | None = None,
    ) -> Generator[Change, None, None]:
        """Yields the keys that start with `prefix`, and then each change.

        With `since`, it yields only the changes after that revision. Pass the keys that you have as `known`, to learn
        of their deletion even if the servers have compacted it.

        latest: yield a changed key's current value, and skip those that were replaced while the caller was busy.
        Revisions of different keys may then be out of order, so do not resume with `since`.
        stop: a threading.Event or asyncio.Event. Once it is set, the iteration ends.
        """
        watcher = KeyWatcher(self._operations, prefix, since, known)
        try:
            yield from _iterate(watcher.next_latest if latest else watcher.next, stop)
        finally:
            watcher.stream.close()

    def follow(
        self,
        log: str,
        after: str | int | None = None,
        last: int | None = None,
        *,
        start: int | None = None,
        stop: StopSignal | None = None,
    ) -> Generator[Record, None, None]:
        """Yields the records of a log, and then each new one.

        It begins after the record whose `id` or offset is `after`. Without that, it begins `last` records before the
        end, at the offset `start`, or with the oldest record. `stop` is as for `watch`.
        """
        follower = LogFollower(self._operations, log, after, last, start)
        try:
            yield from _iterate(follower.next, stop)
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

    def campaign(
        self,
        name: str,
        value: str,
        wait: float | None = None,
        ttl: float = 10,
        *,
        on_lost: Callable[[Leadership], object] | None = None,
        stop: StopSignal | None = None,
    ) -> Leadership:
        """Waits in FIFO order to become the leader of an election, and publishes `value` to its observers.

        Raises LockTimeout after `wait` seconds, and Stopped if the event `stop` is set during the wait. A leader must
        `resign` instead, which any thread may do. `ttl` and `on_lost` are as for `lock`.
        """
        leadership = Leadership(self._operations, name, value, wait, ttl, on_lost)
        leadership._guard(lambda: run_blocking(leadership._campaign(stop)))
        return leadership

    def observe(
        self, name: str, *, timeout: float = 2, stop: StopSignal | None = None
    ) -> Generator[ElectionState, None, None]:
        """Yields the state of an election, and then each change. It polls four times per second.

        After `timeout` seconds without confirmation by the cluster, the state is not `known`. The iteration continues
        through outages, and may skip a leader that lasts only briefly. `stop` is as for `watch`.
        """
        observer = self._operations._election_observer(name, timeout)
        yield from _iterate(observer.next, stop)

    def register(self, name: str, address: str, ttl: float = 10, *, stop: StopSignal | None = None) -> Registration:
        """Registers an address with a service, until `deregister` or the end of the process.

        If the machine dies, the address disappears within `ttl`, or twice that across a failover. After a pause or an
        outage, the client registers it again. `stop` is as for `campaign`.
        """
        registration = Registration(self._operations, name, address, ttl)
        try:
            run_blocking(registration._start(stop))
        except BaseException:
            registration.deregister()
            raise
        return registration

    def watch_service(
        self, name: str, *, timeout: float = 2, stop: StopSignal | None = None
    ) -> Generator[ServiceState, None, None]:
        """Yields all instances of a service, at first and after each change. It works like `observe`."""
        observer = self._operations._service_observer(name, timeout)
        yield from _iterate(observer.next, stop)

    def consume(
        self,
        log: str,
        name: str,
        handler: Callable[[Record, ConsumerContext], object],
        *,
        start: Literal["start", "end"] = "start",
        follow: bool = True,
        ttl: float = 10,
        stop: StopSignal | None = None,
        on_gap: Callable[[Error], object] | None = None,
        time_limit: float | None = None,
    ) -> None:
        """Calls `handler` for each record of a log, in order and at least once, from the position of consumer `name`.

        One instance of a consumer runs at a time, and the others wait. When the handler returns, the position passes
        the record, unless the handler has committed it together with its own writes. If the handler raises, so does
        this call, and the next instance receives the same record. After an outage or the loss of the lock, the call
        queues again instead. The names of the log and the consumer may have 54 characters together.

        start: where a consumer without a stored position begins.
        follow: if False, the call returns at the end of the log.
        stop: a threading.Event or asyncio.Event. Once it is set, the call returns after the current record.
        on_gap: called with the error if unread records were trimmed or the log was recreated. The consumer then
        continues with the oldest record. Without it, the call raises the error.
        time_limit: limits the handler's time for one record, as for `once`. The position then stays.
        """
        run_blocking(
            self._operations._consume(ConsumerOptions(log, name, handler, start, follow, ttl, stop, on_gap, time_limit))
        )

    def close(self) -> None:
        """Closes the idle connections. Locks and streams are not affected, and a later request reconnects."""
        self._gateways.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<bramble.Client {', '.join(map(str, self._gateways.settings.addresses))}>"


# ----------------------------------------------------------------------------------------------------------------------

__version__ = "0.9.0"
__all__ = [
    "AccessDenied",
    "Add",
    "Append",
    "AsyncClient",
    "AsyncConsumerContext",
    "AsyncLeadership",
    "AsyncLock",
    "AsyncRegistration",
    "AsyncSemaphore",
    "AsyncStream",
    "Change",
    "Client",
    "ClockError",
    "CompareAndSwap",
    "ComparisonFailed",
    "ConsumerContext",
    "ConsumerInfo",
    "Delete",
    "ElectionState",
    "Entry",
    "Error",
    "Fence",
    "Holder",
    "Instance",
    "JobContext",
    "JobInfo",
    "JobResult",
    "JobRun",
    "Leader",
    "Leadership",
    "Lock",
    "LockInfo",
    "LockLost",
    "LockTimeout",
    "LogInfo",
    "NotFound",
    "OutcomeUnknown",
    "Put",
    "Record",
    "Registration",
    "Semaphore",
    "ServiceState",
    "Stopped",
    "TimeLimitExceeded",
    "Unavailable",
    "Waiter",
    "Write",
]

# Tracebacks and pickles use the public names, so they are the same for the package and for the single file.
for _name in __all__:
    if isinstance(globals()[_name], type):
        globals()[_name].__module__ = __name__
