"""Work queues. The gateway runs their algorithm, so this module only sends its requests."""

from __future__ import annotations

import functools
import operator
from collections.abc import Callable, Iterable
from typing import Any, Literal
from urllib.parse import quote

from .._base._arguments import duration_of, milliseconds_of, with_query
from .._base._errors import Error, OutcomeUnknown, Stopped, Unavailable
from .._base._interrupts import StopSignal, is_from_signal_handler, unless_stopped
from .._http._gateways import Request, Response, logger, long_poll
from ._consumer_run import ConsumerOptions
from ._consumers import Consumers
from ._queue_info import BatchProgress, ParkedJob, QueueInfo, batch_progress_from, parked_job_from, queue_info_from
from ._queue_worker import LONG_POLL_S, JobOptions, QueueWorker, json_request
from ._recipe_layout import lock_name
from ._recipe_steps import RETRY_PAUSE_S, release_quietly

_CONCURRENCY_MAX = 256
# The size of the semaphore of which each worker holds a slot (docs/internals/recipes.md).
_WORKERS_MAX = 1000
_PROGRESS_INTERVAL_S = 0.5


def _workers_lock(log: str, name: str) -> str:
    return lock_name(name, prefix=f"{lock_name(log)}:workers:")


def _queue_path(log: str, name: str) -> str:
    _workers_lock(log, name)
    return f"/v1/queues/{quote(log, safe='')}/{quote(name, safe='')}"


class Queues(Consumers):
    async def _work(self, options: ConsumerOptions, jobs: JobOptions) -> None:
        path = _queue_path(options.log, options.name)
        if not 1 <= operator.index(jobs.concurrency) <= _CONCURRENCY_MAX:
            raise ValueError(f"concurrency must be 1 to {_CONCURRENCY_MAX}, not {jobs.concurrency}")
        if operator.index(jobs.attempts) < 1:
            raise ValueError(f"attempts must be at least 1, not {jobs.attempts}")
        milliseconds_of(jobs.retry_delay, "retry_delay")
        await self._follow_log(options, lambda: self._work_through_outages(options, jobs, path))

    async def _work_through_outages(self, options: ConsumerOptions, jobs: JobOptions, path: str) -> None:
        while True:
            lock = self._lock_class(self, _workers_lock(options.log, options.name), slots=_WORKERS_MAX, ttl=options.ttl)
            try:
                if await lock._acquire(True, None, options.stop):
                    await QueueWorker(self, options, jobs, path, lock).run()
                return
            except Error as error:
                is_outage = isinstance(error, (Unavailable, OutcomeUnknown))
                if isinstance(error, Stopped) or is_from_signal_handler(error) or not (is_outage or lock.lost):
                    raise
                logger.warning('The worker of queue "%s" of "%s" joins again: %s', options.name, options.log, error)
            finally:
                await release_quietly(lock)
            await self._gateways.runtime.sleep(RETRY_PAUSE_S)

    async def queues(self, log: str | None = None) -> list[QueueInfo]:
        """The work queues of one log or of all, with their jobs and workers."""
        listed = await self._gateways.send(Request("GET", with_query("/v1/queues", {"log": log})), Response.json)
        return [queue_info_from(one) for one in listed]

    async def wait_for_batch(
        self,
        log: str,
        name: str,
        start: int | None = None,
        end: int | None = None,
        *,
        on_progress: Callable[[BatchProgress], object] | None = None,
        stop: StopSignal | None = None,
    ) -> BatchProgress:
        """Waits until each job from offset `start` up to `end` is committed or parked. Check `parked` in the result.

        By default, the batch is all that the log has now. The call waits through outages, unless the client has a
        `timeout`. It raises Stopped if the event `stop` is set. Records that are older than the queue never run, so the
        result omits them, and the logger `bramble` warns if `start` included them.

        on_progress: called when the progress has changed, about twice per second at most.
        """
        path = f"{_queue_path(log, name)}/progress"
        if on_progress is not None:
            self._check_function(on_progress, "on_progress")

        def request(wait: float) -> Request:
            return Request("GET", with_query(path, {"from": start, "to": end, "wait": duration_of(wait, "wait")}))

        wait, reported = 0.0, None
        while True:
            send = functools.partial(self._gateways.send, long_poll(request, wait), Response.json)
            progress = batch_progress_from(
                await self._gateways.wait_for_cluster(functools.partial(unless_stopped, stop, send))
            )
            if on_progress is not None and progress != reported:
                await self._call(on_progress, progress)
            if progress.waiting + progress.running == 0:
                if start is not None and progress.start > start:
                    skipped = progress.start - start
                    logger.warning('%d jobs are older than queue "%s" of "%s", and never ran', skipped, name, log)
                return progress
            end, reported = progress.end, progress
            wait = min(
                LONG_POLL_S if on_progress is None else _PROGRESS_INTERVAL_S, self._gateways.settings.timeout / 2
            )

    async def parked_jobs(self, log: str, name: str) -> list[ParkedJob]:
        """The jobs that a queue has parked."""
        jobs: list[ParkedJob] = []
        skip = 0
        while skip is not None:
            target = with_query(f"{_queue_path(log, name)}/parked", {"skip": skip})
            page = await self._gateways.send(Request("GET", target), Response.json)
            jobs += map(parked_job_from, page["jobs"])
            skip = page["next"]
        return jobs

    async def retry_parked(self, log: str, name: str, offsets: Iterable[int] | Literal["all"]) -> int:
        """Returns parked jobs to their queue, and returns their number. A job whose record is gone stays parked."""
        return await self._on_parked(f"{_queue_path(log, name)}/parked/retry", offsets)

    async def drop_parked(self, log: str, name: str, offsets: Iterable[int] | Literal["all"]) -> int:
        """Gives up parked jobs, and returns their number. Raises NotFound if an offset is not parked."""
        return await self._on_parked(f"{_queue_path(log, name)}/parked/drop", offsets)

    async def _on_parked(self, path: str, offsets: Iterable[int] | Literal["all"]) -> int:
        body: dict[str, Any] = {"all": True} if offsets == "all" else {"offsets": list(map(operator.index, offsets))}
        # A repeated request could affect a job that was parked again meanwhile.
        request = json_request(path, body)._replace(is_write=True, is_repeatable=False, attempt_timeout=LONG_POLL_S)
        return int((await self._gateways.send(request, Response.json))["count"])

    async def delete_queue(self, log: str, name: str) -> None:
        """Deletes a queue's position and its parked jobs. Fails with `lock-is-held` while it has workers."""
        await self._gateways.send(Request("DELETE", _queue_path(log, name), is_write=True), Response.json)
