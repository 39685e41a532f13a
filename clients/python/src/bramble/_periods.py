"""The calendar of a periodic job: which period a time belongs to, and whether that period is still to be run.

A period's bounds are local times in milliseconds, read as if they were UTC. A local day then always has 24 hours.
"""

from __future__ import annotations

import datetime
import time
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

_HOUR_MS = 3_600_000
_WEEK_MS = 7 * 24 * _HOUR_MS
_FIRST_MONDAY_MS = 4 * 24 * _HOUR_MS
_PERIODS_KEPT = 16
# A caller with a short period is not late merely because the cluster was slow.
_LATE_MIN_MS = 60_000


class Period(NamedTuple):
    """The range [start, end). A history is a list of stored periods, which also have `attempts` and `succeeded`."""

    start: int
    end: int

    @property
    def label(self) -> str:
        return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(self.start // 1000))

    def overlaps(self, stored: Mapping[str, Any]) -> bool:
        return bool(stored["start"] < self.end and self.start < stored["end"])

    def attempts_in(self, history: Sequence[Mapping[str, Any]]) -> int:
        return max((int(each["attempts"]) for each in history if self.overlaps(each)), default=0)

    def skip_reason(self, history: Sequence[Mapping[str, Any]], attempts: int, waited_ms: float) -> str | None:
        """Decides by the recent periods. With only the highest, one clock in the future would block the job."""
        every_ms = self.end - self.start
        used = self.attempts_in(history)
        if any(each["succeeded"] for each in history if self.overlaps(each)):
            return "succeeded"
        if used >= attempts:
            return "attempts-exhausted"
        has_successor = any(self.end <= each["start"] < self.end + 2 * every_ms for each in history)
        # The callers that queued behind a hung run must not each run their period afterwards.
        is_late = used == 0 and waited_ms > max(every_ms, _LATE_MIN_MS)
        return "superseded" if has_successor or is_late else None

    def precedes(self, history: Sequence[Mapping[str, Any]]) -> bool:
        """Whether the history is full of later periods, and so cannot show whether this one was run."""
        return len(history) >= _PERIODS_KEPT and all(each["start"] >= self.end for each in history)

    def added_to(self, history: Sequence[Mapping[str, Any]], attempts: int, succeeded: bool) -> list[Mapping[str, Any]]:
        own = {"start": self.start, "end": self.end, "attempts": attempts, "succeeded": succeeded}
        return [*(each for each in history if not self.overlaps(each)), own][-_PERIODS_KEPT:]


def period_at(time_ms: int, every_ms: int, time_zone: str) -> Period:
    offset_ms = _utc_offset_ms(time_ms, time_zone)
    # In local time, the hour that repeats in autumn would count as already run.
    local_ms = time_ms + (offset_ms if every_ms > _HOUR_MS else 0)
    origin = _FIRST_MONDAY_MS if every_ms % _WEEK_MS == 0 else 0
    start = local_ms - (local_ms - origin) % every_ms
    return Period(start, start + every_ms)


def _utc_offset_ms(time_ms: int, time_zone: str) -> int:
    if time_zone == "UTC":
        return 0
    import zoneinfo  # Python 3.8, on which the single file runs, lacks it.

    try:
        zone = zoneinfo.ZoneInfo(time_zone)
    except (LookupError, ValueError, OSError):
        expected = 'an IANA time zone that this machine knows, such as "Europe/Berlin"'
        raise ValueError(f"time_zone must be {expected}, not {time_zone!r}") from None
    offset = datetime.datetime.fromtimestamp(time_ms // 1000, zone).utcoffset() or datetime.timedelta()
    return round(offset.total_seconds() * 1000)
