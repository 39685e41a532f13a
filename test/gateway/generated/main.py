"""Uses every route that is not a stream, through the package `api` that openapi-python-client has generated."""

import importlib
import io
import sys
from typing import Any

from api import Client, models
from api.types import File

client = Client(base_url=sys.argv[1], raise_on_unexpected_status=True)


def call(operation: str, status: int, *path: str, **parameters: Any) -> Any:
    """Prints the operation's name, and returns its parsed response."""
    module = importlib.import_module(f"api.api.default.{operation}")
    response = module.sync_detailed(*path, client=client, **parameters)
    assert response.status_code == status, (operation, response)
    print(operation)
    return response.parsed


def body(text: str) -> File:
    return File(io.BytesIO(text.encode()))


revision = call("put_key", 200, "py/a b", body=body("grün"), ttl="1h").revision
assert call("get_key", 200, "py/a b") == "grün"
call("get_key", 304, "py/a b", if_none_match=f'"{revision}"')
assert 0 < call("get_key_ttl", 200, "py/a b").ttl_ms <= 3_600_000
assert call("list_keys", 200, prefix="py/") == [models.Entry("py/a b", "grün", revision)]
client_id = call("create_client_id", 201).client_id
for _ in range(2):
    assert call("add_to_key", 200, "py/n", add=5, client_id=client_id, sequence=1).value == 5
assert call("delete_key", 412, "py/n", if_match='"1"').reason == "revision-differs"

assert call("create_log", 201, "py", keep_bytes=1000).guard is None
assert call("create_log", 200, "py").log == "py"
assert call("append", 201, "py", body=body("one")).offset == 0
writes = [
    models.PutWrite("py/b", "1", if_revision=0),
    models.CasWrite("py/c", None, "1"),
    models.DeleteWrite("py/b"),
    models.AddWrite("py/n", by=2),
    models.AppendWrite("py", "dHdv", models.AppendWriteEncoding.BASE64),
]
assert call("write", 200, body=writes).results[3:] == [7, 1]
assert call("read_log", 200, "py") == "one\ntwo\n"
assert [log.keep.bytes_ for log in call("list_logs", 200) if log.log == "py"] == [1000]
assert call("delete_log", 200, "py", before=1).before == 1

token = call("acquire_lease", 200, "a" * 32, lock="py", ttl="1m").token
assert call("acquire_lease", 202, "b" * 32, lock="py", wait="0s", ttl="1m").token is None
assert call("renew_lease", 200, "a" * 32, token=token).token == token
assert [lock.holders[0].token for lock in call("list_locks", 200) if lock.lock == "py"] == [token]
assert call("release_lease", 200, "b" * 32).lease == "b" * 32
assert call("force_release", 200, "py").lock == "py"

queue, worker = ("py", "q"), "e" * 32
token = call("join_queue", 200, *queue, worker, ttl="1m").token


def claim() -> str:
    job = call("claim_job", 200, *queue, worker, body=models.ClaimOptions(attempts=1))
    assert job.record.data == "two"
    return str(job.claim)


call("give_back_job", 200, *queue, claim())
assert call("fail_job", 200, *queue, claim(), body=models.Failure(exit_code=3)).parked
assert call("list_parked_jobs", 200, *queue).jobs[0].exit_code == 3
assert call("retry_parked_jobs", 200, *queue, body=models.JobSelection(offsets=[1])).count == 1
call("complete_job", 200, *queue, claim(), body=models.Completion(writes=[models.AddWrite("py/n", by=1)]))
assert call("drop_parked_jobs", 200, *queue, body=models.JobSelection(all_=True)).count == 0
assert call("get_batch_progress", 200, *queue).parked == 0
assert call("list_queues", 200, log="py")[0].workers[0].token == token
assert call("leave_queue", 200, *queue, worker).lease == worker
assert call("delete_queue", 200, *queue).name == "q"

assert call("browse_keys", 200, prefix="py/", contains="GRÜN").keys[0].preview == "grün"
assert call("list_recipes", 200).jobs == []
assert call("list_services", 200).jobs == []
assert call("get_recipe_metrics", 200).omitted.jobs == 0
assert call("get_token", 401).reason == "token-unknown"

assert call("get_index", 200).links["getStatus"] == "v1/status"
assert call("get_description", 200)["openapi"] == "3.1.0"
assert "class Client" in call("get_python_client", 200)
assert call("list_problems", 200).of_the_gateway[0].status == 400
assert call("get_status", 200).numbers["connections"] > 0
assert call("get_readiness", 200).ready
