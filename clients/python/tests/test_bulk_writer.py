"""The bulk writer: against a real gateway, and against a scripted one for lost responses."""

from __future__ import annotations

import asyncio
import json
import queue
import socket
import threading
import zlib
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest
from support import FakeGateway, Seen, Service, free_port, problem, response, start_gateway

import bramble
from bramble import AppendedBatch, RecordsInDoubt
from bramble._recipes._bulk_buffer import RecordBuffer
from bramble._recipes._import_position import POSITION_STEPS

WAIT_S = 60
APPENDED = response(200, {"results": [7]})


async def has_whole_input(buffer: RecordBuffer) -> bool:
    """Replaces `has_more`, so that the batches do not depend on which thread runs first."""
    await buffer._wait("writer", lambda: buffer._has_ended)
    return bool(buffer._records) and not buffer.is_closed


def texts(client: bramble.Client, log: str) -> list[str | None]:
    return [record.text for record in client.read(log)]


def test_records_keep_their_order_and_those_before_an_invalid_one_are_appended(
    client: bramble.Client, name: str
) -> None:
    client.create_log(name)
    records = [str(number) for number in range(300)]
    batches: list[AppendedBatch] = []
    with pytest.raises(bramble.Error, match="record 301: "):
        client.append_all(name, [*records, ""], on_batch=batches.append)
    assert texts(client, name) == records
    assert all(batch.start == batch.offset for batch in batches)
    assert sum(batch.size for batch in batches) == 300
    with pytest.raises(TypeError):
        client.append_all(name, "one record")


def test_a_record_leaves_while_the_iterable_blocks_and_others_get_the_lock(client: bramble.Client, name: str) -> None:
    client.create_log(name, guard=name)
    batches: queue.Queue[AppendedBatch] = queue.Queue()

    def sensor() -> Iterator[str]:
        yield "a"
        batches.get(timeout=WAIT_S)
        client.append_all(name, ["x"], name)
        yield "b"

    client.append_all(name, sensor(), name, lock_per_batch=True, on_batch=batches.put)
    assert texts(client, name) == ["a", "x", "b"]


@pytest.mark.parametrize("intruder", [[], ["x"]])
def test_a_lost_lock_ends_the_call_only_after_another_append(
    client: bramble.Client, name: str, intruder: list[str]
) -> None:
    client.create_log(name)
    batches: queue.Queue[AppendedBatch] = queue.Queue()

    def records() -> Iterator[str]:
        yield "a"
        batches.get(timeout=WAIT_S)
        client.force_release(name)
        client.append_all(name, intruder, name)
        yield "b"

    if intruder:
        with pytest.raises(bramble.LockLost):
            client.append_all(name, records(), name, on_batch=batches.put)
    else:
        client.append_all(name, records(), name, on_batch=batches.put)
    assert texts(client, name) == ["a", *(intruder or ["b"])]


def test_a_rerun_skips_its_records_and_refuses_other_input(client: bramble.Client, name: str) -> None:
    client.create_log(name)
    records = ["a", "x" * 1_048_576, "b", "c"]
    assert client.append_all(name, records[:3], idempotency_key="run") == (3, 0, 0)
    assert client.append_all(name, records, idempotency_key="run") == (1, 3, 0)
    for other in (records[:3], [*records[:3], "d", "e"]):
        with pytest.raises(bramble.Error) as refusal:
            client.append_all(name, other, idempotency_key="run")
        assert refusal.value.reason == "key-of-another-request"
    assert texts(client, name) == records
    client.delete_log(name)
    client.create_log(name)
    assert client.append_all(name, ["a"], idempotency_key="run") == (1, 0, 0)
    # The library reads and writes the same position.
    stored = json.loads(client.get(f"_bramble/imports/{name}@{zlib.crc32(b'run')}") or "")
    assert (stored["count"], stored["checksum"]) == (1, zlib.crc32(b"\0\0\0\1a"))


def abandon(client: bramble.Client, log: str, records: list[str], key: str, age: float) -> str:
    """Leaves the position of an import that failed after these records, `age` seconds ago."""
    with pytest.raises(bramble.Error):
        client.append_all(log, [*records, ""], idempotency_key=key)
    position = f"_bramble/imports/{log}@{zlib.crc32(key.encode())}"
    assert (client.ttl(position) or 0) > 30 * 86_400
    client.touch(position, 30 * 86_400 - age)
    return position


