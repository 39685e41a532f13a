"""Periodic jobs: every node calls `once`, and one of them runs the job.

Invariants:
- A run starts only under the job's lock, after a fenced write has counted the attempt.
- Every write of the record is conditional on the revision that its writer last saw. So a late result cannot overwrite
  a newer attempt, and no attempt starts after a success that it has not seen.
"""

from __future__ import annotations

import contextlib
import operator
import socket
import subprocess
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from .._base._arguments import milliseconds_of, text_of
from .._base._errors import ClockError, ComparisonFailed, Error, LockLost, TimeLimitExceeded, own_problem
from .._base._interrupts import StopSignal, check_stop, is_from_signal_handler, unless_stopped
from .._base._results import lock_info_from
from .._base._runtime import now
from .._data._transaction import Put
from .._http._gateways import logger
from .._locks._lock import AsyncLock, Lock
from ._job_record import JobInfo, finished_record, list_jobs, parse_job_record, record_forms, running_key
from ._periods import History, Period, Schedule
from ._recipe_layout import JOBS, foreign_value_error, lock_name, to_json
from ._recipe_steps import RecipeSteps, RoomWarning, first_within, release_quietly
from ._work import check_time_limit, run_work

_EVERY_MAX_MS = 366 * 86_400_000
_MONTH_MS = 30 * 86_400_000
# As of the command `timeout`.
_TIME_LIMIT_EXIT_CODE = 124
# The years 2026 to 2099. A machine without a real-time clock starts in 1970, or at the build date of its image.
_PLAUSIBLE_MS = range(1_767_225_600_000, 4_102_444_800_000)


class EitherLock(Lock, AsyncLock):
    """For type checkers: the lock of either client. A union would allow neither `await` nor its absence."""

    acquire: Any
    release: Any
    wait_lost: Any


class JobContext(NamedTuple):
    """What a periodic job receives. Pass `lock` to the job's writes, and stop once `lock.lost` is true.

    `lock` is a Lock, or an AsyncLock with an AsyncClient, and type checkers accept it as either.
    `period` is the start of the period, such as `2026-12-26T00:00:00`. `attempt` counts from 1 in each period.
    """

    lock: EitherLock | Any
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


