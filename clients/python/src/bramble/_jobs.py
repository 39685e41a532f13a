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

from ._arguments import milliseconds_of, text_of
from ._errors import ClockError, ComparisonFailed, Error, LockLost, own_problem
from ._job_record import JobInfo, list_jobs, parse_job_record, running_key
from ._lock import AsyncLock, Lock
from ._periods import Period, period_at
from ._recipe_layout import JOBS, foreign_value_error, lock_name, to_json
from ._recipe_steps import RecipeSteps, release_quietly
from ._runtime import now
from ._transaction import Put

_EVERY_MAX_MS = 366 * 86_400_000
# The years 2026 to 2099. A machine without a real-time clock starts in 1970, or at the build date of its image.
_PLAUSIBLE_MS = range(1_767_225_600_000, 4_102_444_800_000)


class JobContext(NamedTuple):
    """What a periodic job receives. Pass `lock` to the job's writes, and stop once `lock.lost` is true.

    `period` is the start of the period, such as `2026-12-26T00:00:00`. `attempt` counts from 1 in each period.
    """

    lock: Lock | AsyncLock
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
        return 0 if error.code is None else int(error.code) if isinstance(error.code, int) else 1
    code = error.returncode if isinstance(error, subprocess.CalledProcessError) else 1
    return 128 - code if code < 0 else code or 1  # A shell reports signal N as 128 + N.


class _JobCall:
    """One call of `once`, with the job's record as it last read or wrote it."""

    def __init__(self, steps: RecipeSteps, name: str, period: Period, attempts: int, schedule: dict[str, Any]) -> None:
        self._steps = steps
        self._key = JOBS + name
        self._action = f'Cannot run job "{name}"'
        self._period = period
        self._attempts = attempts
        self._schedule = schedule
        self._called_at = now()
        self._record: dict[str, Any] = {}
        self._revision = 0

    async def skipped(self) -> JobResult | None:
        """Reads the record. Returns None if the period is still to be run."""
        text, self._revision = await self._steps.entry(self._key)
        record = {"periods": []} if text is None else parse_job_record(text)
        if record is None:
            raise foreign_value_error(self._key, self._action)
        self._record, period = record, self._period
        if reason := period.skip_reason(record["periods"], self._attempts, (now() - self._called_at) * 1000):
            return JobResult(False, period.label, reason)
        if period.precedes(record["periods"]):
            last = self._record["lastRun"]["period"]
            state = f"this machine's clock is in period {period.label}, but the last run was in {last}"
            remedy = "set the clock, or delete the job if that run's clock was wrong"
            raise ClockError(own_problem("none", f"{self._action}: {state}; {remedy}"))
        return None

    async def start(self, lock: Lock | AsyncLock, node: str) -> JobContext | None:
        """Counts the attempt. Returns None if the previous holder has recorded its result since the last read."""
        history, started_at = self._record["periods"], _wall_clock_ms()
        context = JobContext(lock, self._period.label, self._period.attempts_in(history) + 1)
        run = {"period": context.period, "attempt": context.attempt, "node": node, "token": lock.token}
        self._record = {
            **self._schedule,
            "firstRunAt": self._record.get("firstRunAt", started_at),
            "lastSuccessAt": self._record.get("lastSuccessAt"),
            "lastRun": {**run, "startedAt": started_at, "finishedAt": None, "status": "running", "exitCode": None},
            "periods": self._period.added_to(history, context.attempt, succeeded=False),
        }
        put = Put(self._key, to_json(self._record), self._revision)
        marker = Put(running_key(self._key), str(lock.token), bound=True)
        try:
            self._revision = await self._steps._commit(put, [marker], lock)
        except ComparisonFailed:
            return None
        return context

    async def run(self, job: Callable[[JobContext], object], context: JobContext) -> JobResult:
        context.lock.check()
        try:
            value = await self._steps._call(job, context)
        except (Exception, SystemExit) as error:
            exit_code = _exit_code_of(error)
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
        record, finished_at, succeeded = self._record, _wall_clock_ms(), exit_code == 0
        record["lastRun"].update(
            finishedAt=finished_at, status="succeeded" if succeeded else "failed", exitCode=exit_code
        )
        record["periods"] = self._period.added_to(record["periods"], context.attempt, succeeded)
        if succeeded:
            record["lastSuccessAt"] = finished_at
        try:
            await self._steps._commit(Put(self._key, to_json(record), self._revision))
        except ComparisonFailed:
            detail = f'{self._action}: lock "{context.lock.name}" was lost, so the run does not count'
            raise LockLost(own_problem("lease-ended", detail, 409)) from None


