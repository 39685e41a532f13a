"""The verbs that write keys: as the tuples that a transaction consists of, and as methods of both clients.

tests/test_verbs.py compares both with the gateway's OpenAPI description.
"""

from __future__ import annotations

import base64
import json
from collections.abc import Iterable
from datetime import datetime
from typing import Any, NamedTuple, get_args

from .._base._arguments import (
    body_of,
    condition_of,
    duration_of,
    has_dot_segment,
    instant_of,
    milliseconds_of,
    path_of,
    with_query,
)
from .._base._errors import Error, LockLost
from .._base._results import Fence
from .._http._gateways import Gateways, Request
from .._locks._lock import BaseLock
from ._writer import Writer, numbered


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
    """Adds to the integer in a key. An absent key counts as 0. The key keeps its TTL and its lock."""

    key: str
    number: int = 1


# Programs unpack and compare these tuples, so a released one cannot get more fields.
class WithOptions(NamedTuple):
    """Gives a `CompareAndSwap` or an `Add` the options of `Put`, as in `WithOptions(Add("visits"), ttl=60)`."""

    write: CompareAndSwap | Add
    revision: int | None = None
    bound: bool = False
    ttl: float | None = None


class KeepLifetime(NamedTuple):
    """Lets a `Put` or a `CompareAndSwap` keep the key's TTL and lock, as in `KeepLifetime(Put("state", "done"))`."""

    write: Put | CompareAndSwap | WithOptions


class Touch(NamedTuple):
    """Resets the TTL of a key. The fields mean the same as the arguments of `Client.touch`."""

    key: str
    ttl: float
    revision: int | None = None


class Append(NamedTuple):
    """Appends a record to a log."""

    log: str
    data: str | bytes


class WithTime(NamedTuple):
    """Gives an `Append` the `time` of `Client.append`, as in `WithTime(Append("readings", "21.5"), measured_at)`."""

    write: Append
    time: datetime


Write = Put | Delete | CompareAndSwap | Add | Touch | Append | WithOptions | KeepLifetime | WithTime


def transaction_body(writes: Iterable[Write]) -> bytes:
    return json.dumps([_write_json(write) for write in writes], ensure_ascii=False).encode("utf-8")


def transaction_request(writes: Iterable[Write]) -> Request:
    return Request("POST", "/v1/writes", {"Content-Type": "application/json"}, transaction_body(writes))


def _write_json(write: Write) -> dict[str, object]:
    if isinstance(write, Put):
        return {"put": write.key, "value": _text(write.value, "value"), **_put_options(write)}
    if isinstance(write, Delete):
        return {"delete": write.key, **_given(ifRevision=write.revision)}
    if isinstance(write, CompareAndSwap):
        expect = None if write.expect is None else _text(write.expect, "expect")
        return {"cas": write.key, "expect": expect, "value": _text(write.value, "value")}
    if isinstance(write, Add):
        return {"add": write.key, "by": write.number}
    if isinstance(write, WithOptions):
        if not isinstance(write.write, (CompareAndSwap, Add)):
            raise TypeError(f"WithOptions takes a CompareAndSwap or an Add, not {type(write.write).__name__}")
        return {**_write_json(write.write), **_put_options(write)}
    if isinstance(write, KeepLifetime):
        fields = _write_json(write.write)
        if "value" not in fields:
            raise TypeError("KeepLifetime takes a Put or a CompareAndSwap; an Add always keeps the lifetime")
        return {**fields, "keepLifetime": True}
    if isinstance(write, Touch):
        return {"touch": write.key, "ttlMs": milliseconds_of(write.ttl, "ttl"), **_given(ifRevision=write.revision)}
    if isinstance(write, Append):
        data = base64.b64encode(body_of(write.data, "data")).decode("ascii")
        return {"append": write.log, "data": data, "encoding": "base64"}
    if isinstance(write, WithTime):
        if not isinstance(write.write, Append):
            raise TypeError(f"WithTime takes an Append, not {type(write.write).__name__}")
        return {**_write_json(write.write), **_given(time=instant_of(write.time, "time"))}
    *names, last = (kind.__name__ for kind in get_args(Write))
    raise TypeError(f"a write must be {', '.join(names)} or {last}, not {type(write).__name__}")


def _put_options(write: Put | WithOptions) -> dict[str, object]:
    ttl_ms = None if write.ttl is None else milliseconds_of(write.ttl, "ttl")
    return _given(ifRevision=write.revision, bound=write.bound or None, ttlMs=ttl_ms)


def _given(**options: object) -> dict[str, object]:
    return {name: value for name, value in options.items() if value is not None}


def _text(value: str | bytes, name: str) -> str:
    return body_of(value, name).decode("utf-8")