def _schedule_of(every: float | None, every_months: int | None, time_zone: str | None) -> Schedule:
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
    """One call of `once`, with the job's record as it last read or wrote it.

    A `schedule` without a time zone gets the default zone, which depends on the record.
    """

    def __init__(self, steps: RecipeSteps, name: str, schedule: Schedule, attempts: int, overdue_ms: int) -> None:
        self._steps = steps
        self._name = name
        self._key = JOBS + name
        self._action = f'Cannot run job "{name}"'
        self._warn = RoomWarning(f'job "{name}" continues without its ephemeral key')
        self._attempts = attempts
        self._has_own_zone = schedule.time_zone is not None
        self._has_claimed = False
        #: With the caller's own zone, or else the machine's. A recorded zone replaces the latter in `_schedule`.
        self._local = schedule if self._has_own_zone else schedule.in_default_zone(None)
        self._schedule = self._local
        self._overdue_ms = overdue_ms
        self._record: dict[str, Any] = {}
        self._history = History({}, self._schedule)
        self._revision = 0
        self._began, self._called_at = now(), _wall_clock_ms()
        if self._called_at not in _PLAUSIBLE_MS:
            state = f"this machine's clock shows {time.ctime(self._called_at / 1000)}"
            raise ClockError(own_problem("none", f"{self._action}: {state}; set the clock"))
        #: The time that the call stands for. The stored history may still correct it.
        self._intended_at = self._history.intended_time(self._called_at)

    @property
    def _at(self) -> int:
        """The time that selects the period."""
        return self._schedule.counted_time(self._record, self._intended_at, self._local)

    @property
    def _period(self) -> Period:
        return self._schedule.period_at(self._at)

    def _left(self, wait_ms: Callable[[int, int], int]) -> float:
        return max(0, self._began + wait_ms(self._called_at, self._at) / 1000 - now())

    def _settings(self) -> dict[str, Any]:
        every_ms, every_months, time_zone = self._schedule
        months = {} if every_months is None else {"everyMonths": every_months}
        return {"everyMs": every_ms, **months, "timeZone": time_zone or "UTC", "overdueAfterMs": self._overdue_ms}

    async def acquire(self, lock: Lock | AsyncLock, stop: StopSignal | None) -> JobResult | None:
        """Fixes the period and acquires the lock. Returns a result if the call is skipped instead."""
        gateways = self._steps._gateways
        until = now() + min(lock._wait, self._left(self._schedule.start_wait_ms))
        await gateways.wait_for_cluster(lambda: unless_stopped(stop, self.read), until)
        # The timer may fire early by the recorded zone, or by the machine's.
        self._intended_at = History(self._record, self._local).intended_time(self._called_at)
        if self._at == self._intended_at:
            self._intended_at = self._history.intended_time(self._called_at)
        # A call for a finished period does not queue.
        if skipped := await self.skipped():
            return skipped
        await gateways.runtime.sleep(max(0, self._began + (self._intended_at - self._called_at) / 1000 - now()))
        left, label = self._left(self._schedule.standby_ms), self._period.label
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
        if not self._has_own_zone:
            self._schedule = self._schedule.in_default_zone(record.get("timeZone"))
        self._record, self._history = record, History(record, self._schedule)

    async def _adopt_settings(self) -> None:
        """Stores changed settings although nothing runs. The old ones would make the job overdue at the wrong time."""
        record = self._record
        # A default zone is recorded only by a run, so that the record shows whether some caller still uses UTC.
        time_zone = self._schedule.time_zone if self._has_own_zone else record["timeZone"]
        is_same = self._schedule._replace(time_zone=time_zone).is_stored_in(record)
        has_changed = not is_same or self._has_claimed or record["overdueAfterMs"] != self._overdue_ms
        # A running job needs the record's revision to store its result.
        if has_changed and record["lastRun"]["status"] != "running":
            record.pop("everyMonths", None)
            record.update(self._settings(), timeZone=time_zone, periods=self._history.stored)
            with contextlib.suppress(Error):  # The next call repeats the write.
                await self._steps.put(self._key, to_json(record), revision=self._revision)
        if not is_same:
            cause = f"its schedule has changed, and it already ran in the new period {self._period.label}"
            logger.warning('Skipped job "%s": %s; delete the job to run it again now', self._name, cause)

    async def skipped(self) -> JobResult | None:
        """Returns None if the period is still to be run, as of the last read."""
        period = self._period
        self._has_claimed = not self._has_own_zone and self._history.claim_run(self._at)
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
        at = self._at if self._has_own_zone else self._history.time_to_store(self._at, self._record.get("timeZone"))
        self._record = {
            **self._settings(),
            "firstRunAt": self._record.get("firstRunAt", started_at),
            "lastSuccessAt": self._record.get("lastSuccessAt"),
            "lastRun": {**run, "startedAt": started_at, "finishedAt": None, "status": "running", "exitCode": None},
            "periods": self._history.with_attempt(at, context.attempt),
        }
        put = Put(self._key, to_json(self._record), self._revision)
        marker = Put(running_key(self._key), str(lock.token), bound=True)

        def shorten(size: int) -> str | None:
            # A run whose success could not be recorded would be repeated, so it must not start.
            finished = finished_record(self._record, 0, started_at)
            return first_within(size, record_forms(finished)) and first_within(size, record_forms(self._record))

        try:
            self._revision = await self._steps._commit_state(
                self._action, put, (), lock, optional=[marker], shorten=shorten, warn=self._warn
            )
        except ComparisonFailed:
            return None
        return context

    async def run(
        self,
        job: Callable[[JobContext], object],
        context: JobContext,
        time_limit: float | None,
        stop: StopSignal | None,
        finishes_work: bool,
    ) -> JobResult:
        context.lock.check()
        try:
            value = await run_work(lambda: self._steps._call(job, context), context.lock, time_limit, self._action)
            if not finishes_work:
                check_stop(stop)  # The job may have returned early because of it.
        except TimeLimitExceeded:
            with contextlib.suppress(Error):
                await self._finish(context, _TIME_LIMIT_EXIT_CODE)
            raise
        except (Exception, SystemExit) as error:
            exit_code = _exit_code_of(error) or int(not finishes_work and stop is not None and stop.is_set())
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
        forms = record_forms(finished_record(self._record, exit_code, _wall_clock_ms()))
        put = Put(self._key, forms[0], self._revision)
        try:
            await self._steps._commit_state(
                self._action, put, shorten=lambda size: first_within(size, forms), warn=self._warn
            )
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
        time_zone: str | None = None,
        attempts: int = 3,
        overdue_after: float | None = None,
        node: str | None = None,
        wait: float | None = None,
        ttl: float = 10,
        on_lost: Callable[[Any], object] | None = None,
        time_limit: float | None = None,
        stop: StopSignal | None = None,
        finishes_work: bool = False,
    ) -> JobResult:
        """Calls `job` unless it has succeeded in the current period. Call it on every node, from cron or a timer.

        This machine's clock fixes the period at the time of the call, so a run may cross midnight. While one node runs
        the job, the others wait. If the job raises, the call records the failure and raises that error. The next node
        then runs the job, as it does if this one dies first. The call raises LockLost if the lock was lost during the
        run, which then does not count, and ClockError if the clock is implausible. `sys.exit(0)` counts as a success,
        unless a signal handler calls it. With an AsyncClient, `job` may be a coroutine function.

        every: the length of a period: whole seconds, up to 366 days. Days begin at midnight, and weeks on Monday.
        every_months: instead of `every`, the number of calendar months in a period, 1 to 12.
        time_zone: the IANA time zone of periods that exceed an hour. The default is the job's recorded zone unless that
        is UTC, and otherwise this machine's. Pass "UTC" if your timer fires by UTC.
        attempts: how often the job may start in one period, on all nodes together. 1 means at most once.
        overdue_after: how long after its last success the job is overdue; 1.5 periods by default.
        node: this machine's name in listings; the host name by default.
        wait: for how long to wait for another node's run, at most one period's length or a minute, whichever is more.
        ttl: this and `on_lost` are as for `lock`.
        time_limit: after so many seconds the lock counts as lost, a coroutine is cancelled, and the call raises
        TimeLimitExceeded within half a TTL. With a limit, a blocking client runs the job on a daemon thread.
        stop: an event to set at shutdown. The call then raises Stopped, and a run fails even if the job returns.
        finishes_work: declares that the job returns only when its work is done, so that it succeeds even after `stop`.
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
                    return await call.run(job, context, time_limit, stop, finishes_work)
            return skipped
        finally:
            await release_quietly(lock)

    async def jobs(self, prefix: str = "") -> list[JobInfo]:
        """The periodic jobs whose names start with `prefix`, with their last runs."""
        jobs = list_jobs(await self.keys(JOBS + prefix), _wall_clock_ms())
        # A run that started on a full table has no ephemeral key, so its lock shows whether it is lost.
        if any(job.last_run.status == "lost" for job in jobs):
            locks = map(lock_info_from, await self._list("/v1/locks"))
            tokens = {holder.token for lock in locks for holder in lock.holders if holder.remaining != 0}
            for index, job in enumerate(jobs):
                if job.last_run.status == "lost" and job.last_run.token in tokens:
                    jobs[index] = job._replace(last_run=job.last_run._replace(status="running"))
        return jobs

    async def delete_job(self, name: str) -> None:
        """Forgets a job, so that its current period can run again. Fails with `lock-is-held` while the job runs."""
        async with self._while_idle(lock_name(name, suffix=".once"), f'Cannot delete job "{name}"') as lock:
            await self.delete(JOBS + name, lock)