class Jobs(RecipeSteps):
    async def once(
        self,
        name: str,
        job: Callable[[JobContext], object],
        *,
        every: float,
        time_zone: str = "UTC",
        attempts: int = 3,
        overdue_after: float | None = None,
        node: str | None = None,
        wait: float | None = None,
        ttl: float = 10,
        on_lost: Callable[[Any], object] | None = None,
    ) -> JobResult:
        """Calls `job` unless it has succeeded in the current period. Call it on every node, from cron or a timer.

        This machine's clock fixes the period at the time of the call, so a run may cross midnight. While one node runs
        the job, the others wait. If the job raises, the call records the failure and raises that error. The next node
        then runs the job, as it does if this one dies first. The call raises LockLost if the lock was lost during the
        run, which then does not count, and ClockError if the clock is implausible. `sys.exit(0)` counts as a success.
        With an AsyncClient, `job` may be a coroutine function.

        every: the length of a period: whole seconds, up to 366 days. Days begin at midnight, and weeks on Monday.
        time_zone: the IANA time zone of periods that exceed an hour. Any but UTC needs Python 3.9.
        attempts: how often the job may start in one period, on all nodes together. 1 means at most once.
        overdue_after: how long after its last success the job is overdue; 1.5 periods by default.
        node: this machine's name in listings; the host name by default.
        wait: for how long to wait for another node's run. This, `ttl` and `on_lost` are as for `lock`.
        """
        lock = self._lock_class(self, lock_name(name, suffix=".once"), wait, ttl=ttl, on_lost=on_lost)
        self._check_function(job, "job")
        node = socket.gethostname() if node is None else text_of(node, "node")
        every_ms = milliseconds_of(every, "every")
        if not 0 < every_ms <= _EVERY_MAX_MS or every_ms % 1000:
            raise ValueError(f"every must be whole seconds from 1 second to 366 days, not {every}")
        overdue_ms = every_ms * 3 // 2 if overdue_after is None else milliseconds_of(overdue_after, "overdue_after")
        if operator.index(attempts) < 1 or overdue_ms < 1:
            raise ValueError(f"attempts and overdue_after must be positive, not {attempts} and {overdue_after}")
        if (now_ms := _wall_clock_ms()) not in _PLAUSIBLE_MS:
            detail = f'Cannot run job "{name}": this machine\'s clock shows {time.ctime(now_ms / 1000)}; set the clock'
            raise ClockError(own_problem("none", detail))
        period = period_at(now_ms, every_ms, time_zone)
        schedule = {"everyMs": every_ms, "timeZone": time_zone, "overdueAfterMs": overdue_ms}
        call = _JobCall(self, name, period, attempts, schedule)
        # A call that comes too late needs no lock, and so writes nothing.
        if skipped := await call.skipped():
            return skipped
        if not await lock._acquire(True, None):
            return JobResult(False, period.label, "busy")
        try:
            while not (skipped := await call.skipped()):
                if context := await call.start(lock, node):
                    return await call.run(job, context)
            return skipped
        finally:
            await release_quietly(lock)

    async def jobs(self, prefix: str = "") -> list[JobInfo]:
        """The periodic jobs whose names start with `prefix`, with their last runs."""
        return list_jobs(await self.keys(JOBS + prefix), _wall_clock_ms())

    async def delete_job(self, name: str) -> None:
        """Forgets a job, so that its current period can run again. Fails with `lock-is-held` while the job runs."""
        async with self._while_idle(lock_name(name, suffix=".once"), f'Cannot delete job "{name}"') as lock:
            await self.delete(JOBS + name, lock)
