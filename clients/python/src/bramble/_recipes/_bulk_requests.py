"""The bulk writer's requests. They outlast outages, and each transaction commits exactly once under a client id.

Invariant: a sequence number changes only when the cluster has decided its transaction, or has forgotten the id.
"""

from __future__ import annotations

import threading
from collections.abc import Awaitable, Callable, Sequence
from typing import NamedTuple

from .._base._errors import Error, OutcomeUnknown, Unavailable
from .._base._interrupts import StopSignal, check_stop, unless_stopped
from .._base._results import Fence
from .._base._runtime import T, now
from .._data._transaction import Write, transaction_request
from .._data._writer import ID_ENDED, ID_IDLE_MAX_S
from .._http._gateways import Request, logger
from .._locks._lock import BaseLock
from ._consumer_position import Position, position_at
from ._recipe_steps import RETRY_PAUSE_S, RecipeSteps

# The cluster looks for a cached result first, so these refusals show that no attempt took effect.
_DECIDED_REASONS = (
    *("no-such-log", "revision-differs", "too-many-keys", "values-full", "bad-time"),
    *("token-required", "token-not-current", "token-is-shared", "not-guarded-by-this-lock"),
)


class WriteNumber(NamedTuple):
    client_id: str
    sequence: int


class BulkRequests:
    """It is also the stop event of its requests: set by `halt`, or with the caller's."""

    def __init__(self, steps: RecipeSteps, log: str, stop: StopSignal | None) -> None:
        self.steps = steps
        self.log = log
        self.action = f'Cannot append to "{log}"'
        self.halt = threading.Event()
        self._stop = stop
        self._latest: WriteNumber | None = None
        self._used_at = 0.0
        self._is_in_flight = False
        self._is_indefinite = False

    def is_set(self) -> bool:
        return self.halt.is_set() or (self._stop is not None and self._stop.is_set())

    @property
    def is_in_doubt(self) -> bool:
        """Whether the last transaction may have taken effect, although it is not confirmed."""
        return self._is_in_flight or self._is_indefinite

    async def outlast(self, attempt: Callable[[], Awaitable[T]]) -> T:
        """Repeats `attempt` through outages and overload. A full disk is neither: it lasts until an operator acts."""
        is_reported = False
        while True:
            check_stop(self)
            try:
                return await attempt()
            except (OutcomeUnknown, Unavailable) as error:
                if error.reason in ("disk-full", *ID_ENDED, *_DECIDED_REASONS):
                    raise
                if not is_reported:
                    logger.warning("Waiting for the cluster: %s", error)
                is_reported = True
            await self.steps._gateways.runtime.sleep(RETRY_PAUSE_S)

    async def send(self, request: Callable[[], Awaitable[T]]) -> T:
        return await self.outlast(lambda: unless_stopped(self, request))

    async def log_end(self) -> Position:
        return await self.send(lambda: position_at(self.steps, self.log, "end"))

    async def reserve(self) -> WriteNumber:
        """Returns an unused number."""
        if self._latest is None or now() - self._used_at > ID_IDLE_MAX_S:
            gateways, request = self.steps._gateways, Request("POST", "/v1/clients")
            client_id = await self.send(lambda: gateways.send(request, lambda reply: str(reply.json()["clientId"])))
            self._latest, self._used_at = WriteNumber(client_id, 0), now()
        self._latest = self._latest._replace(sequence=self._latest.sequence + 1)
        return self._latest

    async def commit(
        self, writes: Sequence[Write], lock: BaseLock | Fence | None = None, reserved: WriteNumber | None = None
    ) -> list[int]:
        """Returns the result of each write. After an error with a reason in ID_ENDED, call `start_over`."""
        number = reserved or await self.reserve()
        request = transaction_request(writes)
        fence = lock.fence if isinstance(lock, BaseLock) else lock

        async def attempt() -> list[int]:
            began = now()
            self._is_in_flight = True
            try:
                # A lost lock would refuse to send, but only the servers know what became of the earlier attempt.
                results = await self.steps._write(
                    request, "results", fence if self._is_indefinite else lock, number=number
                )
            except Error as error:
                # A stop leaves the attempt without a response.
                is_unknown = error.may_have_happened or error.reason == "wait-cancelled"
                self._is_indefinite = (self._is_indefinite or is_unknown) and error.reason not in _DECIDED_REASONS
                self._is_in_flight = False
                raise
            self._used_at = began
            return list(results)

        return await self.send(attempt)

    def confirm(self) -> None:
        """The result of the last transaction is recorded."""
        self._is_in_flight = self._is_indefinite = False

    def start_over(self) -> None:
        self._latest = None
        self.confirm()
