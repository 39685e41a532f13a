"""The writes that a transaction consists of."""

from __future__ import annotations

import base64
import json
from collections.abc import Iterable
from typing import NamedTuple, Union

from .._base._arguments import body_of, milliseconds_of


class Put(NamedTuple):
    """Sets a key. The fields mean the same as the arguments of `Client.put`."""

    key: str
    value: str | bytes
    revision: int | None = None
    bound: bool = False
    ttl: float | None = None


class Delete(NamedTuple):
    """Deletes a key. With `revision`, the key must have that revision."""

    key: str
    revision: int | None = None


class CompareAndSwap(NamedTuple):
    """Sets a key whose value is `expect`. With None, the key must be absent."""

    key: str
    expect: str | bytes | None
    value: str | bytes


class Add(NamedTuple):
    """Adds to the integer in a key. An absent key counts as 0."""

    key: str
    number: int = 1


class Append(NamedTuple):
    """Appends a record to a log."""

    log: str
    data: str | bytes


Write = Union[Put, Delete, CompareAndSwap, Add, Append]


def transaction_body(writes: Iterable[Write]) -> bytes:
    return json.dumps([_write_json(write) for write in writes], ensure_ascii=False).encode("utf-8")


def _write_json(write: Write) -> dict[str, object]:
    if isinstance(write, Put):
        ttl_ms = None if write.ttl is None else milliseconds_of(write.ttl, "ttl")
        options = _given(ifRevision=write.revision, bound=write.bound or None, ttlMs=ttl_ms)
        return {"put": write.key, "value": _text(write.value, "value"), **options}
    if isinstance(write, Delete):
        return {"delete": write.key, **_given(ifRevision=write.revision)}
    if isinstance(write, CompareAndSwap):
        expect = None if write.expect is None else _text(write.expect, "expect")
        return {"cas": write.key, "expect": expect, "value": _text(write.value, "value")}
    if isinstance(write, Add):
        return {"add": write.key, "by": write.number}
    if isinstance(write, Append):
        data = base64.b64encode(body_of(write.data, "data")).decode("ascii")
        return {"append": write.log, "data": data, "encoding": "base64"}
    raise TypeError(f"a write must be Put, Delete, CompareAndSwap, Add or Append, not {type(write).__name__}")


def _given(**options: object) -> dict[str, object]:
    return {name: value for name, value in options.items() if value is not None}


def _text(value: str | bytes, name: str) -> str:
    return body_of(value, name).decode("utf-8")
