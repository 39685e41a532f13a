"""Followers and watchers: every record and change arrives once, whatever happens to the connection."""

from __future__ import annotations

import itertools
import json
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import WAIT_TIMEOUT_S, FakeGateway, Relay, Service, eventually, free_port, problem, response

import bramble


def stream(*events: str) -> bytes:
    return b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n" + "".join(events).encode()


def change(key: str, value: str | None, revision: int) -> str:
    return f"id: {revision}\ndata: {json.dumps({'key': key, 'value': value, 'revision': revision})}\n\n"


def listing(*keys: str) -> bytes:
    return response(200, [{"key": key, "value": "v", "revision": 1} for key in keys])


RESET = "event: reset\ndata: {}\n\n"
KEEP_ALIVE = ":\n\n"


def test_a_follower_starts_where_it_is_told(client: bramble.Client, name: str) -> None:
    client.create_log(name)
    for text in "abc":
        client.append(name, text)
    first = next(client.follow(name))
    starts = [client.follow(name, first.id, last=0), client.follow(name, 0), client.follow(name, last=2)]
    assert [next(records).text for records in [*starts, client.follow(name, start=1)]] == ["b"] * 4


def test_no_id_outlasts_its_log(client: bramble.Client, name: str) -> None:
    client.create_log(name)
    client.append(name, "old")
    records = [*client.read(name), next(client.follow(name, last=1))]
    client.work(name, "q", lambda record, _: records.append(record), follow=False)
    assert len(records) == 3
    client.delete_log(name)
    client.create_log(name)
    client.transaction(bramble.Append(name, text) for text in "ab")
    for record in records:
        with pytest.raises(bramble.NotFound):
            next(client.follow(name, record.id))
    assert next(client.follow(name, 0)).text == next(client.follow(name, client.read(name)[0].id)).text == "b"


def test_followers_and_watchers_resume_after_each_break(client: bramble.Client, relay: Relay, name: str) -> None:
    client.create_log(name)
    through = bramble.Client(relay.url)
    records, changes = through.follow(name), through.watch(name)
    for number in range(3):
        client.transaction([bramble.Append(name, str(number)), bramble.Put(name, str(number))])
        assert next(records).text == next(changes).value == str(number)
        relay.cut()
    client.delete(name)
    assert next(changes)[:2] == (name, None)


def test_a_follower_of_new_records_misses_none(client: bramble.Client, relay: Relay, name: str) -> None:
    client.create_log(name)
    client.append(name, "old")
    with ThreadPoolExecutor() as pool:
        first = pool.submit(next, bramble.Client(relay.url).follow(name, last=0))
        eventually(lambda: b"text/event-stream" in relay.responses)
        relay.drops_responses = True
        client.append(name, "new")
        relay.cut()
        relay.drops_responses = False
        client.append(name, "newer")
        assert first.result(WAIT_TIMEOUT_S).text == "new"


def test_a_follower_of_a_deleted_log_gets_an_error(client: bramble.Client, name: str) -> None:
    client.create_log(name)
    client.append(name, "a")
    records = client.follow(name)
    next(records)
    client.delete_log(name)
    with pytest.raises(bramble.NotFound):
        next(records)


def test_a_stream_that_never_connected_gives_up() -> None:
    with pytest.raises(bramble.Unavailable):
        next(bramble.Client(f"http://127.0.0.1:{free_port()}", timeout=0.1).watch())


def test_a_stream_outlasts_outages_longer_than_the_timeout(fake: FakeGateway) -> None:
    outage = [problem(503, "unreachable")] * 4
    torn = change("a", "torn", 6)[:-1]
    fake.script = [stream("id: 5\r\n\r\n"), *outage, stream(torn), stream(change("a", "v", 6))]
    assert next(bramble.Client(fake.url, timeout=0.3).watch()) == ("a", "v", 6)
    assert fake.seen[-1].headers["Last-Event-ID"] == "5"


