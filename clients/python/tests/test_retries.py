"""Retries, doubt, client ids and secrets, against a scripted gateway."""

from __future__ import annotations

import socket
import time
import traceback
from collections.abc import Callable

import pytest
from support import FakeGateway, Seen, free_port, in_child, problem, response

import bramble

LOST = b""
DONE = response(200, {"revision": 7})
TOKEN = "a-secret-api-token"


def numbers(fake: FakeGateway) -> list[str]:
    return ["key" if "Idempotency-Key" in seen.headers else seen.target.partition("?")[2] for seen in fake.seen]


def test_a_refused_connection_is_no_doubt() -> None:
    with pytest.raises(bramble.Unavailable) as caught:
        bramble.Client(f"http://127.0.0.1:{free_port()}", timeout=0.1).put("k", "v", idempotency_key="x")
    assert (caught.value.reason, caught.value.may_have_happened) == ("unreachable", False)


def test_a_stalled_gateway_is_skipped(fake: FakeGateway) -> None:
    fake.script = [DONE]
    with socket.create_server(("127.0.0.1", 0)) as stalled:
        client = bramble.Client([f"http://127.0.0.1:{stalled.getsockname()[1]}", fake.url], timeout=1.5)
        assert client.put("k", "v") == 7


@pytest.mark.parametrize("first", [LOST, problem(504, "outcome-unknown"), response(502, "Bad Gateway")])
@pytest.mark.parametrize(
    "later",
    [
        problem(503, "disk-full", 5),
        problem(401, "token-unknown"),
        problem(409, "client-id-unknown", 7),
        problem(409, "sequence-too-old", 4),
        response(404, "Not Found"),
        problem(400, "bad-request"),
    ],
    ids=lambda data: data[9:12].decode(),
)
def test_doubt_survives_later_refusals(fake: FakeGateway, first: bytes, later: bytes) -> None:
    fake.script = [first, later]
    with pytest.raises(bramble.OutcomeUnknown) as caught:
        bramble.Client([fake.url] * 2, timeout=0.3).put("k", "v")
    assert caught.value.may_have_happened
    assert set(numbers(fake)) == {"client-id=1&sequence=1"}


def test_the_recorded_refusal_ends_the_doubt(fake: FakeGateway) -> None:
    fake.script = [LOST, problem(412, "revision-differs", 6)]
    with pytest.raises(bramble.ComparisonFailed) as caught:
        bramble.Client(fake.url).put("k", "v", revision=3)
    assert not caught.value.may_have_happened


@pytest.mark.parametrize("reason", ["client-id-unknown", "sequence-too-old"])
def test_a_write_without_doubt_moves_to_a_new_id(fake: FakeGateway, reason: str) -> None:
    fake.script = [DONE, problem(409, reason, 4), DONE]
    client = bramble.Client(fake.url)
    assert [client.put("k", "v") for _ in range(3)] == [7] * 3
    assert numbers(fake) == [f"client-id={name}&sequence={number}" for name in (1, 2) for number in (1, 2)]


@pytest.mark.parametrize("refusal", [problem(503, "version-too-low", 5), problem(503, "disk-full", 5)])
def test_without_ids_a_retry_keeps_its_idempotency_key(fake: FakeGateway, refusal: bytes) -> None:
    fake.id_refusal, fake.script = refusal, [LOST, DONE]
    client = bramble.Client(fake.url)
    assert [client.put("k", "v") for _ in range(2)] == [7, 7]
    first, retry, second = (seen.headers["Idempotency-Key"] for seen in fake.seen)
    assert first == retry != second


def test_a_forked_child_draws_its_own_id(fake: FakeGateway) -> None:
    fake.script = [DONE]
    client = bramble.Client(fake.url)
    client.put("k", "v")
    in_child(lambda: client.put("k", "v"))()
    client.put("k", "v")
    assert numbers(fake) == ["client-id=1&sequence=1", "client-id=2&sequence=1", "client-id=1&sequence=2"]


def test_a_forced_release_is_not_retried_in_doubt(fake: FakeGateway) -> None:
    fake.script = [LOST]
    with pytest.raises(bramble.OutcomeUnknown):
        bramble.Client(fake.url).force_release("a")
    assert len(fake.seen) == 1


@pytest.mark.parametrize(
    "data",
    [
        b'HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nETag: "3"\r\nContent-Length: 5\r\n\r\nhello',
        b'HTTP/1.1 200 OK\r\netag: W/"3"\r\nTransfer-Encoding: chunked\r\n\r\n5;x\r\nhello\r\n0\r\nA: b\r\n\r\n',
        b'HTTP/1.0 200 OK\r\nETag: "3"\r\n\r\nhello',
    ],
)
@pytest.mark.parametrize(
    "broken",
    [
        b'HTTP/1.1 200 OK\r\nETag: "3"\r\nContent-Length: 5\r\n\r\nhe',
        b'HTTP/1.1 200 OK\r\nETag: "3"\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhe\r\n',
        response(200, "<html>Sign in to this network</html>"),
    ],
)
def test_a_broken_response_is_retried_and_any_framing_is_read(fake: FakeGateway, broken: bytes, data: bytes) -> None:
    fake.script = [broken, data]
    assert bramble.Client([fake.url] * 2).entry("k") == ("hello", 3)


