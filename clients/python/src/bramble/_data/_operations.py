"""The requests of the API, written once for both clients."""

from __future__ import annotations

import io
import json
import math
import operator
from collections.abc import Callable, Mapping
from datetime import datetime
from typing import Any

from .._base._arguments import body_of, duration_of, has_dot_segment, instant_of, path_of, with_query
from .._base._callbacks import complete_call
from .._base._errors import Error, NotFound, own_problem, refusal
from .._base._results import (
    Entry,
    Fence,
    LockInfo,
    LogInfo,
    Record,
    lock_info_from,
    log_info_from,
    record_from,
    seconds_of,
)
from .._base._runtime import AsyncioRuntime
from .._http._gateways import Request, Response, logger
from .._locks._lock import BaseLock
from ._transaction import KeyWrites

_PAGE_KEYS_MAX = 1000


class Operations(KeyWrites):
    """Writes take `lock`, to be refused once that lock is lost, and `idempotency_key`, to be repeated by the caller."""

    # Keys. Those that are not safe in a path travel in a query or a body.

    async def get(self, key: str, *, stale: bool = False) -> str | None:
        """The value of a key, or None. With `stale`, any server may respond from its own, possibly older state."""
        return (await self.entry(key, stale=stale)).value

    async def entry(self, key: str, *, stale: bool = False) -> Entry:
        """The value and the revision of a key; (None, 0) if it is absent."""
        return await self._entry(key, stale)

    async def _entry(self, key: str, stale: bool = False, deadline: float | None = None) -> Entry:
        if has_dot_segment(key):
            listed = await self._list("/v1/kv", deadline, prefix=key, stale=stale)
            return next((Entry(one["value"], one["revision"]) for one in listed if one["key"] == key), Entry(None, 0))
        request = Request("GET", with_query(path_of("kv", key), {"stale": stale}))
        try:
            return await self._gateways.send(request, _entry_of, deadline)
        except NotFound:
            return Entry(None, 0)

    async def ttl(self, key: str) -> float | None:
        """The seconds until a key expires, or None if it has no TTL. Raises NotFound if the key is absent."""
        if not has_dot_segment(key):
            found = await self._gateways.send(Request("GET", path_of("ttl", key)), Response.json)
            return seconds_of(found["ttlMs"])
        request = Request("GET", with_query("/v1/keys", {"prefix": key, "limit": 1}))
        for one in (await self._gateways.send(request, Response.json))["keys"]:
            if one["key"] == key:
                return seconds_of(one.get("ttlMs"))
        raise NotFound(own_problem("no-such-key", f'Cannot read the TTL of "{key}": there is no such key', 404))

    async def keys(
        self, prefix: str = "", *, stale: bool = False, after: str | None = None, limit: int | None = None
    ) -> dict[str, str]:
        """The values of the keys that start with `prefix`, sorted by key.

        For a page, pass `limit`, and the last key of the previous page as `after`. A page with fewer than `limit` keys
        is the last one. Unlike a whole listing, pages are not a snapshot, and each value over 200 characters costs a
        request.
        """
        return {one["key"]: one["value"] for one in await self._list_keys(prefix, stale, after, limit)}

    async def entries(
        self, prefix: str = "", *, stale: bool = False, after: str | None = None, limit: int | None = None
    ) -> dict[str, Entry]:
        """Like `keys`, with the revision of each value."""
        listed = await self._list_keys(prefix, stale, after, limit)
        return {one["key"]: Entry(one["value"], one["revision"]) for one in listed}

    async def _list_keys(
        self, prefix: str, stale: bool, after: str | None, limit: int | None
    ) -> list[Mapping[str, Any]]:
        if after is None and limit is None:
            return await self._list("/v1/kv", prefix=prefix, stale=stale)
        wanted = math.inf if limit is None else operator.index(limit)
        if wanted < 1 or stale:
            raise ValueError("a page cannot be stale" if stale else f"limit must be positive, not {limit}")
        found: list[Mapping[str, Any]] = []
        while len(found) < wanted:
            summaries, after = await self._key_page(prefix, after, int(min(wanted - len(found), _PAGE_KEYS_MAX)))
            for one in summaries:
                is_whole = len(one["preview"].encode("utf-8")) == one["bytes"]
                entry = Entry(one["preview"], one["revision"]) if is_whole else await self.entry(one["key"])
                if entry.value is not None:
                    found.append({"key": one["key"], **entry._asdict()})
            if after is None:
                break
        return found

    async def _key_page(self, prefix: str, after: str | None, limit: int) -> tuple[list[Mapping[str, Any]], str | None]:
        query = {"prefix": prefix, "after": after or None, "limit": limit}
        page = await self._gateways.send(Request("GET", with_query("/v1/keys", query)), Response.json)
        return page["keys"], page["next"]

    async def _key_summaries(self, prefix: str) -> list[Mapping[str, Any]]:
        """The keys with their revisions and TTLs, but not their whole values."""
        found, after = await self._key_page(prefix, None, _PAGE_KEYS_MAX)
        while after is not None:
            summaries, after = await self._key_page(prefix, after, _PAGE_KEYS_MAX)
            found += summaries
        return found

    # Logs

    async def create_log(
        self, log: str, guard: str | None = None, *, keep_bytes: int | None = None, keep_age: float | None = None
    ) -> None:
        """Creates a log unless it exists. Only the holder of the lock `guard` may append.

        `keep_bytes` and `keep_age` (seconds) set the retention, also of an existing log, whose other limit stays.
        """
        query = {"guard": guard, "keep-bytes": keep_bytes, "keep-age": duration_of(keep_age, "keep_age")}
        await self._write(Request("PUT", with_query(path_of("logs", log), query)), "log")

    async def set_retention(
        self,
        log: str,
        *,
        keep_bytes: int | None = None,
        keep_age: float | None = None,
        clear: bool = False,
        lock: BaseLock | Fence | None = None,
    ) -> None:
        """Sets the given retention limits of an existing log, and keeps the other one unless you pass `clear`.

        With `clear` alone, the log keeps all records.
        """
        if keep_bytes is None and keep_age is None and not clear:
            raise ValueError("Pass keep_bytes or keep_age, or clear=True to remove both limits")
        guards = {info.name: info.guard for info in await self.logs()}
        if log not in guards:
            raise NotFound(own_problem("no-such-log", f'Cannot set the retention of log "{log}": no such log', 404))
        query = {
            "guard": guards[log],
            "keep-bytes": keep_bytes,
            "keep-age": duration_of(keep_age, "keep_age"),
            "keep-all": bool(clear),
        }
        await self._write(Request("PUT", with_query(path_of("logs", log), query)), "log", lock)

    async def append(
        self,
        log: str,
        data: str | bytes,
        lock: BaseLock | Fence | None = None,
        *,
        time: datetime | None = None,
        idempotency_key: str | None = None,
    ) -> int:
        """Appends one record and returns its offset.

        time: the record's time, instead of the leader's clock. A datetime without a time zone is in local time. It must
        not be before 1970, or more than an hour ahead of the leader's clock. Needs cluster version 7.
        """
        target = with_query(path_of("logs", log), {"time": instant_of(time, "time")})
        request = Request("POST", target, {}, body_of(data, "data"))
        return int(await self._write(request, "offset", lock, idempotency_key))

    async def read(
        self,
        log: str,
        start: int | None = None,
        limit: int | None = None,
        *,
        last: int | None = None,
        since: datetime | None = None,
        until: datetime | None = None,
        reverse: bool = False,
        stale: bool = False,
        on_gap: Callable[[Error], object] | None = None,
    ) -> list[Record]:
        """Up to `limit` records: from the oldest, from the offset `start`, or from `last` records before the end.

        The list holds them all, so pass `limit` for a large log, or use `follow`, which holds only a few.

        since, until: only the records with since ≤ time < until, in the order of their offsets. A datetime without a
        time zone is in local time. `last` then counts the records of the period. If trimmed or untimed records may lie
        after `since`, the read raises `trimmed-away`, and names the time from which the log is complete.
        reverse: read in descending order, from the last record or from `start`.
        on_gap: called with that error, with that of a trimmed `start`, or with `records-lost`. The read skips the gap.
        """
        query = {"as": "jsonl", "from": start, "limit": limit, "last": last, "reverse": bool(reverse), "stale": stale}
        return (await self._read_page(log, {**query, **period_of(since, until)}, on_gap))[1]

    async def _read_page(
        self, log: str, query: Mapping[str, object], on_gap: Callable[[Error], object] | None = None
    ) -> tuple[str, list[Record]]:
        """The id after which the records follow, and the records."""

        def parse(response: Response) -> tuple[str, list[Record], list[Error]]:
            if "bramble-untimed" in response.headers:
                warn_of_untimed(log, int(response.headers["bramble-untimed"]))
            return response.headers["bramble-after"], *_records_of(response)

        target = with_query(path_of("logs", log), {**query, "report-gaps": on_gap is not None})
        after, records, gaps = await self._gateways.send(Request("GET", target), parse)
        for gap in gaps:
            await self._pass_gap(gap, on_gap)
        return after, records

    async def _pass_gap(self, error: Error, on_gap: Callable[[Error], object] | None) -> None:
        """Raises the error, unless it is about a gap that the caller accepts."""
        if on_gap is None or error.reason not in ("trimmed-away", "records-lost"):
            raise error
        await complete_call(isinstance(self._gateways.runtime, AsyncioRuntime), on_gap, on_gap(error))

    async def _id_before(self, log: str, last: int | None = None) -> str:
        """The id after which the oldest record follows, or the one that is `last` records before the end."""
        return (await self._read_page(log, {"as": "jsonl", "limit": 0, "last": last}))[0]

    async def logs(self, *, stale: bool = False) -> list[LogInfo]:
        """All logs that the API token may see."""
        return [log_info_from(one) for one in await self._list("/v1/logs", stale=stale)]

    async def trim_log(self, log: str, before: int, lock: BaseLock | Fence | None = None) -> None:
        """Deletes the records below the offset `before`. The others keep their offsets."""
        # Without the parameter, this request would delete the log.
        await self._write(Request("DELETE", with_query(path_of("logs", log), {"before": str(before)})), "log", lock)

    async def delete_log(self, log: str, lock: BaseLock | Fence | None = None) -> None:
        """Deletes a log and its records."""
        await self._write(Request("DELETE", path_of("logs", log)), "log", lock)

    # Locks

    async def locks(self) -> list[LockInfo]:
        """All locks and semaphores that are held or waited for."""
        return [lock_info_from(one) for one in await self._list("/v1/locks")]

    async def force_release(self, name: str) -> None:
        """Takes a lock from its holders, which notice that with their next renewal or write."""
        # A retry could take the lock from the next holder.
        request = Request("DELETE", path_of("locks", name), is_write=True, is_repeatable=False)
        await self._gateways.send(request, Response.json)

    async def status(self) -> dict[str, Any]:
        """The version and the counters of the current gateway."""
        return await self._gateways.send(Request("GET", "/v1/status"), lambda response: dict(response.json()))

    async def _list(self, path: str, deadline: float | None = None, **query: object) -> list[Mapping[str, Any]]:
        return await self._gateways.send(Request("GET", with_query(path, query)), _objects_of, deadline)


def period_of(since: datetime | None, until: datetime | None) -> dict[str, str | None]:
    return {"since": instant_of(since, "since"), "until": instant_of(until, "until")}


def warn_of_untimed(log: str, count: int) -> None:
    message = 'Skipped older records of "%s" that may be in this period (%d): %s'
    logger.warning(message, log, count, "records from before cluster version 6 have no time, and are read by offset")


def _entry_of(response: Response) -> Entry:
    # A proxy that compresses makes the tag weak: W/"7".
    return Entry(response.body.decode("utf-8"), int(response.headers["etag"].split('"')[1]))


def _records_of(response: Response) -> tuple[list[Record], list[Error]]:
    """The records, and the gaps that the read has skipped."""
    identity = response.headers["bramble-after"].partition("@")[2]
    records, gaps = [], []
    for entry in map(json.loads, io.BytesIO(response.body)):
        if "gap" in entry:
            gaps.append(refusal(entry["gap"]))
        else:
            records.append(record_from(entry, f"{entry['offset']}@{identity}"))
    return records, gaps


def _objects_of(response: Response) -> list[Mapping[str, Any]]:
    return [dict(one) for one in response.json()]
