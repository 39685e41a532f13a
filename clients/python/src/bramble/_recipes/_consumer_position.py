"""A consumer's stored position, and how it relates to the log that has the name now."""

from __future__ import annotations

import functools
import re
from collections.abc import Callable, Sequence
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

from .._base._errors import Error
from .._base._results import Record
from .._data._operations import Operations, period_of
from ._consumer_history import Marks, extend_history, matches_history, parse_history, read_history
from ._recipe_layout import OPTIONAL_NUMBER, parse_value, to_json

_CHECKSUM_BYTES = 256


class Position(NamedTuple):
    #: The next record to consume.
    offset: int
    #: CLUSTER.LOG_ID, or empty in a position that was stored before the servers reported it.
    identity: str
    #: Of the previous record. It alone verifies a position that has no history.
    checksum: int | None = None
    #: Verifies the position in another cluster, where the log has another identity.
    history: Marks = ()

    def after(self, records: Sequence[Record]) -> Position:
        """`records` are at least one, and begin at this position."""
        last, history = records[-1], extend_history(self.history, records)
        return Position(last.offset + 1, last.id.partition("@")[2], checksum_of(last.data), history)

    def stored_by(self, token: int | None) -> str:
        """The token makes the value unique, so that a writer recognizes its own write after an unknown outcome."""
        cursor = f"{self.offset}@{self.identity}"
        return to_json({"cursor": cursor, "checksum": self.checksum, "token": token, "history": self.history})

    def forms(self, token: int | None) -> list[str]:
        """The stored position, and then ever shorter forms for a full table of values, which verify less."""
        cursor = f"{self.offset}@{self.identity}"
        shorter = (to_json({"cursor": cursor, "checksum": each, "token": token}) for each in (self.checksum, None))
        return [self.stored_by(token), *shorter]


def parse_position(text: str | None) -> Position | None:
    stored = parse_value(text, {"cursor": (str,), "checksum": OPTIONAL_NUMBER})
    if stored is None or not (match := re.fullmatch(r"(\d{1,15})@([\w.]*)", stored["cursor"], re.ASCII)):
        return None
    return Position(int(match[1]), match[2], stored["checksum"], parse_history(stored.get("history"), int(match[1])))


@functools.lru_cache(maxsize=256)
def _crc32c_of_byte(value: int) -> int:
    for _ in range(8):
        value = (value >> 1) ^ (0x82F63B78 if value & 1 else 0)
    return value


def checksum_of(data: bytes) -> int:
    """The CRC-32C of the end of a record."""
    crc = 0xFFFFFFFF
    for byte in data[-_CHECKSUM_BYTES:]:
        crc = (crc >> 8) ^ _crc32c_of_byte((crc ^ byte) & 0xFF)
    return crc ^ 0xFFFFFFFF


async def position_at(
    operations: Operations, log: str, where: str | datetime, on_gap: Callable[[Error], object] | None = None
) -> Position:
    """The position of the oldest retained record ("start"), of the next record to be appended ("end"), or at a time."""
    if isinstance(where, datetime):
        return await _position_at_time(operations, log, where.astimezone(UTC), on_gap)
    return _position_after(await operations._id_before(log, 0 if where == "end" else None))


async def _position_at_time(
    operations: Operations, log: str, since: datetime, on_gap: Callable[[Error], object] | None
) -> Position:
    """The first record with at least this time, or the end.

    A leader whose clock was in the future must not send every later consumer back to its records. So records that are
    in the future by this machine's clock are passed over if the next record that is not has a time before `since`.
    """
    until = max(datetime.now(UTC), since) + timedelta(milliseconds=1)
    start = None
    while True:
        after, _ = await operations._read_page(
            log, {"as": "jsonl", "from": start, "limit": 0, **period_of(since, None)}, on_gap
        )
        position = _position_after(after)
        following = await operations.read(log, position.offset, 1, until=until, on_gap=on_gap)
        if not following or (following[0].time or since) >= since:
            return position
        start = following[0].offset + 1


def _position_after(after: str) -> Position:
    offset, _, identity = after.partition("@")
    return Position(int(offset) + 1, identity)


async def with_history(operations: Operations, log: str, position: Position) -> Position:
    """Gives a position that has no history one from the records before it."""
    if position.history or position.offset == 0:
        return position
    start = await position_at(operations, log, "start")
    return position._replace(history=await read_history(operations, log, start.offset, position.offset))


async def locate(operations: Operations, log: str, stored: Position, budget_bytes: int) -> tuple[str, Position]:
    """Returns "ok" and the position to continue at, or else "trimmed" or "log-replaced" and the start of the log."""
    start = await position_at(operations, log, "start")
    is_same_log = stored.identity in (start.identity, "")
    if not is_same_log and stored.identity.partition(".")[0] == start.identity.partition(".")[0]:
        return "log-replaced", start
    if stored.offset < start.offset:
        return "trimmed", start
    if is_same_log:
        return "ok", stored
    # The position comes from a backup or an import. It is valid if this log has the records that the consumer passed.
    if stored.offset > (await position_at(operations, log, "end")).offset:
        return "log-replaced", start
    if stored.offset > start.offset and stored.checksum is not None:
        previous = await operations.read(log, stored.offset - 1, 1)
        if previous and checksum_of(previous[0].data) != stored.checksum:
            return "log-replaced", start
    if stored.history and not await matches_history(operations, log, start.offset, stored.history, budget_bytes):
        return "log-replaced", start
    return "ok", stored._replace(identity=start.identity)
