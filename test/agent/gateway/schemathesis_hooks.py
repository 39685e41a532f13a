"""Keeps Schemathesis from waiting for streams and locks, and checks that valid requests are accepted."""

import re

import schemathesis

# The rules that relate parameters to each other or to the cluster's state. OpenAPI cannot express them.
RELATIONS = re.compile(
    "not both|together|differ|needs as=events|needs the lock|JSON array has an end|one entity tag"
)


@schemathesis.hook
def before_call(context, case, kwargs):
    query = case.query
    operation = case.operation.definition.raw["operationId"]
    if operation == "listKeys" and query.get("as") == "events":
        query["as"] = "jsonl"
    if operation == "readLog" and (query.get("as") == "events" or "follow" in query):
        if str(query.get("limit", 0)).isdigit():
            query["limit"] = 0
    if operation == "acquireLease" and re.fullmatch(r"\d+(\.\d{1,6})?(ms|s|m|h)", str(query.get("wait", "1s"))):
        query["wait"] = "0s"


@schemathesis.check
def valid_request_is_accepted(context, response, case):
    if case.meta.generation.mode.is_positive and response.status_code == 400:
        detail = response.json()["detail"]
        assert RELATIONS.search(detail), f"Refused a valid request: {detail}"
