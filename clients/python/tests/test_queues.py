"""Work queues, blocking and with asyncio."""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from support import SHORTEST_TTL_S, WAIT_TIMEOUT_S, Relay, Service, eventually, start_gateway

import bramble
from bramble import Add, Append, AsyncClient, AsyncWorkContext, BatchProgress, Client, Put, Record, WorkContext


@pytest.fixture
def log(client: Client, name: str) -> str:
    """A log with one job."""
    client.create_log(name)
    client.append(name, "0")
    return name


def drain(client: Client, log: str) -> list[tuple[str, int]]:
    """Runs the remaining jobs, and returns each with its attempt."""
    seen: list[tuple[str, int]] = []
    client.work(log, "q", lambda record, job: seen.append((record.text, job.attempt)), follow=False)
    return seen


def test_blocking_and_asyncio_workers_share_a_batch_and_commit_each_job_once(
    client: Client, url: str, log: str
) -> None:
    client.transaction(Append(log, str(number)) for number in range(1, 40))
    # No job ends before all four slots have one.
    all_busy = threading.Barrier(4, timeout=WAIT_TIMEOUT_S)

    def handle(record: Record, job: WorkContext) -> None:
        if record.offset < 4:
            all_busy.wait()
        job.commit([Add(f"{log}/{record.text}")])

    async def handle_async(record: Record, job: AsyncWorkContext) -> None:
        if record.offset < 4:
            await asyncio.to_thread(all_busy.wait)
        await job.commit([Add(f"{log}/{record.text}")])

    reports: list[BatchProgress] = []
    with ThreadPoolExecutor() as pool:
        workers = [
            pool.submit(client.work, log, "q", handle, concurrency=2, follow=False),
            pool.submit(asyncio.run, AsyncClient(url).work(log, "q", handle_async, concurrency=2, follow=False)),
        ]
        progress = client.wait_for_batch(log, "q", on_progress=reports.append)
        for worker in workers:
            worker.result()
    assert progress[:6] == (0, 40, 40, 0, 0, 0)
    assert reports[-1] == progress
    assert client.keys(f"{log}/") == {f"{log}/{number}": "1" for number in range(40)}
    assert client.queues(log) == [(log, "q", "ok", 0, 0, 0, 0, ())]


def test_a_failing_job_is_parked_with_its_error_and_can_be_retried_or_dropped(client: Client, log: str) -> None:
    client.transaction(Append(log, text) for text in "12")

    def handle(record: Record, job: WorkContext) -> None:
        if record.text == "0":
            raise subprocess.CalledProcessError(3, "render \udcff")
        if record.text == "1":
            with pytest.raises(bramble.ComparisonFailed):
                job.commit([Put(log, "v", revision=1)])

    client.work(log, "q", handle, attempts=2, retry_delay=0.01, follow=False)
    assert client.wait_for_batch(log, "q").parked == 2
    crashed, refused = sorted(client.parked_jobs(log, "q"))
    assert crashed[:5] == (0, 1, "failed", 2, 3)
    assert crashed.error.endswith("returned non-zero exit status 3.")
    assert "ComparisonFailed" in refused.error
    assert client.drop_parked(log, "q", [1]) == client.retry_parked(log, "q", "all") == 1
    assert drain(client, log) == [("0", 1)]
    client.delete_queue(log, "q")
    assert client.queues(log) == []


def test_a_job_that_exceeds_its_time_limit_fails_and_cannot_commit(client: Client, log: str) -> None:
    def handle(_: Record, job: WorkContext) -> None:
        eventually(lambda: job.cancelled)
        job.commit([Put(log, "late")])

    client.work(log, "q", handle, attempts=1, time_limit=0.05, follow=False)
    assert "time limit" in client.parked_jobs(log, "q")[0].error
    assert client.get(log) is None


def test_a_stop_an_interrupt_and_a_cancellation_use_no_attempt_but_an_exit_does(
    client: Client, url: str, log: str
) -> None:
    stop = threading.Event()

    def give_up(*_: object) -> None:
        stop.set()
        raise RuntimeError("stopped early")

    client.work(log, "q", give_up, stop=stop)
    with pytest.raises(KeyboardInterrupt):
        client.work(log, "q", lambda *_: signal.raise_signal(signal.SIGINT))

    async def cancel() -> None:
        started = asyncio.Event()

        async def hang(*_: object) -> None:
            started.set()
            await asyncio.Event().wait()

        worker = asyncio.create_task(AsyncClient(url).work(log, "q", hang, concurrency=2))
        await started.wait()
        worker.cancel()
        with pytest.raises(asyncio.CancelledError):
            await worker

    asyncio.run(cancel())
    with pytest.raises(SystemExit):
        client.work(log, "q", lambda *_: sys.exit(1), retry_delay=0.01)
    assert drain(client, log) == [("0", 2)]


