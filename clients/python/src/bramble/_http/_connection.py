"""One HTTP/1.1 connection (RFC 9112) on a non-blocking socket.

The standard library has no HTTP client for asyncio, and this one serves both runtimes. Every failure is an OSError.
No message quotes what the peer sent, since that may echo the API token.
"""

from __future__ import annotations

import errno
import math
import os
import re
import socket
import ssl
from typing import Any, ClassVar

from .._base._interrupts import CURRENT_STOP, STOP_CHECK_S, check_stop, is_from_signal_handler
from .._base._runtime import Runtime, now
from .._base._settings import Address
from ._lookup import resolve_host

_HEAD_BYTES_MAX = 65_536
_RECEIVE_BYTES = 65_536
# A gateway closes a connection that is idle for 30 s. A request must not race with that.
_IDLE_MAX_S = 20.0
_STATUS_LINE = re.compile(r"HTTP/1\.([01]) (\d{3})\b")
_CHUNK_LINE = re.compile(rb"([0-9a-fA-F]{1,15})[ \t]*(?:;|$)")
_WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


class Connection:
    # In a reference cycle, the collector might otherwise finalize a socket first, which warns that it is unclosed.
    _open_sockets: ClassVar[dict[int, socket.socket]] = {}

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
        self._open_sockets.pop(id(self), None)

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
            self._socket = self._open_sockets[id(self)] = secure
            while True:
                try:
                    return secure.do_handshake()
                except _WOULD_BLOCK as blocked:
                    await self._wait(writing=isinstance(blocked, ssl.SSLWantWriteError))

    async def _connect_to(self, candidate: Any, share: float) -> None:
        family, kind, protocol, _, target = candidate
        self._socket = self._open_sockets[id(self)] = sock = socket.socket(family, kind, protocol)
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
