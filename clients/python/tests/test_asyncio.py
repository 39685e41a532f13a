"""What differs under asyncio: tasks, cancellation and the event loop."""

from __future__ import annotations

import asyncio
import time

import pytest
from support import SHORTEST_TTL_S, WAIT_TIMEOUT_S, Relay

import bramble


def test_tasks_share_a_client_across_event_loops(url: str, name: str) -> None:
    client = bramble.AsyncClient(url.replace("127.0.0.1", "localhost"))

    async def add_ten() -> list[int]:
        return list(await asyncio.gather(*(client.add(name) for _ in range(10))))

    assert sorted(asyncio.run(add_ten()) + asyncio.run(add_ten())) == list(range(1, 21))


def test_tasks_exclude_each_other_and_a_follower_sees_their_records(url: str, name: str) -> None:
    async def main() -> None:
        async with bramble.AsyncClient(url) as client:
            await client.create_log(name, guard=name)
            shared = client.lock(name)

            async def work(lock: bramble.AsyncLock) -> None:
                async with lock:
                    number = int(await client.get(name) or 0)
                    await client.transaction([bramble.Put(name, str(number + 1)), bramble.Append(name, "x")], lock)

            await asyncio.gather(*(work(lock) for _ in range(4) for lock in (shared, client.lock(name))))
            records, changes = client.follow(name, last=1), client.watch(name)
            assert ((await records.__anext__()).offset, (await changes.__anext__()).value) == (7, "8")
            await records.aclose()
            await changes.aclose()

    asyncio.run(main())


def test_a_cancelled_request_leaves_no_response_for_the_next(relay: Relay, name: str) -> None:
    async def main() -> None:
        client = bramble.AsyncClient(relay.url)
        await client.put(name, "first")
        for _ in range(5):
            cancelled = asyncio.create_task(client.get(f"{name}/absent"))
            await asyncio.sleep(0)
            cancelled.cancel()
            await asyncio.wait([cancelled])
            assert await client.get(name) == "first"

    asyncio.run(main())


def test_a_cancelled_holder_or_waiter_leaves_the_lock_free(url: str, name: str) -> None:
    async def main() -> None:
        client = bramble.AsyncClient(url)
        semaphore = client.semaphore(name, 2, ttl=3600)

        async def hold() -> None:
            async with semaphore:
                await asyncio.Event().wait()

        async def counts() -> list[tuple[int, int]]:
            return [(len(info.holders), len(info.waiters)) for info in await client.locks() if info.name == name]

        tasks = [asyncio.create_task(hold()) for _ in range(3)]
        while await counts() != [(2, 1)]:
            await asyncio.sleep(0.02)
        tasks.append(asyncio.create_task(hold()))
        await asyncio.sleep(0)  # This one is cancelled while its first request is in flight.
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)
        async with client.lock(name, wait=WAIT_TIMEOUT_S):
            pass

    asyncio.run(asyncio.wait_for(main(), WAIT_TIMEOUT_S))


def test_a_blocked_event_loop_loses_the_lock_and_knows_it(url: str, name: str) -> None:
    async def main() -> None:
        notified = asyncio.Event()

        async def on_lost(_: bramble.AsyncLock) -> None:
            notified.set()

        lock = bramble.AsyncClient(url).lock(name, ttl=SHORTEST_TTL_S, on_lost=on_lost)
        await lock.acquire()
        time.sleep(SHORTEST_TTL_S)
        assert lock.lost
        await notified.wait()
        with pytest.raises(bramble.LockLost):
            await lock.release()

    asyncio.run(asyncio.wait_for(main(), WAIT_TIMEOUT_S))


def test_the_blocking_client_works_inside_a_coroutine(client: bramble.Client, name: str) -> None:
    async def main() -> None:
        with client.lock(name) as lock:
            client.put(name, "v", lock=lock)
        assert next(client.watch(name)).value == "v"

    asyncio.run(main())


def test_a_cancelled_acquire_of_a_free_lock_leaves_no_holder(url: str, name: str) -> None:
    async def main() -> None:
        client = bramble.AsyncClient(url)

        async def hold(number: int) -> None:
            async with client.lock(f"{name}-{number}", ttl=3600):
                await asyncio.Event().wait()

        for number in range(20):
            task = asyncio.create_task(hold(number))
            await asyncio.sleep(number / 4000)
            task.cancel()
            await asyncio.wait([task])
        async with client.lock(name):
            assert [info.name for info in await client.locks() if info.name.startswith(name)] == [name]

    asyncio.run(main())


def test_a_release_from_another_task_spares_the_slots_of_with_blocks(url: str, name: str) -> None:
    async def main() -> None:
        semaphore = bramble.AsyncClient(url).semaphore(name, 3)
        async with semaphore as entered:
            first, second = [await asyncio.create_task(semaphore.acquire()) for _ in range(2)]
            assert first
            assert second
            await semaphore.release(second)
            assert (first.locked(), second.locked()) == (True, False)
            await semaphore.release()
            assert (entered.locked(), first.locked()) == (True, False)

    asyncio.run(main())


def test_a_follower_survives_timeouts(url: str, name: str) -> None:
    async def main() -> None:
        client = bramble.AsyncClient(url)
        await client.create_log(name)
        records = client.follow(name)
        for text in "ab":
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(records.__anext__(), 0.05)
            await client.append(name, text)
            assert (await records.__anext__()).text == text
        waiting = asyncio.create_task(records.__anext__())
        await asyncio.sleep(0)
        await records.aclose()
        with pytest.raises(StopAsyncIteration):
            await waiting

    asyncio.run(main())
