"""Leader election. The leader holds the lock with the election's name, and publishes its value in an ephemeral key."""

from __future__ import annotations

import contextlib
import math
from collections.abc import Callable
from typing import Any, NamedTuple

from .._base._arguments import text_of
from .._base._errors import Error, NotFound
from .._base._interrupts import StopSignal
from .._base._results import lock_info_from
from .._base._runtime import now, run_blocking
from .._data._transaction import Put
from .._locks._lock import AsyncLock, BaseLock, Lock
from ._observer import Observer
from ._recipe_layout import ELECTIONS, NUMBER, lock_name, parse_value, to_json
from ._recipe_steps import RecipeSteps, RoomWarning, lacks_room, release_quietly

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
        self._latest: Put | None = None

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
        action = f'Cannot proclaim in election "{self.name}"'
        put = self._latest = Put(ELECTIONS + self.name, stored, bound=True)
        try:
            await self._steps._commit(action, put, lock=self)
        except Error as error:
            if not lacks_room(error):
                raise
            with contextlib.suppress(NotFound):  # An earlier value would mislead the observers.
                await self._steps.delete(put.key, self)
            RoomWarning(f'the leader of "{self.name}" publishes its value only when there is room')(error)
            self._steps._gateways.runtime.spawn(self._proclaim_later(put), f"bramble election {self.name}")
        self._value = value

    async def _proclaim_later(self, put: Put) -> None:
        await self._steps._publish_later(put, self, lambda: self._latest is put)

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
        try:
            self.check()
        except BaseException:
            await self._resign(raises_loss=False)
            raise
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
        locks = await self._list("/v1/locks", deadline, name=name)
        # An expired grant stays in the lock table until another client waits.
        for lock in map(lock_info_from, locks):
            for holder in lock.holders:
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
