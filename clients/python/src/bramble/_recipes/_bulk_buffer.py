"""The records that the caller's thread or task has read ahead of the bulk writer's."""

from __future__ import annotations

import math
from collections.abc import Callable
from datetime import datetime

from .._base._runtime import Flag, Runtime

RECORD_BYTES_MAX = 1_048_576
_BULK_BATCH_BYTES_MAX = RECORD_BYTES_MAX // 4
_BUFFERED_RECORDS_MAX = 2048


class TimedBytes(bytes):
    """A record whose writer has given it a time."""

    time: datetime


class RecordBuffer:
    """One side adds and the other drops. Each changes only its own counter, so threads need no mutex."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._records: list[bytes] = []
        self._added_bytes = 0
        self._dropped_bytes = 0
        self._waiting: dict[str, Flag] = {}
        self._has_ended = False
        self.is_closed = False

    @property
    def is_full(self) -> bool:
        size = self._added_bytes - self._dropped_bytes
        return len(self._records) >= _BUFFERED_RECORDS_MAX or size >= 2 * _BULK_BATCH_BYTES_MAX

    def add(self, record: bytes) -> None:
        self._added_bytes += len(record)
        self._records.append(record)
        if len(self._records) <= 1:
            self._wake("writer")

    def end(self) -> None:
        """No record follows."""
        self._has_ended = True
        self._wake("writer")

    def close(self) -> None:
        """Ends the waits of both sides for good."""
        self.is_closed = True
        self._wake("writer")
        self._wake("reader")

    async def wait_for_room(self) -> None:
        await self._wait("reader", lambda: not self.is_full)

    async def has_more(self) -> bool:
        """Waits for a record. Returns False at the end of the input, or after `close`."""
        await self._wait("writer", lambda: self._has_ended or bool(self._records))
        return bool(self._records) and not self.is_closed

    def peek(self, count_max: int) -> list[bytes]:
        """The next batch, which stays in the buffer. A record that exceeds the size of a batch is alone."""
        records = self._records[:count_max]
        size = 0
        for count, record in enumerate(records):
            size += len(record)
            if count > 0 and size > _BULK_BATCH_BYTES_MAX:
                return records[:count]
        return records

    def drop(self, count: int) -> None:
        self._dropped_bytes += sum(map(len, self._records[:count]))
        del self._records[:count]
        self._wake("reader")

    async def _wait(self, side: str, is_ready: Callable[[], bool]) -> None:
        while True:
            flag = self._waiting[side] = self._runtime.flag()
            try:
                if self.is_closed or is_ready():
                    return
                await flag.wait(math.inf)
            finally:
                del self._waiting[side]

    def _wake(self, side: str) -> None:
        if (flag := self._waiting.get(side)) is not None:
            flag.set()
