"""Sends a request until a gateway responds: connection pool, failover and retries.

Invariant: once an attempt of a write may have been executed, the write ends in the cluster's own response or in
OutcomeUnknown. A later refusal by a gateway or a proxy never removes that doubt.
"""

from __future__ import annotations

import collections
import functools
import itertools
import json
import logging
import math
import ssl
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, NamedTuple

from .._base._arguments import header_lines
from .._base._errors import Error, OutcomeUnknown, Unavailable, own_problem, refusal
from .._base._interrupts import CURRENT_STOP, check_stop, is_from_signal_handler
from .._base._runtime import PerProcess, Runtime, T, now
from .._base._settings import Settings
from ._connection import Connection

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
    attempt_timeout: float = ATTEMPT_TIMEOUT_S
    #: How long the gateway may delay its response on purpose, and the same request with another such wait.
    long_poll: float = 0
    with_wait: Callable[[float], Request] | None = None
    is_transient: Callable[[Mapping[str, Any]], bool] = is_transient


def long_poll(with_wait: Callable[[float], Request], wait: float) -> Request:
    """A request that waits for an event. A retry gets only the rest of the wait, because the deadline stays."""
    return with_wait(wait)._replace(long_poll=wait, with_wait=with_wait)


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
        poll_ends_at = began + request.long_poll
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
            if not request.is_transient(problem):
                is_recorded = problem.get("code") in _RECORDED_CODES and not problem.get("mayHaveHappened", True)
                raise _unknown(problem) if in_doubt and not is_recorded else refusal(problem)
            logger.debug("Attempt %d failed: %s", attempt, problem.get("detail"))
            self.leave(gateway)
            pause = 0 if attempt % count else min(_PAUSE_MAX_S, _PAUSE_FIRST_S * 2 ** min(attempt // count - 1, 4))
            if now() + pause >= last_start or (in_doubt and not request.is_repeatable):
                break
            await self.runtime.sleep(pause)
            if request.with_wait is not None:
                request = long_poll(request.with_wait, max(0, poll_ends_at - now()))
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
