"""The errors that the client raises, and the problem details (RFC 9457) inside them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any


class Error(Exception):
    """A request failed.

    `reason` names the cause for programs, `status` is the HTTP status or None, and `problem` is the whole response.
    `may_have_happened` is False only if the request certainly had no effect.
    """

    def __init__(self, problem: Mapping[str, Any]) -> None:
        super().__init__(problem.get("detail") or problem.get("title") or "refused")
        self.problem: dict[str, Any] = dict(problem)
        self.status: int | None = problem.get("status")
        self.reason: str = problem.get("reason", "none")
        self.may_have_happened: bool = problem.get("mayHaveHappened", True)

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.problem,), self.__dict__


class OutcomeUnknown(Error):
    """A write was sent, and no response says whether it was executed. It may still be executed later."""


class Unavailable(Error, ConnectionError):
    """No gateway could serve the request within the timeout. The request had no effect."""


class AccessDenied(Error):
    """The API token is missing or unknown, or does not allow the request."""


class NotFound(Error):
    """The key, log or lock does not exist."""


class ComparisonFailed(Error):
    """The key does not have the expected revision or value."""


class LockLost(Error):
    """The lock has ended. Another client may hold it by now."""


class LockTimeout(Error):
    """A `with` statement or a campaign did not get its lock within `wait` seconds."""


class ClockError(Error):
    """A periodic job was not run: the clock is outside the years 2026 to 2099, or before the last 16 periods run."""


class Stopped(Error):
    """The call's `stop` event was set before the call had succeeded."""


class TimeLimitExceeded(Error):
    """A job or a record handler exceeded its `time_limit`, so its work does not count as done."""


def own_problem(reason: str, detail: str, status: int | None = None, *, in_doubt: bool = False) -> dict[str, Any]:
    """Problem details for a failure that no gateway reported."""
    return {"status": status, "code": None, "reason": reason, "detail": detail, "mayHaveHappened": in_doubt}


def refusal(problem: Mapping[str, Any]) -> Error:
    """The error for a request that had no effect."""
    status = problem.get("status")
    kind: type[Error] = Error
    if problem["reason"] == "proxy":
        pass  # A proxy's status says nothing about keys or API tokens.
    elif status in (401, 403):
        kind = AccessDenied
    elif status == 404 and problem["reason"] != "no-such-route":
        kind = NotFound
    elif status == 412:
        kind = ComparisonFailed
    return kind(dict(problem, mayHaveHappened=False))
