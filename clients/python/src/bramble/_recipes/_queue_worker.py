"""One worker of a work queue, for as long as its lease lasts. Each of its slots claims and runs one job at a time.

Invariant: the servers fence the end of each attempt with the worker's lease, so a late worker commits nothing.
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import json
import subprocess
import threading
import traceback
from collections.abc import Iterable, Mapping
from socket import gethostname
from typing import Any, NamedTuple, cast

from .._base._arguments import duration_of, milliseconds_of, with_query
from .._base._errors import Error, LockLost, OutcomeUnknown, Stopped, Unavailable, refusal
from .._base._interrupts import STOP_CHECK_S, check_stop, is_from_signal_handler, unless_stopped
from .._base._results import Record, record_from
from .._base._runtime import anyio_shield, now, run_blocking
from .._data._transaction import Write, transaction_body
from .._http._gateways import Request, Response, logger, long_poll
from .._locks._lease import Lease
from .._locks._lock import AsyncLock, Lock
from ._consumer_run import ConsumerOptions
from ._recipe_steps import RETRY_PAUSE_S, RecipeSteps
from ._work import run_work

LONG_POLL_S = 10.0
# How long a worker tries to return its jobs when it stops. Otherwise they lose an attempt.
_LEAVE_S = 5.0
# The gateway keeps less than this.
_ERROR_CHARACTERS_MAX = 8192
_LEASE_ENDED = ("lease-ended", "token-not-current")
# Tells the end of an attempt from a false condition of one of its writes, which has the same reason.
_ATTEMPT_ENDED = "has already ended"
_TABLE_FULL = ("too-many-keys", "values-full")


class JobOptions(NamedTuple):
    concurrency: int
    attempts: int
    retry_delay: float


def json_request(path: str, body: Mapping[str, object]) -> Request:
    return Request("POST", path, {"Content-Type": "application/json"}, json.dumps(body).encode())


class BaseWorkContext:
    """What WorkContext and AsyncWorkContext share."""

    def __init__(self, worker: QueueWorker, claim: str, attempt: int) -> None:
        self._worker = worker
        self._claim = claim
        self._attempt = attempt
        self._is_abandoned = False
        self._is_open = True
        self._is_committed = False
        self._failure: BaseException | None = None

    @property
    def attempt(self) -> int:
        """The number of this attempt at the job, from 1."""
        return self._attempt

    @property
    def cancelled(self) -> bool:
        """Whether the time limit has passed or the worker has lost its lease. The job may then be another worker's."""
        return self._is_abandoned or not self._worker.lock.locked()

    def _abandon(self) -> None:
        self._is_abandoned = True

    async def _commit(self, writes: Iterable[Write]) -> None:
        if self._is_abandoned or not self._is_open:
            raise RuntimeError("the job is already committed, or its attempt has ended")
        self._is_open = False
        try:
            await self._worker.complete(self, writes)
        except BaseException as error:
            self._is_open, self._failure = True, error
            raise
        self._is_committed = True

    async def _complete(self) -> None:
        """After the handler has returned. Without its writes, the job must not count as done."""
        if not self._is_committed:
            if self._failure is not None:
                raise self._failure
            await self._commit(())


class WorkContext(BaseWorkContext):
    """What a worker's handler receives with each job."""

    def commit(self, writes: Iterable[Write] = ()) -> None:
        """Completes the job in one transaction with `writes`, exactly once. A late worker gets LockLost.

        If a write is refused, nothing is committed, and the handler may call `commit` again. If it returns instead,
        the attempt fails. A handler that returns without calling `commit` completes its job without writes.
        """
        run_blocking(self._commit(writes))


class AsyncWorkContext(BaseWorkContext):
    """What a worker's handler receives with each job."""

    async def commit(self, writes: Iterable[Write] = ()) -> None:
        """Like `WorkContext.commit`."""
        await self._commit(writes)


