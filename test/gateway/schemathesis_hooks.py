"""Keeps Schemathesis from waiting for streams and locks, and checks that valid requests are accepted."""

import re

import schemathesis

NUMBERING = ("client-id", "sequence", "Bramble-Client-Id", "Bramble-Sequence")
PUNCTUATED = ("Bramble-Token", "If-None-Match")
# The rules that OpenAPI cannot express: between parameters, against the state, and on durations and encodings.
RELATIONS = re.compile(
    "not both|together|differ|needs as=events|needs the lock|JSON array has an end|one entity tag"
    "|Give .offsets. or|after its end|is too long|not that of a worker|not an integer from"
    "|its next record|lease holds or awaits|the lease belongs to lock|milliseconds, at least|at most 596h|not valid base64|text in UTF-8"
    "|or a whole grant|another lease than the path|consecutive appends to one log count as one"
)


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
        detail = response.json()["detail"]
        assert RELATIONS.search(detail), f"Refused a valid request: {detail}"
