"""Locks and semaphores: the interface of threading.Lock, and what the holder knows when things fail."""

from __future__ import annotations

import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import SHORTEST_TTL_S, WAIT_TIMEOUT_S, FakeGateway, Relay, eventually, in_child, problem, response

import bramble


def lock_info(client: bramble.Client, name: str) -> bramble.LockInfo:
    return next((info for info in client.locks() if info.name == name), bramble.LockInfo(name, (), ()))


def test_a_lock_behaves_like_threading_lock(client: bramble.Client, name: str) -> None:
    lock, other = client.lock(name), client.lock(name, wait=0.05)
    with pytest.raises(RuntimeError):
        lock.release()
    with pytest.raises(ValueError, match="non-blocking"):
        lock.acquire(False, 1)
    assert lock.acquire()
    first = lock.fence
    assert lock.locked()
    assert not any([lock.acquire(False), lock.acquire(timeout=0.01), other.acquire(False), other.acquire()])
    with pytest.raises(bramble.LockTimeout), other:
        pass
    [holder], waiters = lock_info(client, name)[1:]
    assert (holder.token, holder.mode, holder.ttl, waiters) == (first.token, "exclusive", 10, ())
    with ThreadPoolExecutor() as pool:
        pool.submit(lock.release).result()
    assert (lock.locked(), lock.lost, lock.token) == (False, False, first.token)
    with pytest.raises(ValueError, match="not held"):
        client.put(name, "v", lock=lock)
    with lock:
        assert lock.fence.token > first.token
        with pytest.raises(bramble.LockLost):
            client.put(name, "v", lock=first)
        lock.check()


def test_threads_that_share_a_lock_object_exclude_each_other(client: bramble.Client, name: str) -> None:
    shared = client.lock(name)

    def increment(number: int) -> None:
        with shared if number % 2 else client.lock(name) as lock:
            client.put(name, str(int(client.get(name) or 0) + 1), lock=lock)

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(increment, range(24)))
    assert client.get(name) == "24"


def test_shared_holders_keep_an_exclusive_one_out(client: bramble.Client, name: str) -> None:
    with client.lock(name, shared=True), client.lock(name, shared=True, wait=0):
        assert not client.lock(name).acquire(False)


def test_threads_that_share_a_semaphore_each_get_a_slot(client: bramble.Client, name: str) -> None:
    semaphore = client.semaphore(name, 2)
    inside = threading.Barrier(3, timeout=WAIT_TIMEOUT_S)

    def work() -> bool:
        with semaphore as slot:
            inside.wait()
            inside.wait()
        return slot.locked()

    with ThreadPoolExecutor() as pool:
        results = [pool.submit(work) for _ in range(2)]
        inside.wait()
        assert semaphore.acquire(blocking=False) is None
        inside.wait()
    assert [result.result() for result in results] == [False, False]
    with pytest.raises(RuntimeError):
        semaphore.release()


def test_a_lock_outlasts_broken_connections_and_a_stalled_gateway(relay: Relay, url: str, name: str) -> None:
    with bramble.Client([relay.url, url]).lock(name, ttl=3) as lock:
        relay.cut()
        eventually(lambda: b"POST /v1/leases" in relay.requests)
        relay.drops_requests = True
        assert not bramble.Client(url).lock(name).acquire(timeout=3.5)
        assert not lock.lost


def test_a_holder_that_is_cut_off_knows_before_the_lock_passes_on(
    relay: Relay, client: bramble.Client, name: str
) -> None:
    notices: list[bramble.Lock] = []
    lock = bramble.Client(relay.url).lock(name, ttl=SHORTEST_TTL_S, on_lost=notices.append)
    lock.acquire()
    relay.drops_requests = True
    with client.lock(name):
        assert lock.lost
    eventually(lambda: notices == [lock])
    relay.drops_requests = False
    with pytest.raises(bramble.LockLost):
        lock.release()
    with lock:
        assert not lock.lost


@pytest.mark.parametrize("noticed_by", ["renewal", "write", "release"])
def test_a_forced_release_is_noticed(client: bramble.Client, name: str, noticed_by: str) -> None:
    lock = client.lock(name, ttl=2 if noticed_by == "renewal" else 3600).__enter__()
    client.force_release(name)
    if noticed_by == "renewal":
        assert lock.wait_lost(WAIT_TIMEOUT_S)
    elif noticed_by == "write":
        with pytest.raises(bramble.LockLost):
            client.put(name, "v", lock=lock)
        assert lock.lost
    with pytest.raises(bramble.LockLost):
        lock.__exit__(None)


@pytest.mark.parametrize("token", [None, 8])
def test_a_renewal_without_the_fencing_token_is_a_loss(fake: FakeGateway, token: int | None) -> None:
    renewal = response(200 if token else 202, {"token": token, "ttlMs": 1000})
    fake.script = [response(200, {"token": 7, "ttlMs": 1000}), renewal]
    lock = bramble.Client(fake.url, watchdog=False).lock("a").__enter__()
    assert lock.wait_lost(WAIT_TIMEOUT_S)
    with pytest.raises(bramble.LockLost, match="fencing token 7"):
        lock.release()
    assert fake.seen[-1].method == "DELETE"


def test_a_waiter_whose_lease_ended_queues_with_a_new_one(fake: FakeGateway) -> None:
    fake.script = [problem(409, "lease-ended", 2), response(200, {"token": 7, "ttlMs": 10_000})]
    with bramble.Client(fake.url, watchdog=False).lock("a") as lock:
        assert lock.token == 7
    assert len({seen.target.partition("?")[0] for seen in fake.seen if seen.method == "PUT"}) == 2


def test_a_forked_child_neither_holds_nor_releases_the_lock(client: bramble.Client, name: str) -> None:
    def child() -> None:
        assert (lock.lost, lock.locked()) == (True, False)
        client.put(name, "fenced by the parent", lock=lock)
        lock.release()
        assert not lock.acquire(False)

    with client.lock(name) as lock:
        in_child(child)()
        client.put(name, "still held", lock=lock)


def test_the_lock_of_a_killed_process_passes_on_before_its_ttl(client: bramble.Client, name: str) -> None:
    reader, writer = os.pipe()

    def holder() -> None:
        os.close(writer)
        client.put(name, "alive", lock=client.lock(name, ttl=3600).__enter__(), bound=True)
        in_child(lambda: os.read(reader, 1))  # A child that outlives the holder does not keep the lock.
        os.kill(os.getpid(), signal.SIGKILL)

    with pytest.raises(AssertionError):
        in_child(holder)()
    with client.lock(name, wait=WAIT_TIMEOUT_S):
        assert client.get(name) is None
    os.close(reader)
    os.close(writer)


def test_an_interrupted_acquire_leaves_the_queue(client: bramble.Client, name: str) -> None:
    def interrupt() -> None:
        eventually(lambda: lock_info(client, name).waiters)
        signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGUSR1)

    previous = signal.signal(signal.SIGUSR1, signal.default_int_handler)
    with client.lock(name):
        threading.Thread(target=interrupt).start()
        with pytest.raises(KeyboardInterrupt):
            client.lock(name, ttl=3600).acquire()
        assert lock_info(client, name).waiters == ()
    signal.signal(signal.SIGUSR1, previous)


def test_a_holder_that_closes_its_descriptors_keeps_its_lock(url: str, name: str) -> None:
    def holder() -> None:
        client = bramble.Client(url)
        client.lock(name, ttl=3600).acquire()
        client.close()
        os.closerange(3, 1024)
        assert not client.lock(name).acquire(timeout=1)

    in_child(holder)()