def test_the_job_of_a_killed_worker_moves_before_its_ttl_has_passed(client: Client, url: str, log: str) -> None:
    program = f"import bramble, os; bramble.Client({url!r}).work({log!r}, 'q', lambda *_: os._exit(9), ttl=3600)"
    environment = {**os.environ, "PYTHONPATH": str(Path(bramble.__file__).parents[1])}
    assert subprocess.run([sys.executable, "-c", program], env=environment, check=False).returncode == 9
    assert drain(client, log) == [("0", 2)]


def test_a_worker_that_is_cut_off_commits_nothing_and_joins_again(client: Client, relay: Relay, log: str) -> None:
    errors: list[bramble.Error] = []

    def handle(_: Record, job: WorkContext) -> None:
        if job.attempt == 1:
            relay.drops_requests = True
            eventually(lambda: job.cancelled and not client.queues(log)[0].workers)
            relay.drops_requests = False
            relay.cut()
        try:
            job.commit([Add(log)])
        except bramble.LockLost as error:
            errors.append(error)

    Client(relay.url).work(log, "q", handle, ttl=SHORTEST_TTL_S, follow=False)
    assert (len(errors), client.get(log)) == (1, "1")


def test_a_job_continues_when_its_gateway_dies(server: Service, url: str, client: Client, log: str) -> None:
    with start_gateway(server) as first:

        def handle(_: Record, job: WorkContext) -> None:
            first.process.kill()
            first.process.wait()
            job.commit([Add(log, job.attempt)])

        Client([first.address, url]).work(log, "q", handle, follow=False)
    assert client.get(log) == "1"


def test_a_commit_whose_response_is_lost_succeeds_once(client: Client, url: str, relay: Relay, log: str) -> None:
    results: list[None] = []

    def handle(_: Record, job: WorkContext) -> None:
        relay.drops_responses = True
        job.commit([Add(log)])
        results.append(None)

    worker = Client([relay.url, url])
    worker.put(f"{log}/warm", "the client now has an id")
    worker.work(log, "q", handle, follow=False)
    assert (len(results), client.get(log)) == (1, "1")


@pytest.mark.parametrize("fault", ["drops_requests", "drops_responses"])
def test_a_commit_outlasts_an_outage_and_its_job_runs_once(
    client: Client, relay: Relay, log: str, fault: str, caplog: pytest.LogCaptureFixture
) -> None:
    committed: list[int] = []

    def handle(_: Record, job: WorkContext) -> None:
        setattr(relay, fault, True)
        job.commit([Add(log)])
        committed.append(job.attempt)

    worker = Client(relay.url, timeout=3)
    worker.put(f"{log}/warm", "the client now has an id")
    with ThreadPoolExecutor() as pool:
        working = pool.submit(worker.work, log, "q", handle, ttl=120, follow=False)
        eventually(lambda: getattr(relay, fault) and "waits" in caplog.text)
        setattr(relay, fault, False)
        working.result()
    assert (committed, client.get(log)) == ([1], "1")


def test_a_batch_omits_the_records_that_are_older_than_its_queue(
    client: Client, log: str, caplog: pytest.LogCaptureFixture
) -> None:
    client.work(log, "q", print, start="end", follow=False)
    assert client.wait_for_batch(log, "q", 0)[:3] == (1, 1, 0)
    assert "never ran" in caplog.text


def test_a_gap_ends_the_worker_unless_it_has_on_gap(client: Client, log: str, caplog: pytest.LogCaptureFixture) -> None:
    drain(client, log)
    client.transaction(Append(log, text) for text in "12")
    client.trim_log(log, 2)
    with pytest.raises(bramble.Error) as caught:
        drain(client, log)
    gaps: list[bramble.Error] = []
    client.work(log, "q", lambda *_: None, on_gap=gaps.append, follow=False)
    assert [caught.value.reason] == [gap.reason for gap in gaps] == ["trimmed-away"]
    assert [job[:3] for job in client.parked_jobs(log, "q")] == [(1, 1, "trimmed")]
    assert "is parked: its record was trimmed" in caplog.text


def test_wrong_arguments_fail_at_once(client: Client, log: str) -> None:
    with pytest.raises(bramble.NotFound):
        client.work(f"{log}-absent", "q", print)
    with pytest.raises(bramble.Error, match="name"):
        client.work(log, "a/b", print)
    with pytest.raises(ValueError, match="concurrency"):
        client.work(log, "q", print, concurrency=0)
    with pytest.raises(TypeError, match="AsyncClient"):
        client.work(log, "q", asyncio.sleep)  # type: ignore[arg-type]
    with pytest.raises(TypeError):
        client.drop_parked(log, "q", "12")  # type: ignore[arg-type]
