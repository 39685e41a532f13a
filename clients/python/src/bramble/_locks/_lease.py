"""One hold of a lock: the wait, the renewals and the release.

The lock belongs to a lease alone, never to a connection. So no broken connection, proxy or gateway can end it early.

Invariants:
- The holder relies on the lock only until `ttl` after it sent the last request that confirmed its fencing token. The
  servers count from a later moment, so they cannot have passed the lock on before then.
- A loss is final, and a lease's name is never used for a second hold.
"""

from __future__ import annotations

import contextlib
import math
import os
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, NamedTuple

from .._base._arguments import duration_of, with_query
from .._base._errors import Error, Stopped, own_problem
from .._base._interrupts import StopSignal, check_stop, unless_stopped
from .._base._runtime import now
from .._http._gateways import ATTEMPT_TIMEOUT_S, Gateways, Request, Response, logger, long_poll
from ._abandoned import COLLECTOR, is_in_streaming_response
from ._watchdog import WATCHDOG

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
        self._may_be_abandoned = is_in_streaming_response()
        self.is_released = False

    @property
    def name(self) -> str:
        return self._name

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
                sending = self._gateways.send(long_poll(self._acquire_request, wait), _grant_of, deadline)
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
        return Request("PUT", target, attempt_timeout=self._attempt_timeout)

    async def _abandon(self, was_interrupted: bool) -> None:
        if was_interrupted:
            # The interrupted request may still be in flight. If the release overtook it, it would take the lock.
            with contextlib.suppress(Error):
                await self._gateways.send(self._acquire_request(0), _grant_of, now() + _CLEANUP_S)
        await self._delete(now() + _CLEANUP_S)

    async def keep(self, on_lost: Callable[[], Awaitable[None]]) -> None:
        """Renews the lease until it is released or lost."""
        renew_at = self._grant.sent_at + self._grant.ttl / 4
        while True:
            await self.wait_for_end(renew_at)
            if not self.remaining:
                break
            is_renewed = await self._renew()
            renew_at = self._grant.sent_at + self._grant.ttl / 4 if is_renewed else now() + _RENEWAL_PAUSE_S
            if is_renewed and self._may_be_abandoned:
                COLLECTOR.collect()
        # Unlike a thread, a greenlet survives a fork.
        if not self.is_inherited and (loss := self.loss()):
            logger.info("%s", loss.get("detail"))
            try:
                await on_lost()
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
