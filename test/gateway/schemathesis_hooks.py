"""Keeps Schemathesis from waiting for streams and locks, and checks that valid requests are accepted."""

import re
from collections.abc import Callable
from typing import Any

import schemathesis

NUMBERING = ("client-id", "sequence", "Bramble-Client-Id", "Bramble-Sequence")
PUNCTUATED = ("Bramble-Token", "If-None-Match")
PARKED = ("retryParkedJobs", "dropParkedJobs")
LOCK_NAME_CHARACTERS_MAX = 64


class Request:
    """A generated request, with its parameters and the fields of its body under their names."""

    def __init__(self, case: Any, sent: bytes | str | None) -> None:
        self.operation: str = case.operation.definition.raw["operationId"]
        self.body = case.body
        self.is_utf8 = not isinstance(sent, bytes) or sent.decode(errors="ignore").encode() == sent
        self.fields: dict[str, Any] = case.body if isinstance(case.body, dict) else {}
        self.values: dict[str, Any] = {**case.path_parameters, **case.query, **case.headers}

    def has(self, *names: str) -> bool:
        return any(name in self.values for name in names)

    def is_on(self, switch: str) -> bool:
        return str(self.values.get(switch, False)).lower() not in ("false", "0", "no")

    def writes(self) -> list[dict[str, Any]]:
        return self.body if isinstance(self.body, list) else self.fields.get("writes", [])


# The rules that OpenAPI cannot express: between parameters, against the state, and on durations and encodings. A refusal
# is excused only if its `reason` has a rule here that the request can have broken.
RULES: dict[str, list[Callable[[Request], bool]]] = {
    "bad-request": [
        lambda r: r.is_on("bound") and not r.has("Bramble-Token"),
        lambda r: r.has("Idempotency-Key") and r.has("If-Match", "If-None-Match"),
        lambda r: not r.values.get("Bramble-Client", "").isascii(),
        lambda r: any("encoding" in write for write in r.writes()),
        lambda r: r.operation == "listKeys" and r.has("since", "Last-Event-ID"),
        lambda r: r.operation == "readLog" and r.has("last") and r.has("from"),
        lambda r: r.operation == "readLog" and (r.is_on("reverse") or r.is_on("report-gaps")),
        lambda r: r.operation == "readLog" and r.is_on("follow") and r.values.get("as", "json") == "json",
        lambda r: r.operation in ("renewLease", "releaseLease") and r.fields.keys() - {"token", "lock"} != set(),
        lambda r: r.operation in PARKED and r.fields.get("all", False) == ("offsets" in r.fields),
    ],
    "bad-keep": [lambda r: r.has("keep-age")],
    "bad-name": [lambda r: r.has("queue") and len(f"{r.values['log']}:workers:{r.values['queue']}") > LOCK_NAME_CHARACTERS_MAX],
    "bad-range": [lambda r: r.operation == "deleteLog" and r.has("before")],
    "bad-size": [lambda r: len(r.writes()) > 128],
    "bad-slots": [lambda r: r.is_on("shared") and r.has("slots")],
    "bad-time": [lambda r: r.has("time") or any("time" in write for write in r.writes())],
    "bad-ttl": [lambda r: r.has("ttl")],
    "bad-value": [lambda r: r.operation == "putKey" and not r.is_utf8],
    "lease-of-another-lock": [lambda r: r.has("lease")],
    "lease-of-another-mode": [lambda r: r.has("lease")],
    "malformed": [
        lambda r: any(write.get("bound") for write in r.writes()) and not r.has("Bramble-Token"),
        lambda r: r.operation == "getBatchProgress" and r.has("from"),
        lambda r: r.fields.get("attempts", 0) > 1_000_000,
        lambda r: r.fields.get("retryDelayMs", 0) > 86_400_000,
        lambda r: not -(2**31) <= (r.fields.get("exitCode") or 0) <= 2**32,
    ],
}


@schemathesis.hook
def before_call(context, case, kwargs):
    query = case.query
    operation = case.operation.definition.raw["operationId"]
    # A generated client id is unknown, and the coverage phase cannot generate a header with punctuation. Either would get
    # every write refused before it reaches anything else, so they stay only in the cases that vary them.
    varied = getattr(case.meta.phase.data, "parameter", None)
    if case.meta.generation.mode.is_positive or varied not in (None, *NUMBERING, *PUNCTUATED):
        for name in NUMBERING:
            query.pop(name, None)
            case.headers.pop(name, None)
        for name in PUNCTUATED:
            if case.headers.get(name) == "0":
                del case.headers[name]
    # The gateway takes what HTTP libraries send in place of no body for none, so another wrong type replaces those.
    is_optional = not case.operation.definition.raw.get("requestBody", {}).get("required")
    if is_optional and case.media_type == "application/json" and case.body in (None, [], ""):
        case.body = 0
    if operation == "listKeys" and query.get("as") == "events":
        query["as"] = "jsonl"
    if operation == "readLog" and (query.get("as") == "events" or "follow" in query):
        if str(query.get("limit", 0)).isdigit():
            query["limit"] = 0
    if operation in ("acquireLease", "getBatchProgress") and re.fullmatch(r"\d+(\.\d{1,6})?(ms|s|m|h)", str(query.get("wait", "1s"))):
        query["wait"] = "0s"


@schemathesis.check
def valid_request_is_accepted(context, response, case):
    if case.meta.generation.mode.is_positive and response.status_code == 400:
        problem, request = response.json(), Request(case, response.request.body)
        is_excused = any(may_break(request) for may_break in RULES.get(problem["reason"], []))
        assert is_excused, f"Refused a valid request with {problem['reason']}: {problem['detail']}"
