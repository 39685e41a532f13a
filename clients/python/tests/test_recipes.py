"""Elections, service discovery, consumers and periodic jobs."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import json
import re
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from support import WAIT_TIMEOUT_S, Relay, eventually, free_port

import bramble
from bramble import Add, Client, ConsumerContext, ElectionState, JobContext, Leader, Put, Record

DAY = 86_400
NOON = 1_798_286_400  # 2026-12-26T12:00:00Z


@contextlib.contextmanager
def refused(reason: str) -> Iterator[None]:
    with pytest.raises(bramble.Error) as caught:
        yield
    assert caught.value.reason == reason


@pytest.fixture
def set_clock(monkeypatch: pytest.MonkeyPatch) -> Callable[[float], None]:
    def set_to(seconds: float) -> None:
        monkeypatch.setattr(time, "time", lambda: seconds)

    set_to(NOON)
    return set_to


def drain(client: Client, log: str, **options: Any) -> str:
    texts: list[str] = []
    client.consume(log, "reader", lambda record, _: texts.append(record.text), follow=False, **options)
    return "".join(texts)


def fill(client: Client, log: str, records: str) -> None:
    client.create_log(log)
    for record in records:
        client.append(log, record)


def progress(client: Client, log: str) -> list[tuple[int, int, str]]:
    return [(one.offset, one.lag, one.state) for one in client.consumers(log)]


@pytest.mark.parametrize("suffix", ["/backup", ":17", "//a/", "/../a"])
def test_lock_names_have_slashes_and_colons(client: Client, name: str, suffix: str) -> None:
    lock = client.lock(name + suffix)
    assert lock.acquire()
    client.put(name, "fenced", lock)
    client.force_release(name + suffix)
    with pytest.raises(bramble.LockLost):
        client.put(name, "late", lock)
    with pytest.raises(bramble.LockLost):
        lock.release()


def test_an_observer_follows_the_leaders(client: Client, name: str) -> None:
    states = client.observe(name, timeout=WAIT_TIMEOUT_S)
    assert next(states) == ElectionState(True, None)
    with client.campaign(name, "grün") as first:
        assert next(states).leader == client.leader(name) == (name, "grün", first.token)
        with pytest.raises(bramble.LockTimeout):
            client.campaign(name, "second", wait=0)
        first.proclaim("moved")
        assert [next(states).leader] == client.leaders(name) == [(name, "moved", first.token)]
        first.resign()
    assert next(states) == ElectionState(True, None)
    with client.lock(name) as lock:
        assert next(states).leader == client.leader(name) == (name, None, lock.token)
        assert next(client.observe(name, timeout=WAIT_TIMEOUT_S)).leader == (name, None, lock.token)


def test_observers_that_are_cut_off_do_not_know(client: Client, relay: Relay, name: str) -> None:
    with Client(relay.url) as far, client.campaign(name, "a"), client.register(name, "b"):
        leaders, services = far.observe(name, timeout=0.5), far.watch_service(name, timeout=0.5)
        for _ in range(2):
            assert next(state for state in leaders if state.known).leader == client.leader(name)
            assert list(next(state for state in services if state.known).instances) == client.instances(name)
            relay.drops_responses = True
            assert (next(leaders), next(services)) == (ElectionState(False, None), bramble.ServiceState(False, ()))
            relay.drops_responses = False


def test_an_instance_registers_again_until_it_deregisters(client: Client, name: str) -> None:
    client.put(f"_bramble/services/{name}@1", "not JSON")
    with client.register(name, "b:1", ttl=2) as registration, client.register(name, "a:2", ttl=2):
        before = client.instances(name)
        assert [instance.address for instance in before] == ["b:1", "a:2"]
        client.force_release(f"{name}.service")
        eventually(lambda: len(set(client.instances(name)) - set(before)) == 2 and registration.registered)
    assert not registration.registered
    with pytest.raises(ValueError, match="empty"):
        client.register(name, "")
    assert client.instances(name) == []


def test_a_consumer_commits_its_writes_with_its_position(client: Client, name: str) -> None:
    def handle(record: Record, context: ConsumerContext) -> None:
        with contextlib.suppress(bramble.ComparisonFailed):
            context.commit([Add(name, 100), Put(name, "x", revision=1 << 40)])
        if record.text == "a":
            context.commit([Add(name)])
            with pytest.raises(RuntimeError, match="already committed"):
                context.commit([Add(name)])

    fill(client, name, "abc")
    with pytest.raises(bramble.ComparisonFailed):
        client.consume(name, "reader", handle)
    assert (client.get(name), progress(client, name)) == ("1", [(1, 2, "ok")])
    with pytest.raises(ZeroDivisionError):
        client.consume(name, "reader", lambda *_: 1 / 0)
    assert [drain(client, name), drain(client, name)] == ["bc", ""]
    client.seek_consumer(name, "reader", 2)
    assert drain(client, name) == "c"
    with refused("bad-range"):
        client.seek_consumer(name, "reader", 4)
    client.delete_consumer(name, "reader")
    with pytest.raises(bramble.NotFound, match=r'consumer "reader" .* does not exist'):
        client.delete_consumer(name, "reader")
    assert drain(client, name, start="end") == ""


def test_a_batch_has_the_available_records_and_a_failure_repeats_it(
    client: Client, name: str, caplog: pytest.LogCaptureFixture
) -> None:
    seen, stop = [], threading.Event()

    def handle(records: list[Record], context: ConsumerContext) -> None:
        seen.append("".join(record.text for record in records))
        context.commit([Add(name, len(records))])
        if seen[-1] == "e":
            client.append(name, "f")
        if seen[-1] == "f":
            stop.set()

    fill(client, name, "abcde")
    with pytest.raises(ZeroDivisionError):
        client.consume(name, "reader", lambda *_: 1 / 0, batch=3)
    assert "the batch of records 0 to 2 failed" in caplog.text
    client.consume(name, "reader", handle, batch=2, stop=stop)
    assert (seen, client.get(name)) == (["ab", "cd", "e", "f"], "6")
    with pytest.raises(ValueError, match="batch"):
        client.consume(name, "reader", handle, batch=0)


def test_a_batch_ends_at_4_mib_and_stores_what_single_records_store(client: Client, url: str, name: str) -> None:
    sizes = []

    async def consume() -> None:
        async with bramble.AsyncClient(url) as other:
            await other.consume(name, "batches", lambda records, _: sizes.append(len(records)), batch=9, follow=False)

    fill(client, name, "ab")
    for _ in range(5):
        client.append(name, b"x" * 1_048_576)
    asyncio.run(consume())
    drain(client, name)
    batched, single = (json.loads(text) for text in client.keys(f"_bramble/consumers/{name}@").values())
    assert sizes == [6, 1]
    assert {**batched, "token": 0} == {**single, "token": 0}


def test_a_consumer_that_loses_its_lock_repeats_the_record_but_not_its_writes(client: Client, name: str) -> None:
    seen, stop = [], threading.Event()

    def handle(record: Record, context: ConsumerContext) -> None:
        seen.append(record.text)
        if len(seen) == 1:
            client.force_release(context.lock.name)
        context.commit([Add(name)])

    fill(client, name, "a")
    with ThreadPoolExecutor() as pool:
        instances = [pool.submit(client.consume, name, "reader", handle, ttl=2, stop=stop) for _ in range(2)]
        try:
            eventually(lambda: client.get(name) == "1")
            with refused("lock-is-held"):
                client.seek_consumer(name, "reader", "start")
            client.append(name, "b")
            eventually(lambda: client.get(name) == "2")
        finally:
            stop.set()
        assert [instance.result() for instance in instances] == [None, None]
    assert seen == ["a", "a", "b"]


def test_a_commit_whose_response_is_lost_is_applied_once(client: Client, relay: Relay, name: str) -> None:
    def handle(_: Record, context: ConsumerContext) -> None:
        relay.drops_responses = True
        context.commit([Add(name)])

    fill(client, name, "a")
    with ThreadPoolExecutor() as pool, Client(relay.url, timeout=1, watchdog=False) as far:
        consumer = pool.submit(far.consume, name, "reader", handle, follow=False, ttl=WAIT_TIMEOUT_S)
        eventually(lambda: consumer.done() or len(set(re.findall(rb"/v1/writes\S*", relay.requests))) > 2)
        relay.drops_responses = False
        consumer.result()
    assert (client.get(name), progress(client, name)) == ("1", [(1, 0, "ok")])


def test_a_consumer_reports_gaps_but_continues_after_a_restore(client: Client, name: str) -> None:
    fill(client, name, "abc")
    client.seek_consumer(name, "reader", "start")
    client.trim_log(name, 1)
    assert progress(client, name) == [(0, 3, "trimmed")]
    with refused("trimmed-away"):
        drain(client, name)
    gaps: list[bramble.Error] = []
    assert (drain(client, name, on_gap=gaps.append), len(gaps)) == ("bc", 1)

    key = f"_bramble/consumers/{name}@reader"
    from_backup = re.sub(r"@[\w.]+", "@0ld.7", client.get(key) or "")
    client.append(name, "d")
    client.put(key, from_backup)
    assert drain(client, name) == "d"
    for records, position in [("abcde", None), ("x", from_backup), ("wxyz", from_backup)]:
        client.delete_log(name)
        assert progress(client, name)[0][1:] == (0, "log-deleted")
        fill(client, name, records)
        if position is not None:
            client.put(key, position)
        assert progress(client, name)[0][1:] == (len(records), "log-replaced")
        with refused("no-such-log"):
            drain(client, name)


def test_a_job_runs_once_in_the_period_in_which_it_was_called(
    client: Client, name: str, set_clock: Callable[[float], None]
) -> None:
    once = functools.partial(client.once, name, every=DAY, node="pi1")

    def cross_midnight(context: JobContext) -> str:
        assert client.jobs(name)[0].last_run.status == "running"
        assert once(pytest.fail, wait=0).reason == "busy"  # type: ignore[arg-type]
        set_clock(NOON + DAY)
        return context.period

    assert once(cross_midnight) == (True, "2026-12-26T00:00:00", None, 1, "2026-12-26T00:00:00")
    with ThreadPoolExecutor() as pool:
        results = pool.map(lambda _: once(id).reason, range(3))
        assert sorted(map(str, results)) == ["None", "succeeded", "succeeded"]
    set_clock(NOON - DAY)
    assert once(id).reason == "superseded"
    set_clock(NOON + 3 * DAY)
    [job] = client.jobs(name)
    assert (job.last_run.node, job.last_success_at, job.overdue) == ("pi1", NOON + DAY, True)
    set_clock(1_000)
    with pytest.raises(bramble.ClockError, match="1970"):
        once(id)
    client.delete_job(name)
    assert client.jobs(name) == []


@pytest.mark.usefixtures("set_clock")
def test_failed_and_lost_runs_use_up_the_attempts(client: Client, name: str) -> None:
    def lose_lock(context: JobContext) -> None:
        client.force_release(context.lock.name)
        context.lock.wait_lost()

    runs: list[tuple[Callable[[JobContext], object], type[BaseException], str, int | None]] = [
        (lambda _: subprocess.run("exit 7", shell=True, check=True), subprocess.CalledProcessError, "failed", 7),
        (lambda _: sys.exit(3), SystemExit, "failed", 3),
        (lose_lock, bramble.LockLost, "lost", None),
        (lambda _: asyncio.sleep(0), TypeError, "failed", 1),
    ]
    for job, error, status, exit_code in runs:
        with pytest.raises(error):
            client.once(name, job, every=DAY, attempts=4, ttl=2)
        assert client.jobs(name)[0].last_run[-2:] == (status, exit_code)
    assert client.once(name, id, every=DAY, attempts=4).reason == "attempts-exhausted"
    with pytest.raises(SystemExit):
        client.once(name, lambda _: sys.exit(), every=DAY, attempts=5)
    assert client.once(name, id, every=DAY, attempts=6).reason == "succeeded"


def test_invalid_arguments_and_foreign_values_are_refused(client: Client, name: str) -> None:
    invalid: list[dict[str, Any]] = [{"every": 0.5}, {"attempts": 0}, {"time_zone": "Mars/Olympus"}]
    for options in invalid:
        with pytest.raises(ValueError, match=next(iter(options))):
            client.once(name, id, **{"every": DAY, **options})
    for wrong in ("a@b", "", "a" * 60):
        with refused("bad-name"):
            client.instances(wrong)
    with refused("no-such-log"):
        drain(client, name)
    client.put(f"_bramble/jobs/{name}", '{"everyMs":1}')
    assert client.jobs(name) == []
    with refused("bad-value"):
        client.once(name, id, every=DAY)


@pytest.mark.usefixtures("set_clock")
def test_the_recipes_work_with_asyncio(url: str, name: str) -> None:
    async def main() -> None:
        client, committed = bramble.AsyncClient(url), asyncio.Event()
        async with await client.campaign(name, "a") as leadership, await client.register(name, "b"):
            state = await client.observe(name, timeout=WAIT_TIMEOUT_S).__anext__()
            assert state.leader == Leader(name, "a", leadership.fence.token)
            assert (await client.watch_service(name, timeout=WAIT_TIMEOUT_S).__anext__()).instances[0].address == "b"
        assert (await client.leader(name), await client.instances(name)) == (None, [])

        async def handle(_: Record, context: bramble.AsyncConsumerContext) -> None:
            await context.commit([Add(name)])
            committed.set()

        await client.create_log(name)
        consumer = asyncio.create_task(client.consume(name, "reader", handle))
        result = await client.once(name, lambda _: client.append(name, "x"), every=DAY)
        await asyncio.wait_for(committed.wait(), WAIT_TIMEOUT_S)
        consumer.cancel()
        await asyncio.wait([consumer])
        assert (result.value, await client.get(name)) == (0, "1")
        assert [lock for lock in await client.locks() if lock.name.startswith(name)] == []

    asyncio.run(main())


def test_a_position_from_another_cluster_is_valid_only_for_a_true_copy(client: Client, name: str) -> None:
    def create(records: str) -> None:
        client.create_log(name)
        for record in records:
            client.append(name, record)

    key = f"_bramble/consumers/{name}@reader"
    for arrive in (
        drain,
        functools.partial(drain, start="end"),
        lambda *_: client.seek_consumer(name, "reader", "end"),
    ):
        create("abcdef....")
        arrive(client, name)
        exported = re.sub(r"@[\w.]+", "@other.7", client.get(key) or "")
        for records, trim, state in (("abcdef....z", 3, "ok"), ("Abcdef....z", 0, "log-replaced")):
            client.delete_log(name)
            create(records)
            client.trim_log(name, trim)
            client.put(key, exported)
            assert [one.state for one in client.consumers(name)] == [state]
            if state == "ok":
                assert drain(client, name) == "z"
            else:
                with refused("no-such-log"):
                    drain(client, name)
        client.delete_log(name)
        client.delete(key)


def test_a_standby_repeats_a_run_that_fails_after_its_period(
    client: Client, name: str, set_clock: Callable[[float], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    # Without this least wait, the period would end the wait after two seconds.
    monkeypatch.setattr("bramble._recipes._periods._LEAST_WAIT_MIN_MS", 0)
    monkeypatch.setattr("bramble._recipes._periods._LEAST_WAIT_MAX_MS", 0)
    set_clock(NOON + DAY / 2 - 2)
    with ThreadPoolExecutor() as pool:
        standbys = []

        def failing(_: JobContext) -> None:
            standbys.append(pool.submit(client.once, name, id, every=DAY))
            time.sleep(3)
            raise ZeroDivisionError

        with pytest.raises(ZeroDivisionError):
            client.once(name, failing, every=DAY)
        assert standbys[0].result().attempt == 2


def test_a_job_that_finishes_its_work_succeeds_after_stop(client: Client, name: str) -> None:
    stop = threading.Event()
    assert client.once(name, lambda _: stop.set(), every=366 * DAY, stop=stop, finishes_work=True).ran
    assert client.once(name, id, every=366 * DAY).reason == "succeeded"


def test_a_batch_consumer_gives_up_on_an_unreachable_cluster(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("bramble._recipes._consumers._BATCH_START_WAIT_S", 0.5)
    with Client(f"http://127.0.0.1:{free_port()}") as client:
        client._gateways.settings.timeout = 0.2  # As the default timeout, which does not end the wait.
        with pytest.raises(bramble.Unavailable):
            drain(client, "orders")
        with pytest.raises(bramble.Unavailable):
            client.consume("orders", "reader", print, wait=0.5)
