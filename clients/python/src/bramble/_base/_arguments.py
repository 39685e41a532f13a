"""Checks the caller's arguments and encodes them for a request."""

from __future__ import annotations

import math
import operator
from collections.abc import Mapping
from datetime import UTC, datetime
from urllib.parse import quote

from ._errors import Error, own_problem


def body_of(data: object, name: str) -> bytes:
    if isinstance(data, str):
        return data.encode("utf-8")
    if isinstance(data, (bytes, bytearray, memoryview)):
        return bytes(data)
    raise TypeError(f"{name} must be str or bytes, not {type(data).__name__}")


def text_of(text: object, name: str) -> str:
    if not isinstance(text, str):
        raise TypeError(f"{name} must be str, not {type(text).__name__}")
    return text


def milliseconds_of(seconds: float, name: str) -> int:
    if isinstance(seconds, bool) or not hasattr(seconds, "__float__"):
        raise TypeError(f"{name} must be a number of seconds, not {type(seconds).__name__}")
    if not 0 <= seconds < math.inf:
        raise ValueError(f"{name} must be a finite number of seconds from 0, not {seconds}")
    return round(seconds * 1000)


def duration_of(seconds: float | None, name: str) -> str | None:
    return None if seconds is None else f"{milliseconds_of(seconds, name)}ms"


def instant_of(time: datetime | None, name: str) -> str | None:
    """A datetime without a time zone is in local time, as for `datetime.timestamp`."""
    if time is None:
        return None
    if not isinstance(time, datetime):
        raise TypeError(f"{name} must be a datetime, not {type(time).__name__}")
    return time.astimezone(UTC).isoformat()


def condition_of(revision: int | None) -> dict[str, str]:
    if revision is None:
        return {}
    return {"If-None-Match": "*"} if revision == 0 else {"If-Match": f'"{operator.index(revision)}"'}


def has_dot_segment(name: str) -> bool:
    """A proxy may resolve "." and ".." in a path, even encoded ones, and so send the request to another route."""
    return isinstance(name, str) and not {".", ".."}.isdisjoint(name.split("/"))


def excerpt(name: str) -> str:
    """An invalid name that is long or has several lines is probably a value in the wrong place, and may be a secret."""
    lines = name.splitlines()
    return name if len(name) <= 64 and len(lines) <= 1 else lines[0][:10] + "…"


def path_of(collection: str, name: str) -> str:
    """The path of a key, log or lock."""
    text_of(name, "the name of a key, log or lock")
    is_dotted_lock = collection == "locks" and has_dot_segment(name) and not name.startswith(".")
    if not name or (has_dot_segment(name) and not is_dotted_lock):
        reason = "bad-key" if collection == "kv" else "bad-name"
        raise Error(own_problem(reason, f"{excerpt(name)!r} is not a valid name of a key, log or lock", 400))
    # Some proxies refuse an encoded slash, and others merge two slashes. So only such names encode theirs.
    keeps_slashes = collection != "logs" and "" not in name.split("/") and not is_dotted_lock
    return f"/v1/{collection}/{quote(name, safe='/' if keeps_slashes else '')}"


def with_query(path: str, query: Mapping[str, object]) -> str:
    """Appends parameters. None and False are left out."""
    for name, value in query.items():
        if value is not None and value is not False:
            text = "true" if value is True else quote(str(value), safe="")
            path += f"{'&' if '?' in path else '?'}{name}={text}"
    return path


def header_lines(headers: Mapping[str, str]) -> bytes:
    for name, value in headers.items():
        if not value.isprintable():
            # The value may be a secret, so the message leaves it out.
            raise ValueError(f"the value for the header {name} contains a control character")
    return "".join(f"{name}: {value}\r\n" for name, value in headers.items()).encode("utf-8")
