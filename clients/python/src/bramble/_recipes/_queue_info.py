"""What the client reports about work queues, and how it is read from the gateway's JSON."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple


class RunningJob(NamedTuple):
    """A job that a worker has claimed. `attempt` counts from 1."""

    offset: int
    attempt: int


class WorkerInfo(NamedTuple):
    """A worker of a queue, with its client's name and its fencing token."""

    name: str
    token: int
    jobs: tuple[RunningJob, ...]


class QueueInfo(NamedTuple):
    """A work queue. `delayed` counts the waiting jobs whose retry is not due yet. `state` is as in `ConsumerInfo`."""

    log: str
    name: str
    state: str
    waiting: int
    delayed: int
    running: int
    parked: int
    workers: tuple[WorkerInfo, ...]


class BatchProgress(NamedTuple):
    """The jobs from offset `start` up to, but not including, `end`, and the number of their queue's workers."""

    start: int
    end: int
    total: int
    waiting: int
    running: int
    parked: int
    workers: int


class ParkedJob(NamedTuple):
    """A job that a queue has given up. `error` is the end of its last attempt's stderr or traceback.

    `cause` is "failed", "lost" after a crash, or a skipped gap of `records` records: "trimmed" or "log-replaced".
    """

    offset: int
    records: int
    cause: str
    attempts: int
    exit_code: int | None
    error: str
    worker: str


def queue_info_from(json: Mapping[str, Any]) -> QueueInfo:
    workers = tuple(
        WorkerInfo(one["name"], one["token"], tuple(RunningJob(job["offset"], job["attempt"]) for job in one["jobs"]))
        for one in json["workers"]
    )
    return QueueInfo._make([*(json[field] for field in QueueInfo._fields[:-1]), workers])


def batch_progress_from(json: Mapping[str, Any]) -> BatchProgress:
    progress = BatchProgress._make(json[field] for field in ("from", "to", *BatchProgress._fields[2:]))
    skipped = json.get("skipped", 0)
    return progress._replace(start=progress.start + skipped, total=progress.total - skipped)


def parked_job_from(json: Mapping[str, Any]) -> ParkedJob:
    fields = ("offset", "count", "cause", "attempts", "exitCode", "error", "worker")
    return ParkedJob._make(json[field] for field in fields)
