"""The position of a bulk append with an idempotency key: how many records are in the log, and their checksum.

Each batch's transaction stores it in a key, on the condition that no other run has changed that key. A record that
leaves no room for it is announced first, with the number under which it will be sent. The library has the same format
(docs/internals/recipes.md).

Until the input has ended, the position has `first`, the checksum of the first record alone, and a long TTL.
"""

from __future__ import annotations

import contextlib
import json
import zlib
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Any

from .._base._errors import Error, NotFound, own_problem
from .._base._runtime import Flag
from .._data._transaction import Put
from ._abandoned_positions import FINISHED_TTL_S, IMPORTS_PREFIX, POSITION_RENEWAL_S, UNFINISHED_TTL_S, is_abandoned
from ._bulk_buffer import RECORD_BYTES_MAX, TimedBytes
from ._bulk_requests import BulkRequests, WriteNumber

POSITION_STEPS = 3
RECORD_BYTES_MAX_WITH_POSITION = RECORD_BYTES_MAX - 2048
UNIX_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


def _position_ttl(position: dict[str, Any]) -> float:
    return UNFINISHED_TTL_S if "first" in position else FINISHED_TTL_S


class ImportPosition:
    def __init__(self, requests: BulkRequests, identity: str, idempotency_key: str) -> None:
        self._requests = requests
        self._run = {"key": idempotency_key, "log": identity}
        self._key = f"{IMPORTS_PREFIX}{requests.log}@{zlib.crc32(idempotency_key.encode())}"
        #: How far this run has come in its input.
        self._own = {"count": 0, "checksum": 0}
        self._stored: dict[str, Any] = {**self._run, **self._own}
        #: 0 while the key is absent.
        self.revision = 0
        #: Whether the stored position is from a run that stopped early, over ten minutes ago.
        self._is_abandoned = False

    @property
    def skip_count(self) -> int:
        """How many more records of the input another run has appended. Negative if this run is ahead of the key."""
        return int(self._stored["count"] - self._own["count"])

    @property
    def announced(self) -> WriteNumber | None:
        announced = self._stored.get("next")
        return None if announced is None else WriteNumber(announced["clientId"], announced["sequence"])

    async def load(self) -> None:
        value, self.revision = await self._requests.send(lambda: self._requests.steps.entry(self._key))
        # The key may be gone if this client was cut off for long. The next batch then stores it again.
        stored = None if value is None else await self._position_in(value)
        self._is_abandoned = False
        if stored is not None and "first" in stored:
            with contextlib.suppress(NotFound):  # The next batch notices that.
                self._is_abandoned = is_abandoned(
                    await self._requests.send(lambda: self._requests.steps.ttl(self._key))
                )
            if self._is_abandoned and stored["key"] != self._run["key"]:
                stored = None
        self._stored = stored or {**self._run, **self._own}
        if self._stored["key"] != self._run["key"] or self.skip_count < 0:
            raise self._other_input_error()
        self.pass_records([])

    async def _position_in(self, value: str) -> dict[str, Any] | None:
        """Returns None if the position belongs to an earlier log of this name."""
        try:
            stored = json.loads(value)
            is_valid = [type(stored[name]) for name in ("key", "log", "count", "checksum")] == [str, str, int, int]
            is_valid = is_valid and ("next" not in stored or {"clientId", "sequence", "checksum"} <= {*stored["next"]})
        except (ValueError, LookupError, TypeError):
            is_valid = False
        if not is_valid:
            detail = f'{self._requests.action}: key "{self._key}" has a value that no recipe wrote; delete it'
            raise Error(own_problem("bad-value", detail, 400))
        if stored["log"] == self._run["log"]:
            return dict(stored)
        # A backup has the key and the log as of one moment, but a restore changes the log's identity.
        is_restored = stored["log"].partition(".")[0] != self._run["log"].partition(".")[0]
        return dict(stored) if is_restored and stored["count"] <= (await self._requests.log_end()).offset else None

    async def renew(self, ended: Flag) -> None:
        while not self._requests.halt.is_set():
            with contextlib.suppress(Error):  # The next renewal or the next batch makes up for it.
                if self.revision != 0 and not self._is_abandoned:  # A late renewal must not undo `finish`.
                    await self._requests.steps.touch(self._key, _position_ttl(self._stored), revision=self.revision)
            await ended.wait(POSITION_RENEWAL_S)

    async def check_log(self) -> None:
        """The position belongs to one incarnation of the log, so a rerun would not find what goes to another."""
        if (await self._requests.log_end()).identity != self._run["log"]:
            detail = "the log was recreated or restored; a rerun appends the records that it lacks"
            raise NotFound(own_problem("no-such-log", f"{self._requests.action}: {detail}", 404))

    def start_afresh_if_other(self, following: Sequence[bytes]) -> None:
        """Input that differs from its first record on replaces an abandoned position."""
        is_other = self._own["count"] == 0 and self._after(following).get("first") != self._stored.get("first")
        if self._is_abandoned and is_other:
            self._stored = {**self._run, **self._own}

    def pass_records(self, records: Sequence[bytes]) -> None:
        """Passes records that are in the log, and refuses them if another run has stored different ones."""
        self._own = self._after(records)
        # A position of release 0.16.0 has no times, even if its input had them.
        is_other = any(
            self._own.get(name) != self._stored[name] for name in ("checksum", "times") if name in self._stored
        )
        if self.skip_count == 0 and is_other:
            raise self._other_input_error()

    def check_announced(self, record: bytes) -> None:
        if self._after([record])["checksum"] != self._stored["next"]["checksum"]:
            raise self._other_input_error()

    def check_end_of_input(self) -> None:
        self.start_afresh_if_other([])
        if self.skip_count > 0 or self.announced is not None:
            raise self._other_input_error()

    async def finish(self) -> None:
        """Begins the ten minutes of a finished import. Its records are in the log, whatever becomes of this."""
        if "first" in self._stored:
            put = self._put(self._fields("log", "count", "checksum", "times"))
            with contextlib.suppress(Error):
                await self._requests.send(lambda: self._requests.steps.transaction([put]))

    def advance(self, records: Sequence[bytes]) -> Put:
        return self._put(self._after(records))

    def announce(self, record: bytes, number: WriteNumber) -> Put:
        after = self._after([record])
        announced = {"clientId": number.client_id, "sequence": number.sequence, "checksum": after["checksum"]}
        return self._put({**self._own, "first": after["first"], "next": announced})

    def committed(self, put: Put, revision: int) -> None:
        self._stored, self.revision = json.loads(put.value), revision
        self._own = self._fields("count", "checksum", "first", "times")
        self._is_abandoned = False

    def _fields(self, *names: str) -> dict[str, Any]:
        return {name: self._stored[name] for name in names if name in self._stored}

    def _put(self, fields: dict[str, Any]) -> Put:
        return Put(self._key, json.dumps({**self._run, **fields}), self.revision, ttl=_position_ttl(fields))

    def _after(self, records: Sequence[bytes]) -> dict[str, int]:
        after = {**self._own, "count": self._own["count"] + len(records)}
        for record in records:
            after["checksum"] = zlib.crc32(record, zlib.crc32(len(record).to_bytes(4, "big"), after["checksum"]))
            after.setdefault("first", after["checksum"])
            if isinstance(record, TimedBytes):
                time_ms = (record.time - UNIX_EPOCH) // timedelta(milliseconds=1)
                after["times"] = zlib.crc32(time_ms.to_bytes(8, "big"), after.get("times", 0))
        return after

    def _other_input_error(self) -> Error:
        detail = "the input differs from that of an earlier run with this idempotency key"
        advice = "repeat that input, or use a new key"
        return Error(own_problem("key-of-another-request", f"{self._requests.action}: {detail}; {advice}", 422))