def test_an_unfinished_import_resumes_days_later_unless_its_first_record_differs(
    client: bramble.Client, name: str
) -> None:
    client.create_log(name)
    position = abandon(client, name, ["a", "b"], "resumed", 86_400)
    assert json.loads(client.get(position) or "")["first"] == zlib.crc32(b"\0\0\0\1a")
    with pytest.raises(bramble.Error, match="input differs"):
        client.append_all(name, ["a", "x"], idempotency_key="resumed")
    assert client.append_all(name, [], idempotency_key="resumed") == (0, 0, 0)
    assert client.append_all(name, ["a", "b", "c"], idempotency_key="resumed") == (1, 2, 0)
    assert (client.ttl(position) or 0) <= 660
    abandon(client, name, ["d"], "replaced", 601)
    assert client.append_all(name, ["e"], idempotency_key="replaced") == (1, 0, 0)
    abandon(client, name, ["f"], "recent", 0)
    with pytest.raises(bramble.Error, match="input differs"):
        client.append_all(name, ["g"], idempotency_key="recent")
    assert texts(client, name) == [*"abcdef"]


def test_a_new_import_deletes_abandoned_positions_beyond_the_limit(
    client: bramble.Client, url: str, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("bramble._recipes._abandoned_positions._ABANDONED_POSITIONS_MAX", 2)
    logs = [name, f"{name}.failing", f"{name}.failing"]
    for log in logs:
        client.create_log(log)
    positions = [abandon(client, log, ["a"], f"run {number}", 86_400) for number, log in enumerate(logs)]
    with bramble.Client(url) as other:
        other.append_all(name, ["b"], idempotency_key="new")
    assert [client.get(position) is not None for position in positions] == [True, False, True]


def test_asyncio_takes_an_async_iterable_and_a_cancellation_releases_the_lock(url: str, name: str) -> None:
    async def main() -> None:
        client = bramble.AsyncClient(url)
        await client.create_log(name)
        batches: asyncio.Queue[AppendedBatch] = asyncio.Queue()

        async def sensor() -> AsyncIterator[str]:
            yield "a"
            await asyncio.Event().wait()

        call = asyncio.create_task(client.append_all(name, sensor(), name, on_batch=batches.put))
        assert await batches.get() == (0, 1, 0)
        call.cancel()
        with pytest.raises(asyncio.CancelledError):
            await call
        assert await client.append_all(name, ["b", "c"], name) == (2, 0, 0)

    asyncio.run(main())


def test_it_repeats_one_number_beyond_the_timeout_and_names_a_record_once_the_id_is_unknown(
    fake: FakeGateway, monkeypatch: pytest.MonkeyPatch
) -> None:
    respond = fake.respond

    def lose_eight_responses(seen: Seen) -> bytes:
        is_first_number = not fake.seen or seen.target == fake.seen[0].target
        lost_or_unknown = b"" if len(fake.seen) < 8 else problem(409, "client-id-unknown", 4)
        fake.script = [lost_or_unknown if is_first_number else APPENDED]
        return respond(seen)

    monkeypatch.setattr(fake, "respond", lose_eight_responses)
    doubts: list[RecordsInDoubt] = []
    assert bramble.Client(fake.url, timeout=1).append_all("log", ["a"], on_doubt=doubts.append) == (1, 0, 1)
    assert doubts == [(0, 1, True)]
    assert len({seen.target for seen in fake.seen[:9]}) == 1


def test_in_an_outage_a_full_buffer_blocks_the_producer_and_a_stop_names_the_doubt(
    fake: FakeGateway, monkeypatch: pytest.MonkeyPatch
) -> None:
    stop = threading.Event()
    respond = fake.respond

    def stop_at_the_first_retry(seen: Seen) -> bytes:
        if fake.seen:
            stop.set()
        return respond(seen)

    monkeypatch.setattr(fake, "respond", stop_at_the_first_retry)
    fake.script = [b""]
    records = iter(range(1, 10_000))
    doubts: list[RecordsInDoubt] = []
    with pytest.raises(bramble.Stopped):
        bramble.Client(fake.url).append_all("log", map(str, records), stop=stop, on_doubt=doubts.append)
    assert next(records) <= 2049
    assert [(doubt.start, doubt.is_resent) for doubt in doubts] == [(0, False)]


@pytest.mark.parametrize("key", [None, "run"])
def test_batches_are_as_long_as_a_transaction_allows(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, key: str | None
) -> None:
    monkeypatch.setattr(RecordBuffer, "has_more", has_whole_input)
    listen = f"127.0.0.1:{free_port(socket.SOCK_DGRAM)}"
    records = [str(number) for number in range(1100)]
    batches: list[AppendedBatch] = []
    with Service("server", "--listen", listen, "--data", str(tmp_path)) as server, start_gateway(server) as gateway:
        client = bramble.Client(gateway.address)
        client.create_log("log")
        assert client.append_all("log", records, idempotency_key=key, on_batch=batches.append) == (1100, 0, 0)
        assert texts(client, "log") == records
        with pytest.raises(bramble.Error) as refusal:
            client.transaction([bramble.Append("log", "x"), bramble.Add("sum")] * 65)
    assert (refusal.value.reason, refusal.value.problem["status"]) == ("bad-size", 400)
    assert batches[0].size == 1024 - (0 if key is None else POSITION_STEPS)
    assert all(batch.start == batch.offset for batch in batches)
