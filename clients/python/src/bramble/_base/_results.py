"""The values that the client returns, and how they are read from the gateway's JSON."""

from __future__ import annotations

import base64
from collections.abc import Mapping
from datetime import datetime
from typing import Any, ClassVar, NamedTuple, Self


class Entry(NamedTuple):
    """The value of a key and its revision. An absent key is (None, 0)."""

    value: str | None
    revision: int


class _WithAttributes:
    """Gives a named tuple fields that are not items, so that the number of items to unpack stays the same."""

    _attributes: ClassVar[tuple[str, ...]]

    def _asdict(self) -> dict[str, Any]:
        items = super()._asdict()  # type: ignore[misc]
        return {**items, **{name: getattr(self, name) for name in self._attributes}}

    def _replace(self, /, **changes: Any) -> Self:
        attributes = {name: changes.pop(name, getattr(self, name)) for name in self._attributes}
        copy: Self = super()._replace(**changes)  # type: ignore[misc]
        vars(copy).update(attributes)
        return copy

    __replace__ = _replace

    def __repr__(self) -> str:
        fields = ", ".join(f"{name}={value!r}" for name, value in self._asdict().items())
        return f"{type(self).__name__}({fields})"


class _ChangeFields(NamedTuple):
    key: str
    value: str | None
    revision: int | None


class Change(_WithAttributes, _ChangeFields):
    """A change of a key. `value` is None for a deletion. `revision` is None if the servers have compacted it.

    To resume after it, pass `cursor` to `watch` as `since`. From cluster version 7 on, it names the cluster as well as
    the revision. It is None if `revision` is, and is not an item of the tuple.
    """

    _attributes = ("cursor",)
    cursor: str | None = None

    def __new__(cls, key: str, value: str | None, revision: int | None, cursor: str | None = None) -> Change:
        change = super().__new__(cls, key, value, revision)
        change.cursor = cursor
        return change


class _RecordFields(NamedTuple):
    log: str
    offset: int
    data: bytes
    id: str


class Record(_WithAttributes, _RecordFields):
    """A record of a log. To resume after it, pass `id` to `follow` as `after`, which fails if the log was recreated.

    `time` is in UTC: the one that its writer gave it, or else the leader's clock at its append. It is None for a record
    from before cluster version 6. It is not an item of the tuple, but `repr`, `_asdict` and `_replace` keep it.
    """

    _attributes = ("time",)
    time: datetime | None = None

    def __new__(cls, log: str, offset: int, data: bytes, id: str, time: datetime | None = None) -> Record:
        record = super().__new__(cls, log, offset, data, id)
        record.time = time
        return record

    @property
    def text(self) -> str:
        """The data, decoded as UTF-8."""
        return self.data.decode("utf-8")


class _LogFields(NamedTuple):
    name: str
    guard: str | None
    start: int
    end: int
    bytes: int
    keep_bytes: int | None
    keep_age: float | None


class LogInfo(_WithAttributes, _LogFields):
    """A log. It retains the offsets from `start` up to, but not including, `end`. `keep_age` is in seconds.

    `first_time` and `last_time` are the `time` of its first and its last record, or None. As in `Record`, they are not
    items of the tuple.
    """

    _attributes = ("first_time", "last_time")
    first_time: datetime | None = None
    last_time: datetime | None = None


class Holder(NamedTuple):
    """A holder of a lock. `ttl` and `remaining` describe its lease, in seconds."""

    client: str | None
    token: int
    mode: str
    ttl: float
    remaining: float | None


class Waiter(NamedTuple):
    """A client that waits for a lock."""

    client: str | None
    mode: str


class LockInfo(NamedTuple):
    """A lock that is held or waited for. The first of `waiters` gets it next."""

    name: str
    holders: tuple[Holder, ...]
    waiters: tuple[Waiter, ...]


class Fence(NamedTuple):
    """A lock's name and fencing token. Another process can pass it to writes as `lock`."""

    name: str
    token: int


def record_from(json: Mapping[str, Any], event_id: str | None) -> Record:
    data = base64.b64decode(json["data"]) if json.get("encoding") == "base64" else json["data"].encode("utf-8")
    return Record(json["log"], json["offset"], data, event_id or str(json["offset"]), _time_from(json.get("time")))


def log_info_from(json: Mapping[str, Any]) -> LogInfo:
    keep = json.get("keep") or {}
    keep_age = seconds_of(keep.get("ageMs"))
    info = LogInfo(json["log"], json["guard"], json["start"], json["count"], json["bytes"], keep.get("bytes"), keep_age)
    info.first_time, info.last_time = _time_from(json.get("firstTime")), _time_from(json.get("lastTime"))
    return info


def _time_from(text: str | None) -> datetime | None:
    return None if text is None else datetime.fromisoformat(text)


def lock_info_from(json: Mapping[str, Any]) -> LockInfo:
    holders = tuple(
        Holder(one.get("client"), one["token"], one["mode"], one["ttlMs"] / 1000, seconds_of(one.get("remainingMs")))
        for one in json["holders"]
    )
    return LockInfo(json["lock"], holders, tuple(Waiter(one.get("client"), one["mode"]) for one in json["queue"]))


def seconds_of(milliseconds: float | None) -> float | None:
    return None if milliseconds is None else milliseconds / 1000
