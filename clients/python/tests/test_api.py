"""Keys, logs and transactions against a real gateway."""

from __future__ import annotations

import contextlib
import inspect
import multiprocessing
import pickle
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path

import pytest
from support import MAIN, NODE, Relay, Service, eventually, in_child, start_gateway

import bramble


@pytest.mark.parametrize("key", ["plain", "a/b c?&#%", "grün/😀", "a//b/../c", "end/"])
def test_keys_and_values_round_trip(client: bramble.Client, name: str, key: str) -> None:
    key = f"{name}/{key}"
    assert client.entry(key) == (None, 0)
    revision = client.put(key, "\ufeffgrün\r\n")
    assert client.get(key) == client.get(key, stale=True) == "\ufeffgrün\r\n"
    assert client.entries(name) == {key: ("\ufeffgrün\r\n", revision)}
    client.put(key, b"")
    assert client.keys(name) == {key: ""}
    client.delete(key)
    with pytest.raises(bramble.NotFound):
        client.delete(key)


def test_conditional_writes_fail_without_effect(client: bramble.Client, name: str) -> None:
    revision = client.put(name, "a", revision=0)
    for write in (
        lambda: client.put(name, "b", revision=0),
        lambda: client.put(name, "b", revision=revision + 1),
        lambda: client.delete(name, revision=revision + 1),
        lambda: client.delete(name, revision=0),
        lambda: client.compare_and_swap(name, "other", "b"),
        lambda: client.compare_and_swap(name, None, "b"),
    ):
        with pytest.raises(bramble.ComparisonFailed) as caught:
            write()
        assert not caught.value.may_have_happened
    assert client.compare_and_swap(name, "a", "b") > revision


def test_a_transaction_executes_all_writes_or_none(client: bramble.Client, name: str) -> None:
    client.create_log(name)
    writes: list[bramble.Write] = [bramble.Append(name, b"\xff"), bramble.Add(f"{name}/n", 5), bramble.Put(name, "v")]
    with pytest.raises(bramble.ComparisonFailed):
        client.transaction([*writes, bramble.CompareAndSwap(name, "other", "w")])
    assert client.keys(name) == {}
    assert client.transaction(iter(writes)) == [0, 5, client.entry(name).revision]
    client.transaction([bramble.Delete(name)])
    assert client.keys(name) == {f"{name}/n": "5"}
    assert [record.data for record in client.read(name)] == [b"\xff"]


def test_logs_are_created_read_trimmed_and_deleted(client: bramble.Client, name: str) -> None:
    client.create_log(name, keep_age=3600)
    large = bytes(range(256)) * 4096
    assert [client.append(name, data) for data in ("a\u2028\nb", large, "c")] == [0, 1, 2]
    assert [record.data for record in client.read(name, limit=2)] == ["a\u2028\nb".encode(), large]
    assert [record.text for record in client.read(name, last=1)] == ["c"]
    client.trim_log(name, 2)
    client.set_retention(name, keep_bytes=5_000_000)
    [info] = [info for info in client.logs() if info.name == name]
    assert (info.start, info.end, info.keep_bytes, info.keep_age) == (2, 3, 5_000_000, 3600)
    with pytest.raises(bramble.Error):
        client.trim_log(name, None)  # type: ignore[arg-type]
    client.delete_log(name)
    with pytest.raises(bramble.NotFound):
        client.set_retention(name, keep_bytes=5_000_000)


def test_an_oversized_record_is_refused_for_certain(client: bramble.Client, name: str) -> None:
    with pytest.raises(bramble.Error) as caught:
        client.append(name, bytes(20_000_000))
    assert (caught.value.status, caught.value.may_have_happened) == (413, False)


def test_an_idempotency_key_spans_clients(client: bramble.Client, url: str, name: str) -> None:
    assert client.add(name, idempotency_key=name) == bramble.Client(url).add(name, idempotency_key=name) == 1


def test_a_write_whose_response_is_lost_happens_once(relay: Relay, url: str, name: str) -> None:
    client = bramble.Client([relay.url, url], timeout=3)
    assert client.add(name) == 1
    relay.drops_responses = True
    assert [client.add(name), client.add(name)] == [2, 3]


def test_threads_and_forked_children_share_a_client(client: bramble.Client, name: str) -> None:
    def work(worker: int) -> None:
        for number in range(10):
            client.put(f"{name}/{worker}", f"{worker} {number}")
            assert client.get(f"{name}/{worker}") == f"{worker} {number}"
            client.add(name)

    work(0)
    children = [in_child(lambda worker=worker: work(worker)) for worker in range(1, 4)]  # type: ignore[misc]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(work, range(4, 8)))
    for join in children:
        join()
    assert client.get(name) == "80"


def _append_to_absent_log(url: str) -> None:
    bramble.Client(url).append("absent", "x")