def test_a_watcher_finds_compacted_deletions(fake: FakeGateway) -> None:
    fake.script = [
        stream(RESET, change("kept", "v", 1), change("gone", "v", 2), change("late", "v", 3)),
        stream(RESET, change("kept", "v", 1), KEEP_ALIVE, change("new", "v", 9)),
        listing("kept", "late"),  # "late" is deleted between this listing and the gateway's snapshot.
        listing("kept"),
    ]
    changes = list(itertools.islice(bramble.Client(fake.url).watch(), 6))
    assert changes[3:] == [("gone", None, None), ("late", None, None), ("new", "v", 9)]


def test_a_watcher_resumes_from_a_revision(client: bramble.Client, name: str) -> None:
    revision = client.put(f"{name}/a", "v")
    client.delete(f"{name}/a")
    assert next(client.watch(name, since=revision, known=[f"{name}/a"]))[:2] == (f"{name}/a", None)


def test_a_watcher_resumes_from_a_cursor_only_in_its_cluster(client: bramble.Client, name: str) -> None:
    revision = client.put(f"{name}/a", "v")
    client.put(f"{name}/b", "v")
    first = next(client.watch(name))
    assert next(client.watch(name, since=first.cursor)).key == f"{name}/b"
    assert first == (f"{name}/a", "v", revision)
    foreign = f"{revision}@{'0' * 32}"
    with pytest.raises(bramble.Error, match="may have missed deletions"):
        next(client.watch(name, since=foreign))
    changes = client.watch(name, since=foreign, known=[f"{name}/gone"])
    assert [next(changes).key for _ in range(3)] == [f"{name}/gone", f"{name}/a", f"{name}/b"]


def test_a_watch_reports_that_its_gateway_has_no_cluster(caplog: pytest.LogCaptureFixture) -> None:
    stop = threading.Event()
    with socket.socket(type=socket.SOCK_DGRAM) as silent, ThreadPoolExecutor() as pool:
        silent.bind(("127.0.0.1", 0))
        with Service(
            "gateway", "--servers", f"127.0.0.1:{silent.getsockname()[1]}", "--listen", "127.0.0.1:0"
        ) as gateway:
            pool.submit(list, bramble.Client(gateway.address).watch(stop=stop))
            try:
                eventually(lambda: "Waiting for the cluster" in caplog.text)
            finally:
                stop.set()


@pytest.mark.parametrize(("since", "known"), [(5, []), (0, None), (None, None)])
def test_a_watcher_that_knows_the_keys_of_its_caller_continues_after_a_gap(
    fake: FakeGateway, since: int | None, known: list[str] | None
) -> None:
    fake.script = [stream(RESET, change("a", "v", 6), RESET, change("b", "v", 9)), listing("b")]
    changes = bramble.Client(fake.url).watch(since=since, known=known)
    assert [next(changes) for _ in range(3)] == [("a", "v", 6), ("a", None, None), ("b", "v", 9)]


def test_a_watcher_fails_at_a_gap_if_it_cannot_know_the_deletions(fake: FakeGateway) -> None:
    fake.script = [stream(change("a", "v", 6), RESET, change("b", "v", 9))]
    changes = bramble.Client(fake.url).watch(since=5)
    assert next(changes) == ("a", "v", 6)
    with pytest.raises(bramble.Error, match="may have missed deletions") as raised:
        next(changes)
    assert raised.value.reason == "history-trimmed"


def test_a_watcher_of_latest_values_finds_the_deletion_of_a_value_that_it_read_ahead(fake: FakeGateway) -> None:
    events = stream(change("a", None, 6), RESET, change("b", "v", 9))
    fake.script = [events, response(200, "again", etag='"7"'), listing("b"), problem(404, "no-such-key", 1)]
    changes = bramble.Client(fake.url).watch(since=5, known=["a"], latest=True)
    assert [next(changes), next(changes)] == [("a", "again", 7), ("a", None, None)]
