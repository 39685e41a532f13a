"""Turns event streams into the records of a log and the changes of keys."""

from __future__ import annotations

import collections
import contextlib
import functools
import json
from collections.abc import Callable, Iterable, Mapping

from .._base._arguments import path_of, with_query
from .._base._errors import Error, Stopped, Unavailable, own_problem
from .._base._results import Change, Record, record_from
from .._http._events import EventStream
from .._http._gateways import Request, Response, logger
from ._operations import Operations, warn_of_untimed

_READY_S = 5.0


class LogFollower:
    def __init__(
        self,
        operations: Operations,
        log: str,
        after: str | int | None,
        last: int | None,
        start: int | None,
        period: Mapping[str, str | None] | None = None,
        on_gap: Callable[[Error], object] | None = None,
    ) -> None:
        if last is not None and start is not None:
            raise ValueError("give last or start, not both")
        self._operations = operations
        self._log = log
        self._start = start
        self._period = period or {}
        self._on_gap = on_gap
        self._last = last if after is None else None
        path = with_query(path_of("logs", log), self._period)
        self.stream = EventStream(operations._gateways, path, None if after is None else str(after))
        self.stream.first_target = with_query(path, {"from": start, "last": last})

    async def next(self) -> Record:
        if self._last is not None and self._last >= 0:
            # The start becomes an id. Otherwise a reconnect before the first record would skip what came between.
            query = {"as": "jsonl", "limit": 0, "last": self._last, **self._period}
            read_start = functools.partial(self._operations._read_page, self._log, query, self._on_gap)
            self.stream.last_id, _ = await self.stream.through_outages(read_start)
            self._last = None
        while True:
            try:
                event = await self.stream.next()
            except Error as error:
                await self._operations._pass_gap(error, self._on_gap)
                await self._skip_gap(error)
                continue
            if event.name == "message" and event.data:
                return record_from(json.loads(event.data), event.id)
            if event.name == "untimed":
                warn_of_untimed(self._log, json.loads(event.data)["count"])
            elif event.name == "end":
                raise Stopped(own_problem("wait-cancelled", "The period has ended"))

    async def _skip_gap(self, gap: Error) -> None:
        self.stream.close()
        after = self.stream.last_id
        start = self._start if after is None else int(after.partition("@")[0]) + 1
        if gap.reason == "records-lost":
            start = gap.problem["lost"]["to"]
        query = {"as": "jsonl", "from": start, "limit": 0, "skip-gaps": True, **self._period}
        read_start = functools.partial(self._operations._read_page, self._log, query)
        self.stream.last_id, _ = await self.stream.through_outages(read_start)


class KeyWatcher:
    """After the event `reset`, a gateway sends all keys that exist, but not the deletions that it has compacted.

    The watcher finds those by listing the keys. The gateway may take its snapshot after that listing, so the watcher
    lists again at each keep-alive, until every key that the caller knows is either sent again or reported as deleted.
    """

    def __init__(
        self, operations: Operations, prefix: str, since: str | int | None, known: Iterable[str] | None
    ) -> None:
        if isinstance(known, str):
            raise TypeError("known must be a collection of keys, not one str")
        self._operations = operations
        self._prefix = prefix
        # For each key that the caller knows, a fingerprint of its last change.
        self._known: dict[str, tuple[int | None, int] | None] = dict.fromkeys(() if known is None else known)
        self._knows_all = since is None
        self._may_miss_deletions = since not in (None, 0, "0") and known is None
        self._is_starting = True
        self._unconfirmed: set[str] = set()
        self._deletions: collections.deque[Change] = collections.deque()
        # The values that `next_latest` returned before the stream reached them.
        self._ahead: dict[str, Change] = {}
        target = with_query("/v1/kv", {"prefix": prefix})
        self.stream = EventStream(operations._gateways, target, None if since is None else str(since))

    async def next(self) -> Change:
        while not self._deletions:
            event = await self.stream.next()
            if event.name == "message" and event.data:
                self._is_starting = False
                data = json.loads(event.data)
                change = Change(data["key"], data["value"], data["revision"], event.id)
                if self._remember(change):
                    return change
            elif event.name == "reset":
                if self._may_miss_deletions:
                    raise self._gap_error()
                self.stream.last_id = None
                self._unconfirmed = set(self._known)
            elif event.name == "comment" and self._is_starting:
                self._is_starting = False
                await self._report_outage()
            if event.name in ("reset", "comment") and self._unconfirmed:
                with contextlib.suppress(Unavailable):
                    await self._find_deletions()
        return self._deletions.popleft()

    async def next_latest(self) -> Change:
        """Reads each changed key again. Dropping outdated changes would yield nothing for a key that keeps changing."""
        while True:
            change = await self.next()
            entry = await self.stream.through_outages(functools.partial(self._operations.entry, change.key))
            current, returned = Change(change.key, *entry, change.cursor), self._ahead.pop(change.key, None)
            if current.value is None:
                if change.value is None:
                    return change
                continue
            if current != change:
                self._ahead[change.key] = current
                self._known.setdefault(change.key, None)  # The caller has it, even if `change` was a deletion.
            if current != returned:
                return current

    def _gap_error(self) -> Error:
        detail = (
            f'Cannot watch "{self._prefix}": it may have missed deletions, because the cluster is another one or no '
            "longer has the changes after since=; pass your keys as known=, or discard them and watch without since="
        )
        return Error({**own_problem("history-trimmed", detail, 410), "code": 8})

    async def _report_outage(self) -> None:
        """A gateway accepts a watch while its cluster is down, which looks like a prefix without keys."""
        request = Request("GET", "/v1/ready", attempt_timeout=_READY_S, is_transient=lambda _: False)
        try:
            await self._operations._gateways.send(request, Response.json)
        except Error as error:
            if error.status == 503:
                logger.warning("Waiting for the cluster: %s", error)

    def _remember(self, change: Change) -> bool:
        """Returns False if the caller has the change already."""
        self._unconfirmed.discard(change.key)
        if change.value is None:
            is_news = change.key in self._known or not self._knows_all
            self._known.pop(change.key, None)
            return is_news
        fingerprint = (change.revision, hash(change.value))
        is_news = self._known.get(change.key) != fingerprint
        self._known[change.key] = fingerprint
        return is_news

    async def _find_deletions(self) -> None:
        for key in sorted(self._unconfirmed.difference(await self._operations.entries(self._prefix))):
            self._unconfirmed.remove(key)
            del self._known[key]
            self._deletions.append(Change(key, None, None))
