"""A running checksum of the records that a consumer has passed.

In another cluster, after a restore or an import, it shows whether the log of the same name has the same records. Its
marks are at about doubling distances before the position, so that it can be verified after a trim.
"""

from __future__ import annotations

import functools
import zlib
from collections.abc import Sequence

from .._base._errors import Error
from .._base._results import Record
from .._data._operations import Operations

#: Pairs of an offset and the checksum of the records before it, oldest first. The last one is at the position.
Marks = tuple[tuple[int, int], ...]

# How much of the log is read to verify a history: at a consumer's start, and for a listing or a new history.
THOROUGH_BYTES = 8 * 1_048_576
BRIEF_BYTES = 65_536
_RECORD_OVERHEAD_BYTES = 128
# Small records may follow records of 1 MiB, and one read must fit in a small machine's memory.
_STEP_RECORDS_MAX = 64
# No verification reads further back.
_DISTANCE_MAX = THOROUGH_BYTES // _RECORD_OVERHEAD_BYTES


def _with_record(checksum: int, record: Record) -> int:
    return zlib.crc32(record.data, zlib.crc32(len(record.data).to_bytes(4, "big"), checksum))


def memory_of(record: Record) -> int:
    return len(record.data) + _RECORD_OVERHEAD_BYTES


def extend_history(history: Marks, records: Sequence[Record]) -> Marks:
    """`records` are consecutive, and begin at the history's last mark."""
    if not records:
        return history
    marks = list(history) or [(records[0].offset, 0)]
    for record in records:
        marks.append((record.offset + 1, _with_record(marks[-1][1], record)))
    end = marks[-1][0]
    return tuple(
        (offset, checksum)
        for index, (offset, checksum) in enumerate(marks)
        if end - offset <= _DISTANCE_MAX and (index == 0 or end - offset <= 2 * (offset & -offset))
    )


def parse_history(value: object, offset: int) -> Marks:
    """Returns no marks unless `value` is a history that ends at `offset`. Absent in data written before 0.11.0."""
    if not isinstance(value, list) or not value:
        return ()
    for mark in value:
        if not (isinstance(mark, list) and len(mark) == 2 and all(type(item) is int and item >= 0 for item in mark)):
            return ()
    return tuple((at, checksum) for at, checksum in value) if value[-1][0] == offset else ()


async def _read_end(operations: Operations, log: str, low: int, high: int, budget_bytes: int) -> list[Record]:
    """Reads about `budget_bytes` at the end of a range. Returns what it has if some records are gone."""
    records: list[Record] = []
    while high > low and budget_bytes > 0:
        first = max(low, high - min(_STEP_RECORDS_MAX, max(1, len(records))))
        try:
            batch = await operations.read(log, first, high - first)
        except Error as error:
            if error.reason not in ("trimmed-away", "no-such-log", "records-lost"):
                raise
            break
        if len(batch) != high - first:
            break
        budget_bytes -= sum(map(memory_of, batch))
        records, high = batch + records, first
    return records


async def read_history(operations: Operations, log: str, low: int, high: int) -> Marks:
    """The history of a position that was not reached by consuming, such as one that a seek has set."""
    return extend_history((), await _read_end(operations, log, low, high, BRIEF_BYTES))


async def matches_history(operations: Operations, log: str, start: int, history: Marks, budget_bytes: int) -> bool:
    """False if the records before the last mark contradict the history. `start` is the log's oldest offset."""
    high, expected = history[-1]
    low = next(offset for offset, _ in history if offset >= start)
    records = await _read_end(operations, log, low, high, budget_bytes)
    first, checksum = next(mark for mark in history if mark[0] >= high - len(records))
    return functools.reduce(_with_record, (one for one in records if one.offset >= first), checksum) == expected