class KeyWrites:
    """A key that is not safe in a path travels in a transaction."""

    def __init__(self, gateways: Gateways) -> None:
        self._gateways = gateways
        self._writer = Writer(gateways)

    async def put(
        self,
        key: str,
        value: str | bytes,
        lock: BaseLock | Fence | None = None,
        revision: int | None = None,
        bound: bool = False,
        *,
        ttl: float | None = None,
        keep_lifetime: bool = False,
        idempotency_key: str | None = None,
    ) -> int:
        """Sets a key to UTF-8 text and returns its new revision.

        With `revision`, the key must have that revision; 0 means absent. A `bound` (ephemeral) key is deleted when
        `lock` ends. A key with a `ttl` is deleted after so many seconds. The key loses its former TTL and lock, unless
        `keep_lifetime` is set.
        """
        if has_dot_segment(key):
            put = Put(key, value, revision, bound, ttl)
            write = KeepLifetime(put) if keep_lifetime else put
            return (await self.transaction([write], lock, idempotency_key=idempotency_key))[0]
        query = {"bound": bool(bound), "ttl": duration_of(ttl, "ttl"), "keep-lifetime": bool(keep_lifetime)}
        request = Request("PUT", with_query(path_of("kv", key), query), condition_of(revision), body_of(value, "value"))
        return int(await self._write(request, "revision", lock, idempotency_key))

    async def add(
        self,
        key: str,
        number: int = 1,
        lock: BaseLock | Fence | None = None,
        *,
        revision: int | None = None,
        bound: bool = False,
        ttl: float | None = None,
        idempotency_key: str | None = None,
    ) -> int | Any:
        """Adds to the integer in a key (0 if absent). Returns the sum, or None if the API token may not read.

        The key keeps its TTL and its lock, unless `ttl` or `bound` replaces one. Those two
        and `revision` are as for `put`.
        """
        if has_dot_segment(key):
            write = WithOptions(Add(key, number), revision, bound, ttl)
            return (await self.transaction([write], lock, idempotency_key=idempotency_key))[0]
        query = {"add": str(number), "bound": bool(bound), "ttl": duration_of(ttl, "ttl")}
        request = Request("POST", with_query(path_of("kv", key), query), condition_of(revision))
        return await self._write(request, "value", lock, idempotency_key)

    async def delete(
        self,
        key: str,
        lock: BaseLock | Fence | None = None,
        revision: int | None = None,
        *,
        idempotency_key: str | None = None,
    ) -> None:
        """Deletes a key, or raises NotFound. With `revision`, the key must have that revision."""
        if has_dot_segment(key):
            await self.transaction([Delete(key, revision)], lock, idempotency_key=idempotency_key)
            return
        request = Request("DELETE", path_of("kv", key), condition_of(revision))
        await self._write(request, "revision", lock, idempotency_key)

    async def compare_and_swap(
        self,
        key: str,
        expect: str | bytes | None,
        value: str | bytes,
        lock: BaseLock | Fence | None = None,
        *,
        revision: int | None = None,
        bound: bool = False,
        ttl: float | None = None,
        keep_lifetime: bool = False,
        idempotency_key: str | None = None,
    ) -> int:
        """Sets a key whose value is `expect` (None: absent) and returns its revision, or raises ComparisonFailed.

        `revision`, `bound`, `ttl` and `keep_lifetime` are as for `put`.
        """
        swap = WithOptions(CompareAndSwap(key, expect, value), revision, bound, ttl)
        write = KeepLifetime(swap) if keep_lifetime else swap
        return (await self.transaction([write], lock, idempotency_key=idempotency_key))[0]

    async def touch(
        self,
        key: str,
        ttl: float,
        lock: BaseLock | Fence | None = None,
        *,
        revision: int | None = None,
        idempotency_key: str | None = None,
    ) -> int:
        """Makes a key expire in `ttl` seconds, or raises NotFound. Its value stays, and so does the revision returned.

        With `revision`, the key must have that revision.
        """
        return (await self.transaction([Touch(key, ttl, revision)], lock, idempotency_key=idempotency_key))[0]

    async def transaction(
        self, writes: Iterable[Write], lock: BaseLock | Fence | None = None, *, idempotency_key: str | None = None
    ) -> list[int]:
        """Executes all writes or none. Returns for each the offset (Append), the sum (Add) or the revision."""
        return list(await self._write(transaction_request(writes), "results", lock, idempotency_key))

    async def _write(
        self,
        request: Request,
        field: str,
        lock: BaseLock | Fence | None = None,
        idempotency_key: str | None = None,
        number: tuple[str, int] | None = None,
    ) -> Any:
        """Returns one field of the response. `number` is a client id and a sequence number that the caller manages."""
        if lock is not None and not isinstance(lock, (BaseLock, Fence)):
            raise TypeError(f"lock must be a Lock, an AsyncLock or a Fence, not {type(lock).__name__}")
        fence = lock.fence if isinstance(lock, BaseLock) else lock
        headers = {**request.headers, "Bramble-Token": f"{fence.name}:{fence.token}"} if fence else request.headers
        request = request._replace(headers=headers, is_write=True)
        try:
            if number is None:
                return await self._writer.send(request, lambda response: response.json()[field], idempotency_key)
            return await self._gateways.send(numbered(request, *number), lambda response: response.json()[field])
        except Error as error:
            if fence is None or error.reason != "token-not-current":
                raise
            if isinstance(lock, BaseLock):
                lock._refused(fence.token, error.problem)
            raise LockLost(error.problem) from None