def test_an_error_leaves_a_process_pool(url: str) -> None:
    with multiprocessing.get_context("fork").Pool(1) as pool, pytest.raises(bramble.NotFound) as caught:
        pool.apply(_append_to_absent_log, (url,))
    assert caught.value.reason == "no-such-log"


@pytest.mark.parametrize("kind", [bramble.Error, *bramble.Error.__subclasses__()])
def test_every_error_can_be_pickled(kind: type[bramble.Error]) -> None:
    error = kind({"detail": "text", "reason": "why", "status": 409, "mayHaveHappened": False})
    copy = pickle.loads(pickle.dumps(error))
    assert (type(copy), str(copy), vars(copy)) == (kind, "text", vars(error))


def test_https_and_api_tokens(server: Service, tmp_path: Path, name: str) -> None:
    cert, key, tokens = (str(tmp_path / file) for file in ("cert.pem", "key.pem", "tokens.json"))
    openssl = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test"
    names = ["-addext", "subjectAltName=IP:127.0.0.1"]
    subprocess.run([*openssl.split(), *names, "-out", cert, "-keyout", key], check=True, capture_output=True)
    token = subprocess.check_output([NODE, MAIN, "gateway", "token", "tester", "--tokens", tokens], text=True)
    with start_gateway(server, "--tokens", tokens, "--tls-cert", cert, "--tls-key", key) as gateway:
        client = bramble.Client(gateway.address, token, cafile=cert)
        client.create_log(name)
        client.append(name, bytes(500_000))
        assert next(client.follow(name)).data == bytes(500_000)
        with pytest.raises(bramble.AccessDenied):
            bramble.Client(gateway.address, "wrong", cafile=cert).put(name, "v")
        with pytest.raises(bramble.Unavailable, match=r"self.signed"):
            bramble.Client(gateway.address, token, timeout=1).put(name, "v")


def test_both_clients_have_the_same_methods() -> None:
    def methods(kind: type) -> dict[str, list[str]]:
        found = inspect.getmembers(kind, inspect.isfunction)
        return {name: list(inspect.signature(one).parameters) for name, one in found if not name.startswith("_")}

    blocking, concurrent = methods(bramble.Client), methods(bramble.AsyncClient)
    assert blocking.pop("close") == concurrent.pop("aclose")
    assert blocking == concurrent


def test_keys_with_a_ttl_expire(client: bramble.Client, name: str) -> None:
    client.put(f"{name}/long", "v", ttl=3600)
    client.put(f"{name}/a", "v", ttl=2)
    client.transaction([bramble.Put(f"{name}/b", "v", ttl=2)])
    eventually(lambda: list(client.keys(name)) == [f"{name}/long"])


def test_retention_can_be_removed(client: bramble.Client, name: str) -> None:
    client.create_log(name, guard=name, keep_age=60)
    with pytest.raises(ValueError, match="clear=True"):
        client.set_retention(name, keep_bytes=None)
    assert [info.keep_age for info in client.logs() if info.name == name] == [60]
    client.set_retention(name, clear=True)
    assert [(info.guard, info.keep_age) for info in client.logs() if info.name == name] == [(name, None)]


def test_one_retention_limit_can_be_removed(client: bramble.Client, name: str) -> None:
    client.create_log(name, keep_age=60, keep_bytes=1000)
    client.set_retention(name, keep_bytes=2000, clear=True)
    assert [(info.keep_bytes, info.keep_age) for info in client.logs() if info.name == name] == [(2000, None)]


def test_writes_use_no_idempotency_keys(relay: Relay, name: str) -> None:
    client = bramble.Client(relay.url)
    assert [client.add(name) for _ in range(3)] == [1, 2, 3]
    eventually(lambda: b"sequence=3" in relay.requests)
    assert b"Idempotency-Key" not in relay.requests


def test_keys_come_in_pages_with_whole_values(client: bramble.Client, name: str) -> None:
    values = ["", "grün", "x" * 199 + "\U0001f600", "y" * 60_000, *map(str, range(1100))]
    writes = [bramble.Put(f"{name}/{at:04} +&", value) for at, value in enumerate(values)]
    for at in range(0, len(writes), 100):
        client.transaction(writes[at : at + 100])
    first = client.entries(name, limit=1050)
    rest = client.entries(name, after=list(first)[-1], limit=1050)
    assert (len(first), {**first, **rest}) == (1050, client.entries(name))
    assert list(client.keys(name, limit=4).values()) == values[:4]
    assert client.keys(name, after=list(rest)[-1]) == {}


