"""A stream of server-sent events that resumes at another gateway after any failure."""

from __future__ import annotations

import collections
import os
from collections.abc import Awaitable, Callable
from typing import NamedTuple

from .._base._errors import Unavailable
from .._base._interrupts import is_from_signal_handler
from .._base._runtime import T, now
from ._gateways import Gateways, Request, Response, logger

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