class QueueWorker:
    def __init__(
        self, steps: RecipeSteps, options: ConsumerOptions, jobs: JobOptions, path: str, lock: Lock | AsyncLock
    ) -> None:
        self._steps = steps
        self._gateways = steps._gateways
        self._options = options
        self._jobs = jobs
        self._path = path
        self._own_path = f"{path}/workers/{cast(Lease, lock._lease).name}"
        self._queue = f'queue "{options.name}" of "{options.log}"'
        self._token = lock.fence.token
        #: The gateway derives the worker's back-off from this number.
        self._failures = 0
        self._is_waiting_reported = False
        #: What has ended a slot. The other slots then finish their jobs, and end too.
        self._errors: list[BaseException] = []
        self.lock = lock

    def is_set(self) -> bool:
        """The worker is the stop signal of its slots."""
        stop = self._options.stop
        return bool(self._errors) or self.lock.lost or (stop is not None and stop.is_set())

    async def run(self) -> None:
        query = {"from": self._options.start, "ttl": duration_of(self._options.ttl, "ttl"), "host": gethostname()}
        try:
            await self._send_until_stopped(Request("PUT", with_query(self._own_path, query)))
            await self._run_slots()
        except Stopped:
            pass
        except GeneratorExit:
            raise
        except BaseException as error:
            self._errors.insert(0, error)
        has_lost_lease = self.lock.lost
        await self._gateways.runtime.finish(self._leave())
        if self._errors:
            raise self._errors[0]
        check_stop(self._options.stop)
        if has_lost_lease:
            self.lock.check()

    async def _leave(self) -> None:
        if not self.lock.lost:
            with contextlib.suppress(Error):
                await self._gateways.send(Request("DELETE", self._own_path), Response.json, now() + _LEAVE_S)

    async def _run_slots(self) -> None:
        slots = range(self._jobs.concurrency)
        if self._steps._is_asyncio:
            tasks = [asyncio.create_task(self._run_slot(slot)) for slot in slots]
            try:
                await asyncio.wait(tasks)
            except asyncio.CancelledError as error:
                self._errors.append(error)
                for task in tasks:
                    # asyncio.run cancels all tasks, and a second cancellation would interrupt a handler's cleanup.
                    if not getattr(task, "cancelling", int)():
                        task.cancel()
                with anyio_shield():
                    await asyncio.wait(tasks)
                raise
        elif len(slots) == 1:
            await self._run_slot(0)  # The handler may use objects that are bound to the caller's thread.
        else:
            run = [functools.partial(contextvars.copy_context().run, run_blocking, self._run_slot(at)) for at in slots]
            threads = [threading.Thread(target=target, name="bramble job", daemon=True) for target in run]
            for thread in threads:
                thread.start()
            for thread in threads:
                while thread.is_alive():
                    thread.join(STOP_CHECK_S)  # On Windows, a wait without a timeout ignores Ctrl-C.

    async def _run_slot(self, slot: int) -> None:
        try:
            while (claimed := await self._claim(slot)) is not None:
                record = record_from(claimed["record"], claimed.get("recordId"))
                await self._run_job(claimed["claim"], claimed["attempt"], record)
        except GeneratorExit:
            raise
        except BaseException as error:
            if not (isinstance(error, Stopped) and self.is_set()):
                self._errors.append(error)

    async def _claim(self, slot: int) -> Mapping[str, Any] | None:
        """Returns None if the queue is drained."""
        options = self._options
        wait = min(LONG_POLL_S, options.ttl / 2, self._gateways.settings.timeout / 2)
        body = {"slot": slot, "attempts": self._jobs.attempts, "follow": bool(options.follow)}

        def request(wait: float) -> Request:
            more = {"waitMs": milliseconds_of(wait, "wait"), "skipGaps": options.on_gap is not None, "confirm": True}
            return json_request(f"{self._own_path}/claim", {**body, **more})

        while True:
            claimed: Mapping[str, Any] = await self._send_until_stopped(long_poll(request, wait))
            for job in claimed.get("parked", ()):
                logger.warning("Job %d of %s is parked: %s", job["offset"], self._queue, job["error"])
            for gap in claimed.get("gaps", ()):
                if options.on_gap is not None:
                    await self._steps._call(options.on_gap, refusal(gap))
            if claimed["state"] != "waiting":
                return claimed if claimed["state"] == "claimed" else None

    async def _run_job(self, claim: str, attempt: int, record: Record) -> None:
        steps, options = self._steps, self._options
        context = (AsyncWorkContext if steps._is_asyncio else WorkContext)(self, claim, attempt)
        job = f"job {record.offset} of {self._queue}"
        try:
            work = functools.partial(steps._call, options.handler, record, context)
            await run_work(work, self.lock, options.time_limit, f"Cannot finish {job}", context._abandon)
            await context._complete()
        except (Exception, SystemExit) as error:
            context._abandon()
            is_exit = isinstance(error, SystemExit)
            if is_exit and is_from_signal_handler(error):
                raise
            if context._is_committed:
                logger.error("The handler of %s raised after its commit", job, exc_info=error)
            elif not self.is_set():
                await self._fail(context, job, error)
            if is_exit:
                raise
            return
        finally:
            context._is_open = False
        self._failures = 0

    async def complete(self, context: BaseWorkContext, writes: Iterable[Write]) -> None:
        """Retries for as long as the worker has its lease, so that an outage or a full disk costs no finished work."""
        body = b'{"writes":%s}' % transaction_body(writes)
        request = json_request(f"{self._path}/claims/{context._claim}/complete", {})._replace(body=body, is_write=True)
        doubt: Error | None = None
        while True:
            try:
                await self._complete_once(request)
                self._is_waiting_reported = False
                return
            except Error as error:
                has_ended = error.reason == "revision-differs" and _ATTEMPT_ENDED in str(error)
                if doubt is not None and has_ended and not context._is_abandoned:
                    return
                doubt = error if error.may_have_happened else doubt
                if not isinstance(error, (Unavailable, OutcomeUnknown)) or self.is_set() or context._is_abandoned:
                    if doubt is None or doubt is error:
                        raise
                    raise doubt from error
                self._report_waiting(error)
            await self._gateways.runtime.sleep(RETRY_PAUSE_S)

    async def _complete_once(self, request: Request) -> None:
        self.lock.check()
        try:
            await self._steps._writer.send(request, Response.json, None)
        except Error as error:
            if error.reason not in _LEASE_ENDED or error.may_have_happened:
                raise
            self.lock._refused(self._token, error.problem)
            raise LockLost(error.problem) from None

    async def _fail(self, context: BaseWorkContext, job: str, error: BaseException) -> None:
        text = "".join(traceback.format_exception(type(error), error, error.__traceback__))
        body = {
            # A file name that is not UTF-8 has lone surrogates.
            "error": text[-_ERROR_CHARACTERS_MAX:].encode("utf-8", "backslashreplace").decode("utf-8").rstrip(),
            "exitCode": error.returncode if isinstance(error, subprocess.CalledProcessError) else None,
            "retryDelayMs": milliseconds_of(self._jobs.retry_delay, "retry_delay"),
            "failures": self._failures,
        }
        outcome, pause = "has ended", 0
        try:
            failed = await self._send_while_leased(json_request(f"{self._path}/claims/{context._claim}/fail", body))
            outcome, pause = "is parked" if failed["parked"] else "will be retried", failed["pauseMs"] / 1000
            self._failures = failed["failures"]
        except Error as refused:
            # A request whose response was lost has ended the attempt.
            if refused.reason != "revision-differs":
                raise
        finally:
            logger.warning("Attempt %d at %s failed, and the job %s", context.attempt, job, outcome, exc_info=error)
        if not isinstance(error, SystemExit):
            await self._pause(pause)

    async def _pause(self, seconds: float) -> None:
        until = now() + seconds
        while now() < until and not self.is_set():
            await self._gateways.runtime.sleep(max(0, min(STOP_CHECK_S, until - now())))

    async def _send_until_stopped(self, request: Request) -> Any:
        return await unless_stopped(self, lambda: self._send_while_leased(request))

    async def _send_while_leased(self, request: Request) -> Any:
        """Sends a request that is safe to repeat, through outages and while the table of keys is full."""
        while True:
            self.lock.check()
            try:
                response = await self._gateways.send(request, Response.json)
                self._is_waiting_reported = False
                return response
            except Error as error:
                if error.reason in _LEASE_ENDED:
                    self.lock._refused(self._token, error.problem)
                if not isinstance(error, (Unavailable, OutcomeUnknown)) and error.reason not in _TABLE_FULL:
                    raise
                self._report_waiting(error)
            await self._gateways.runtime.sleep(RETRY_PAUSE_S)

    def _report_waiting(self, error: Error) -> None:
        if not self._is_waiting_reported:
            logger.warning("The worker of %s waits: %s", self._queue, error)
        self._is_waiting_reported = True
