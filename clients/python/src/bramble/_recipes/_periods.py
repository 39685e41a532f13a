"""The calendar of a periodic job: which period a time belongs to, and whether that period is still to be run.

A period's bounds are local times in milliseconds, read as if they were UTC. A local day then always has 24 hours.
"""

from __future__ import annotations

import calendar
import os
import re
import time
import zoneinfo
from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any, NamedTuple

_HOUR_MS = 3_600_000
_WEEK_MS = 7 * 24 * _HOUR_MS
_FIRST_MONDAY_MS = 4 * 24 * _HOUR_MS
_PERIODS_KEPT = 16
# How early a timer may fire: this long, but at most a tenth of the period.
_EARLY_MAX_MS = 1000
# A call at the very end of its period still waits for the length of a period, within these bounds. A slow cluster or a
# failover must not cost the run.
_LEAST_WAIT_MIN_MS = 5000
_LEAST_WAIT_MAX_MS = 30_000
_STANDBY_MIN_MS = 60_000
# Two calls of a timer that fires once in each period may be this much less than a period apart.
_TIMER_SLACK_MS = 300_000


class Period(NamedTuple):
    """The range [start, end)."""

    start: int
    end: int

    @property
    def label(self) -> str:
        return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(self.start // 1000))


class Schedule(NamedTuple):
    #: With `every_months`, 30 days for each month.
    every_ms: int
    every_months: int | None
    #: None for this machine's zone if that has no known name, as on Windows.
    time_zone: str | None

    def is_stored_in(self, record: Mapping[str, Any]) -> bool:
        return self == (record["everyMs"], record.get("everyMonths"), record["timeZone"])

    def in_default_zone(self, recorded: str | None) -> Schedule:
        """For a caller that names no zone: the job's `recorded` one unless that is UTC, or else this machine's."""
        if recorded is not None and recorded != "UTC" and _known_offset_ms(recorded) is not None:
            return self._replace(time_zone=recorded)
        return self._replace(time_zone=_machine_zone() if self.every_ms > _HOUR_MS else "UTC")

    def period_at(self, time_ms: int) -> Period:
        local_ms = time_ms + self._offset_ms(time_ms)
        if self.every_months is not None:
            date = time.gmtime(local_ms // 1000)
            month = (date.tm_year - 1970) * 12 + date.tm_mon - 1
            first = month - month % self.every_months
            return Period(_month_start_ms(first), _month_start_ms(first + self.every_months))
        origin = _FIRST_MONDAY_MS if self.every_ms % _WEEK_MS == 0 else 0
        start = local_ms - (local_ms - origin) % self.every_ms
        return Period(start, start + self.every_ms)

    def ends_at(self, time_ms: int) -> int:
        """When the period of `time_ms` ends, in milliseconds since 1970. The UTC offset may change before then."""
        end = self.period_at(time_ms).end
        estimate = end - self._offset_ms(time_ms)
        corrected = end - self._offset_ms(estimate)
        return corrected if corrected + self._offset_ms(corrected) >= end else estimate

    def counted_time(self, record: Mapping[str, Any], at: int, on_machine: Schedule) -> int:
        """The time for which a call at `at` counts in the recorded zone, which is that of this schedule.

        After a machine has moved from London to Berlin, cron calls on 1 March while it is still February in London. If
        February was attempted before that midnight, the call counts for the start of March in London. Otherwise it
        keeps February, so that a timer which fires by the recorded zone loses no run.
        """
        period = self.period_at(at)
        if not record.get("periods") or on_machine.period_at(at).start != period.end:
            return at
        last, started_at = record["periods"][-1], record["lastRun"]["startedAt"]
        last_at = last.get("at", started_at)
        is_attempted = self.period_at(last_at) == period and on_machine.period_at(last_at).start < period.end
        # Once a run has counted in this way, so do its further attempts, and the call after a missed period.
        was_early = self.is_stored_in(record) and self.period_at(started_at).end == last["start"]
        return self.ends_at(at) if is_attempted or was_early else at

    def start_wait_ms(self, called_at: int, at: int) -> int:
        """For how long after its start a call waits for the cluster, if it is for the period of the time `at`."""
        return max(self.ends_at(at) - called_at, _LEAST_WAIT_MIN_MS, min(self.every_ms, _LEAST_WAIT_MAX_MS))

    def standby_ms(self, called_at: int, at: int) -> int:
        """For how long it waits for another node's run, which may fail after the period has ended."""
        return max(self.ends_at(at) - called_at, self.every_ms, _STANDBY_MIN_MS)

    def _offset_ms(self, time_ms: int) -> int:
        offset_ms = _utc_offset_ms(time_ms, self.time_zone)
        # In local time, the hour that repeats in autumn would count as already run.
        return offset_ms if self.every_ms > _HOUR_MS else 0


class History:
    """A job's stored attempts. Each counts for the period of `schedule` that contains its time `at`."""

    def __init__(self, record: Mapping[str, Any], schedule: Schedule) -> None:
        self._schedule = schedule
        self.stored: list[dict[str, Any]] = [dict(each) for each in record.get("periods", ())]
        for each in self.stored:
            # `at` is absent in data written before 0.10.0, or on a full table. This is the best estimate.
            if not schedule.is_stored_in(record) or each["end"] - each["start"] != schedule.every_ms:
                started_at = record["lastRun"]["startedAt"]
                each.setdefault("at", started_at if each is self.stored[-1] else min(each["start"], started_at))
        self._periods = [
            schedule.period_at(each["at"]) if "at" in each else Period(each["start"], each["end"])
            for each in self.stored
        ]

    def intended_time(self, time_ms: int) -> int:
        """The time that a call stands for: just before a period ends, the next one's start, as timers fire early.

        But a job that is regularly called that late must not lose the current period, nor run again when another node
        has just run it.
        """
        ends_at, period = self._schedule.ends_at(time_ms), self._schedule.period_at(time_ms)
        early_max_ms = min(_EARLY_MAX_MS, self._schedule.every_ms // 10)
        if ends_at - time_ms > early_max_ms:
            return time_ms
        if current := self._within(period):
            return time_ms if current[-1].get("at", 0) >= ends_at - 2 * early_max_ms else ends_at
        return time_ms if any(each.end == period.start for each in self._periods) else ends_at

    def claim_run(self, at: int) -> bool:
        """West of UTC, April's run at midnight UTC took place on the local 31 March, so April would run again.

        Lets such a run count for the period of `at`, and returns whether there is one.
        """
        period = self._schedule.period_at(at)
        for index, each in enumerate(self.stored):
            if Period(each["start"], each["end"]) == period and self._follows_soon(each, at):
                each["at"], self._periods[index] = at, period
                return True
        return False

    def time_to_store(self, at: int, recorded_zone: str | None) -> int:
        """East of UTC, April's run at local midnight is on 31 March in UTC, so a caller that uses UTC would repeat it.

        While there is such a caller, the run is stored with the time at which that caller's period begins.
        """
        schedule, times = self._schedule, [each["at"] for each in self.stored if "at" in each]
        if recorded_zone == "UTC" and any(self._follows_soon(each, at) for each in self.stored):
            times.append(schedule._replace(time_zone="UTC").period_at(at).end)
        # A further attempt keeps the time that the first one has chosen.
        return int(max(each for each in (at, *times) if schedule.period_at(each) == schedule.period_at(at)))

    def _follows_soon(self, run: Mapping[str, Any], at: int) -> bool:
        """Whether a call at `at` follows `run` within the same UTC period, too early to be a timer's next call."""
        schedule, utc = self._schedule, self._schedule._replace(time_zone="UTC")
        if "at" not in run or run["at"] > at or utc.period_at(run["at"]) != utc.period_at(at):
            return False
        start, end = schedule.period_at(run["at"])
        elapsed_ms: int = at + schedule._offset_ms(at) - run["at"] - schedule._offset_ms(run["at"])
        return start < schedule.period_at(at).start and elapsed_ms < end - start - _TIMER_SLACK_MS

    def attempts_in(self, period: Period) -> int:
        return max((int(each["attempts"]) for each in self._within(period)), default=0)

    def skip_reason(self, period: Period, attempts: int) -> str | None:
        """Decides by the recent periods. With only the highest, one clock in the future would block the job."""
        if any(each["succeeded"] for each in self._within(period)):
            return "succeeded"
        if self.attempts_in(period) >= attempts:
            return "attempts-exhausted"
        has_successor = any(0 <= each.start - period.end < 2 * self._schedule.every_ms for each in self._periods)
        return "superseded" if has_successor else None

    def is_after(self, period: Period) -> bool:
        """Whether the history is full of later periods, and so cannot show whether this one was run."""
        return len(self._periods) >= _PERIODS_KEPT and all(each.start >= period.end for each in self._periods)

    def with_attempt(self, at: int, attempt: int) -> list[dict[str, Any]]:
        period = self._schedule.period_at(at)
        others = [each for each, its in zip(self.stored, self._periods, strict=True) if its != period]
        return [*others, {**period._asdict(), "attempts": attempt, "succeeded": False, "at": at}][-_PERIODS_KEPT:]

    def _within(self, period: Period) -> list[dict[str, Any]]:
        return [each for each, its in zip(self.stored, self._periods, strict=True) if its == period]


def _month_start_ms(months_since_1970: int) -> int:
    years, month = divmod(months_since_1970, 12)
    return calendar.timegm((1970 + years, month + 1, 1, 0, 0, 0)) * 1000


def _machine_zone() -> str | None:
    """The IANA name of this machine's time zone, if Python knows it."""
    name = os.environ.get("TZ", "/etc/localtime").lstrip(":")
    if name.startswith("/"):
        name = re.sub(r".*/zoneinfo[^/]*/(posix/)?", "", os.path.realpath(name))
    if re.fullmatch(r"(Etc/)?(UTC|GMT)?0?", name):
        name = "UTC"
    # In a container, the file of one zone may be mounted over that of another.
    return name if _known_offset_ms(name) == _utc_offset_ms(round(time.time() * 1000), None) else None


def _known_offset_ms(time_zone: str) -> int | None:
    try:
        return _utc_offset_ms(round(time.time() * 1000), time_zone)
    except ValueError:
        return None


def _utc_offset_ms(time_ms: int, time_zone: str | None) -> int:
    if time_zone is None:
        return time.localtime(time_ms // 1000).tm_gmtoff * 1000
    if time_zone == "UTC":
        return 0
    try:
        zone = zoneinfo.ZoneInfo(time_zone)
    except (LookupError, ValueError, OSError):
        expected = 'an IANA time zone that this machine knows, such as "Europe/Berlin"'
        raise ValueError(f"time_zone must be {expected}, not {time_zone!r}") from None
    offset = datetime.fromtimestamp(time_ms // 1000, zone).utcoffset() or timedelta()
    return round(offset.total_seconds() * 1000)