@pytest.mark.parametrize("status", [301, 404])
def test_a_proxy_page_is_neither_a_value_nor_an_absent_key(fake: FakeGateway, status: int) -> None:
    fake.script = [response(status, "page")]
    with pytest.raises(bramble.Error, match=f"HTTP {status}"):
        bramble.Client(fake.url).get("k")


@pytest.mark.parametrize("path", ["/bramble", "/bramble/", "/bramble/v1"])
def test_the_path_of_the_url_is_kept(fake: FakeGateway, path: str) -> None:
    fake.script = [response(200, "v", ETag='"1"')]
    bramble.Client(fake.url + path).get("k")
    assert fake.seen[0].target == "/bramble/v1/kv/k"


@pytest.mark.parametrize(
    "echo",
    [response(400, f"{'x' * 190} {TOKEN}"), problem(401, "token-unknown", detail=TOKEN), f"{TOKEN}\r\n\r\n".encode()],
)
def test_an_echoed_api_token_is_hidden(fake: FakeGateway, echo: bytes) -> None:
    fake.script = [echo]
    client = bramble.Client(fake.url, f"{TOKEN}\r\n", timeout=0.3)
    with pytest.raises(bramble.Error) as caught:
        client.get("k")
    assert fake.seen[0].headers["Authorization"] == f"Bearer {TOKEN}"
    assert TOKEN[:6] not in f"{client!r} {caught.value!r} {caught.value.problem} {caught.value.__context__}"


@pytest.mark.parametrize(
    ("url", "token"),
    [
        ("http://127.0.0.1:1", f"{TOKEN}\nmore"),
        (f"http://user:{TOKEN}@127.0.0.1:1", None),
        (f"http://127.0.0.1:{TOKEN}", None),
        (f"http://127.0.0.1:1?token={TOKEN}", None),
        (TOKEN, None),
    ],
)
def test_a_bad_configuration_is_refused_without_the_secret(url: str, token: str | None) -> None:
    with pytest.raises(ValueError, match=r"token|URL") as caught:
        bramble.Client(url, token)
    assert TOKEN not in "".join(traceback.format_exception(caught.type, caught.value, caught.tb))


@pytest.mark.parametrize(
    "call",
    [
        lambda client: client.put("k", None),
        lambda client: client.put("k", 5),
        lambda client: client.put(None, "v"),
        lambda client: client.put("k", "v", ttl="5s"),
        lambda client: client.put("k", "v", lock="name"),
        lambda client: client.put("k", "v", revision=1.5),
        lambda client: client.append("log", None),
        lambda client: client.semaphore("a", None),
        lambda client: next(client.watch(known="key")),
        lambda client: client.transaction([{"put": "k"}]),
        lambda client: client.transaction([bramble.Put("k", None)]),  # type: ignore[arg-type]
    ],
)
def test_an_argument_of_a_wrong_type_sends_nothing(fake: FakeGateway, call: Callable[[bramble.Client], object]) -> None:
    with pytest.raises(TypeError):
        call(bramble.Client(fake.url))
    assert fake.seen == []


def test_a_name_with_dot_segments_never_enters_a_path(fake: FakeGateway) -> None:
    fake.script = [response(200, []), response(200, {"results": [1]})]
    client, key = bramble.Client(fake.url), "../logs/a"
    assert (client.get(key), client.put(key, "v"), client.add(key)) == (None, 1, 1)
    client.delete(key)
    with pytest.raises(bramble.Error, match="not a valid name"):
        client.delete_log("../locks/a")
    assert {seen.target.partition("?")[0] for seen in fake.seen} == {"/v1/kv", "/v1/writes"}


def progress(waiting: int) -> bytes:
    return response(200, {"from": 0, "to": 1, "total": 1, "waiting": waiting, "running": 0, "parked": 0, "workers": 1})


def test_the_next_gateway_gets_only_the_rest_of_a_long_poll(fake: FakeGateway, monkeypatch: pytest.MonkeyPatch) -> None:
    waits_ms: list[int] = []
    respond = fake.respond

    def respond_after_wait(seen: Seen) -> bytes:
        waits_ms.append(int(seen.target.rpartition("wait=")[2].removesuffix("ms")))
        time.sleep(waits_ms[-1] / 1000)
        return respond(seen)

    monkeypatch.setattr(fake, "respond", respond_after_wait)
    fake.script = [progress(1), LOST, LOST, progress(1), progress(0)]
    bramble.Client([fake.url] * 3, timeout=60).wait_for_batch("jobs", "q", on_progress=lambda _: None)
    assert waits_ms == [0, 500, 0, 0, 500]


def test_a_long_poll_still_reports_an_outage(fake: FakeGateway) -> None:
    fake.script = [progress(1), LOST]
    with pytest.raises(bramble.Unavailable):
        bramble.Client(fake.url, timeout=0.3).wait_for_batch("jobs", "q")