def test_a_period_with_trimmed_records_fails_unless_on_gap_accepts_that(client: bramble.Client, name: str) -> None:
    client.create_log(name)
    for text in "ab":
        client.append(name, text)
        time.sleep(0.002)
    first, second = client.read(name)
    assert first.time
    since = first.time
    client.trim_log(name, 1)
    seen: list[object] = []

    def consume(on_gap: Callable[[bramble.Error], object] | None = None) -> None:
        client.consume(name, "c", lambda record, _: seen.append(record), start=since, follow=False, on_gap=on_gap)

    calls: list[Callable[[], object]] = [
        lambda: client.read(name, since=since),
        lambda: next(client.follow(name, since=since)),
        lambda: client.seek_consumer(name, "c", since),
        consume,
    ]
    for call in calls:
        with pytest.raises(bramble.Error, match="complete only since"):
            call()
    assert client.read(name, since=second.time) == [second]
    gaps: list[bramble.Error] = []
    assert client.read(name, since=since, on_gap=gaps.append) == [second]
    for follower in (
        client.follow(name, since=since, on_gap=gaps.append),
        client.follow(name, start=0, on_gap=gaps.append),
    ):
        with contextlib.closing(follower):
            assert next(follower) == second
    skipped: list[bramble.Error] = []
    client.seek_consumer(name, "moved", since, on_gap=skipped.append)
    assert [each.offset for each in client.consumers(name)] == [1]
    assert [error.reason for error in skipped] == ["trimmed-away"]
    consume(gaps.append)
    assert (seen, [gap.reason for gap in gaps]) == ([second], ["trimmed-away"] * 4)


def test_records_have_times_by_which_reads_followers_and_consumers_select(client: bramble.Client, name: str) -> None:
    client.create_log(name)
    for text in "abc":
        client.append(name, text)
        time.sleep(0.002)
    records = client.read(name)
    _log, _offset, data, _id = records[0]
    first, second, third = (record.time for record in records)
    assert data == b"a"
    assert first
    assert second
    assert third
    assert first < second < third
    assert pickle.loads(pickle.dumps(records[0])).time == first
    assert records[0]._asdict() == {"log": name, "offset": 0, "data": b"a", "id": _id, "time": first}
    assert repr(records[0]) == f"Record(log={name!r}, offset=0, data=b'a', id={_id!r}, time={first!r})"
    assert records[0]._replace(data=b"x")._asdict() == {**records[0]._asdict(), "data": b"x"}
    assert (records[0]._replace(time=third).time, records[0].time) == (third, first)
    assert client.read(name, since=second, until=third) == [records[1]]
    assert client.read(name, since=second.astimezone().replace(tzinfo=None)) == records[1:]
    assert list(client.follow(name, since=second, until=third)) == [records[1]]
    [info] = (log._replace(guard="g") for log in client.logs() if log.name == name)
    assert (info.first_time, info._asdict()["last_time"], len(info)) == (first, third, 7)
    seen: list[object] = []
    client.consume(name, "c", lambda record, _: seen.append(record.time), start=third, follow=False)
    client.seek_consumer(name, "c", second)
    client.consume(name, "c", lambda record, _: seen.append(record.time), follow=False)
    assert seen == [third, second, third]
    with pytest.raises(TypeError, match="since must be a datetime"):
        client.read(name, since="yesterday")  # type: ignore[arg-type]


def test_writers_give_records_their_times_and_reads_go_backwards(client: bramble.Client, name: str) -> None:
    def day(number: int) -> datetime:
        return datetime(2020, 1, number, tzinfo=UTC)

    client.create_log(name)
    client.append(name, "5", time=day(5))
    client.transaction([bramble.WithTime(bramble.Append(name, "1"), day(1))])
    rows = [bramble.NewRecord(str(number), day(number)) for number in (4, 9, 2)]
    client.append_all(name, rows, idempotency_key="rows")
    assert client.append_all(name, rows, idempotency_key="rows").skipped == 3
    with pytest.raises(bramble.Error, match="the input differs"):
        client.append_all(name, [row._replace(time=day(3)) for row in rows], idempotency_key="rows")
    assert [record.time for record in client.read(name)] == [day(number) for number in (5, 1, 4, 9, 2)]

    def texts(records: list[bramble.Record]) -> str:
        return "".join(record.text or "" for record in records)

    assert texts(client.read(name, reverse=True)) == "29415"
    assert texts(client.read(name, 3, 2, reverse=True)) == "94"
    assert texts(client.read(name, last=2, since=day(3), until=day(9))) == "54"
    assert texts(client.read(name, last=2, since=day(3), reverse=True)) == "94"
    with contextlib.closing(client.follow(name, last=1, since=day(3))) as follower:
        assert next(follower).text == "9"

    for when in (datetime(1969, 1, 1, tzinfo=UTC), datetime(9000, 1, 1, tzinfo=UTC)):
        with pytest.raises(bramble.Error) as caught:
            client.append_all(name, [*client.read(name, limit=1), bramble.NewRecord("x", when)])
        assert caught.value.reason == "bad-time"
    assert [(record.text, record.time) for record in client.read(name, 5)] == [("5", day(5))] * 2
