"""Service discovery. Each instance holds the service's lock in shared mode, with its address in an ephemeral key."""

from __future__ import annotations

import os
import threading
from typing import NamedTuple

from .._base._arguments import text_of
from .._base._errors import Error
from .._base._interrupts import StopSignal
from .._base._runtime import run_blocking
from .._data._transaction import Put
from .._http._gateways import logger
from .._locks._lock import BaseLock
from ._observer import Observer
from ._recipe_layout import SERVICES, lock_name, parse_value, to_json
from ._recipe_steps import RecipeSteps, RoomWarning, lacks_room, release_quietly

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
        #: The write of the address, while it waits for room in a full table.
        self._pending: Put | None = None
        self._stopped = threading.Event()
        self._pid = os.getpid()

    @property
    def registered(self) -> bool:
        """False after `deregister`, on a full table, and between the loss of the lease and the next registration."""
        return self._is_published and self._pending is None and self._lock.locked()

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
                put = Put(f"{SERVICES}{self._name}@{lock.token}", self._value, bound=True)
                try:
                    await self._steps._commit(f'Cannot register with service "{self._name}"', put, (), lock)
                    self._pending = None
                except Error as error:
                    if not lacks_room(error):
                        raise
                    RoomWarning(f'service "{self._name}" lists this instance only when there is room')(error)
                    self._pending = put
                self._is_published = True
        finally:
            if not self._is_published:
                await release_quietly(lock)

    async def _keep(self) -> None:
        # Unlike a thread, a greenlet survives a fork. The child must not register its parent's address.
        while not self._stopped.is_set() and self._pid == os.getpid():
            if self._is_published:
                if self._pending is not None and await self._steps._publish_later(self._pending, self._lock):
                    self._pending = None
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
