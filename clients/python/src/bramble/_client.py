"""The blocking client."""

from __future__ import annotations

import contextlib
import functools
import os
from collections.abc import Callable, Coroutine, Generator, Iterable
from datetime import datetime
from typing import Any, Concatenate, Literal, ParamSpec, overload

from ._base._errors import Error, Stopped
from ._base._interrupts import StopSignal, unless_stopped
from ._base._results import Change, Record
from ._base._runtime import BlockingRuntime, T, run_blocking
from ._base._settings import DEFAULT_URL, Settings
from ._data._followers import KeyWatcher, LogFollower
from ._data._operations import period_of
from ._http._gateways import Gateways
from ._locks._lock import Lock
from ._locks._semaphore import Semaphore
from ._recipes import Recipes
from ._recipes._consumer_run import ConsumerContext, ConsumerOptions
from ._recipes._elections import ElectionState, Leadership
from ._recipes._queue_worker import JobOptions, WorkContext
from ._recipes._services import Registration, ServiceState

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
    ttl = _blocking(Recipes.ttl)
    keys = _blocking(Recipes.keys)
    entries = _blocking(Recipes.entries)
    put = _blocking(Recipes.put)
    add = _blocking(Recipes.add)
    delete = _blocking(Recipes.delete)
    compare_and_swap = _blocking(Recipes.compare_and_swap)
    touch = _blocking(Recipes.touch)
    transaction = _blocking(Recipes.transaction)
    create_log = _blocking(Recipes.create_log)
    set_retention = _blocking(Recipes.set_retention)
    append = _blocking(Recipes.append)
    append_all = _blocking(Recipes.append_all)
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
    queues = _blocking(Recipes.queues)
    wait_for_batch = _blocking(Recipes.wait_for_batch)
    parked_jobs = _blocking(Recipes.parked_jobs)
    retry_parked = _blocking(Recipes.retry_parked)
    drop_parked = _blocking(Recipes.drop_parked)
    delete_queue = _blocking(Recipes.delete_queue)

    def watch(
        self,
        prefix: str = "",
        *,
        since: str | int | None = None,
        known: Iterable[str] | None = None,
        latest: bool = False,
        stop: StopSignal | None = None,
    ) -> Generator[Change, None, None]:
        """Yields the keys that start with `prefix`, and then each change.

        With `since`, it yields only the changes after that `cursor` of a change. Pass the keys that you have as
        `known`, to learn of their deletion even after a compaction, or in a restored or recreated cluster. Otherwise
        the watch then raises an Error with the reason `history-trimmed`. A revision also works as `since`, but does
        not reveal a recreated cluster.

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
        since: datetime | None = None,
        until: datetime | None = None,
        on_gap: Callable[[Error], object] | None = None,
        stop: StopSignal | None = None,
    ) -> Generator[Record, None, None]:
        """Yields the records of a log, and then each new one.

        It begins after the record whose `id` or offset is `after`. Without that, it begins `last` records before the
        end, at the offset `start`, or with the oldest record. `stop` is as for `watch`.

        `since`, `until` and `on_gap` are as for `read`. The iteration ends once the gateway's clock has passed `until`.
        """
        follower = LogFollower(self._operations, log, after, last, start, period_of(since, until), on_gap)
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
        on_lost: called with the lock, on another thread, as soon as it is lost. A coroutine function gets an
        event loop of its own.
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

    @overload
    def consume(
        self,
        log: str,
        name: str,
        handler: Callable[[Record, ConsumerContext], object],
        *,
        batch: None = None,
        start: Literal["start", "end"] | datetime = "start",
        follow: bool = True,
        ttl: float = 10,
        stop: StopSignal | None = None,
        on_gap: Callable[[Error], object] | None = None,
        time_limit: float | None = None,
        wait: float | None = None,
    ) -> None: ...

    @overload
    def consume(
        self,
        log: str,
        name: str,
        handler: Callable[[list[Record], ConsumerContext], object],
        *,
        batch: int,
        start: Literal["start", "end"] | datetime = "start",
        follow: bool = True,
        ttl: float = 10,
        stop: StopSignal | None = None,
        on_gap: Callable[[Error], object] | None = None,
        time_limit: float | None = None,
        wait: float | None = None,
    ) -> None: ...

    def consume(
        self,
        log: str,
        name: str,
        handler: Callable[[Any, ConsumerContext], object],
        *,
        batch: int | None = None,
        start: Literal["start", "end"] | datetime = "start",
        follow: bool = True,
        ttl: float = 10,
        stop: StopSignal | None = None,
        on_gap: Callable[[Error], object] | None = None,
        time_limit: float | None = None,
        wait: float | None = None,
    ) -> None:
        """Calls `handler` for each record of a log, in order and at least once, from the position of consumer `name`.

        One instance of a consumer runs at a time, and the others wait. When the handler returns, the position passes
        the record, unless the handler has committed it together with its own writes. If the handler raises, so does
        this call, and the next instance receives the same record. After an outage or the loss of the lock, the call
        queues again instead. The names of the log and the consumer may have 54 characters together.

        batch: the handler gets a list of up to this many records, and one commit covers them. A batch has the records
        that are available, up to about 4 MiB, and never waits for more. After a failure, which a warning reports with
        the offsets, the next batch begins at the same record.
        start: where a consumer without a stored position begins. A datetime is as for `seek_consumer`.
        follow: if False, the call returns at the end of the log.
        stop: a threading.Event or asyncio.Event. Once it is set, the call returns after the current record.
        on_gap: called with the error if unread records were trimmed or are lost, or the log was recreated. The consumer
        then continues after the gap. Without it, the call raises the error.
        time_limit: limits the handler's time for one record or batch, as for `once`. The position then stays.
        wait: for how long to wait for the cluster at the start; without limit, or 120 s if `follow` is False.
        """
        options = ConsumerOptions(log, name, handler, start, follow, ttl, stop, on_gap, time_limit, wait, batch)
        run_blocking(self._operations._consume(options))

    def work(
        self,
        log: str,
        name: str,
        handler: Callable[[Record, WorkContext], object],
        *,
        concurrency: int = 1,
        attempts: int = 3,
        retry_delay: float = 1,
        start: Literal["start", "end"] = "start",
        follow: bool = True,
        ttl: float = 10,
        stop: StopSignal | None = None,
        on_gap: Callable[[Error], object] | None = None,
        time_limit: float | None = None,
        wait: float | None = None,
    ) -> None:
        """Runs a worker of the work queue `name`. Each record of the log is a job, which goes to one worker at a time.

        A job runs at least once, and the writes that `handler` commits apply exactly once. If the handler raises, the
        logger `bramble` reports that, and the job is retried or parked. The call continues through outages. The names
        of the log and the queue may have 55 characters together. The other arguments are those of `consume`.

        concurrency: how many jobs run at once, up to 256. Above 1, each runs on a thread.
        attempts: a job is parked after so many failures or crashes.
        retry_delay: the seconds before a job's first retry. The delay then grows.
        follow: if False, the call returns when each job is committed or parked.
        ttl: after how many seconds its jobs go to other workers if this process stalls or is cut off.
        stop: once it is set, the call returns after the current jobs. If a handler then raises, its job returns to
        the queue without using an attempt.
        time_limit: an attempt fails after so many seconds. Python cannot stop a thread, so the handler should watch
        `WorkContext.cancelled`.
        """
        options = ConsumerOptions(log, name, handler, start, follow, ttl, stop, on_gap, time_limit, wait)
        run_blocking(self._operations._work(options, JobOptions(concurrency, attempts, retry_delay)))

    def close(self) -> None:
        """Closes the idle connections. Locks and streams are not affected, and a later request reconnects."""
        self._gateways.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<bramble.Client {', '.join(map(str, self._gateways.settings.addresses))}>"
