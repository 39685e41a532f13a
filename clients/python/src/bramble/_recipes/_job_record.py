"""The stored record of a periodic job, and the listing that is derived from it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from .._base._results import seconds_of
from ._recipe_layout import JOBS, NUMBER, OPTIONAL_NUMBER, has_shape, parse_value, to_json

_RECORD_SHAPE: Mapping[str, tuple[type, ...]] = {
    **dict.fromkeys(("everyMs", "overdueAfterMs", "firstRunAt"), NUMBER),
    "timeZone": (str,),
    "lastSuccessAt": OPTIONAL_NUMBER,
    "lastRun": (dict,),
    "periods": (list,),
}
_RUN_SHAPE: Mapping[str, tuple[type, ...]] = {
    **dict.fromkeys(("period", "node", "status"), (str,)),
    **dict.fromkeys(("attempt", "token", "startedAt"), NUMBER),
    **dict.fromkeys(("finishedAt", "exitCode"), OPTIONAL_NUMBER),
}
_PERIOD_SHAPE: Mapping[str, tuple[type, ...]] = {
    "start": NUMBER,
    "end": NUMBER,
    "attempts": NUMBER,
    "succeeded": (bool,),
}


class JobRun(NamedTuple):
    """One attempt at a periodic job. Times are in seconds since 1970, by the clock of its node.

    `status` is "running", "succeeded", "failed", or "lost" if the node died or lost the lock before recording a result.
    """

    period: str
    attempt: int
    node: str
    token: int
    started_at: float
    finished_at: float | None
    status: str
    exit_code: int | None


class JobInfo(NamedTuple):
    """A periodic job that has run at least once. It is `overdue` after `overdue_at`, by this machine's clock.

    In `every`, a calendar month counts as 30 days.
    """

    name: str
    every: float
    time_zone: str
    last_run: JobRun
    last_success_at: float | None
    overdue_at: float
    overdue: bool


def running_key(key: str) -> str:
    return f"{key}@running"


def parse_job_record(text: str | None) -> dict[str, Any] | None:
    record = parse_value(text, _RECORD_SHAPE)
    if record is None or not has_shape(record["lastRun"], _RUN_SHAPE):
        return None
    return record if all(has_shape(period, _PERIOD_SHAPE) for period in record["periods"]) else None


def record_forms(record: Mapping[str, Any]) -> list[str]:
    """The record as JSON, and then ever shorter forms of it for a full table of values.

    They lose the earlier periods, which only a clock that is several periods behind could repeat, then the time of the
    last call, and then the node's name.
    """
    periods, forms = record["periods"], [record]
    for earlier in [each for each in periods if each["start"] < periods[-1]["start"]]:
        periods = [each for each in periods if each is not earlier]
        forms.append({**record, "periods": periods})
    periods = [*periods[:-1], {field: value for field, value in periods[-1].items() if field != "at"}]
    for node in (record["lastRun"]["node"], ""):
        forms.append({**record, "periods": periods, "lastRun": {**record["lastRun"], "node": node}})
    return [to_json(form) for form in forms]


def finished_record(record: Mapping[str, Any], exit_code: int, finished_at: int) -> dict[str, Any]:
    """The record after its running attempt, which is that of the last period, has ended."""
    succeeded = exit_code == 0
    result = {"finishedAt": finished_at, "status": "succeeded" if succeeded else "failed", "exitCode": exit_code}
    return {
        **record,
        "lastSuccessAt": finished_at if succeeded else record["lastSuccessAt"],
        "lastRun": {**record["lastRun"], **result},
        "periods": [*record["periods"][:-1], {**record["periods"][-1], "succeeded": succeeded}],
    }


def list_jobs(keys: Mapping[str, str], now_ms: int) -> list[JobInfo]:
    jobs = []
    for key, text in keys.items():
        if (record := parse_job_record(text)) is None:
            continue
        run, success_ms, limit_ms = record["lastRun"], record["lastSuccessAt"], record["overdueAfterMs"]
        status = "lost" if run["status"] == "running" and running_key(key) not in keys else run["status"]
        times = run["startedAt"] / 1000, seconds_of(run["finishedAt"])
        last_run = JobRun(run["period"], run["attempt"], run["node"], run["token"], *times, status, run["exitCode"])
        since_ms = record["firstRunAt"] if success_ms is None else success_ms
        schedule = record["everyMs"] / 1000, record["timeZone"]
        overdue = (since_ms + limit_ms) / 1000, abs(now_ms - since_ms) > limit_ms
        jobs.append(JobInfo(key[len(JOBS) :], *schedule, last_run, seconds_of(success_ms), *overdue))
    return jobs
