"""Contends for locks and appends, and records what it sees as a history for `bramble check`.

python3 contender.py threads|asyncio|fork NUMBER FOLDER LOCKS TTL URL...

It runs until FOLDER/stop exists or its parent ends. With fork, it is the processes NUMBER to NUMBER + 2.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import json
import os
import random
import sys
import time
import warnings
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import bramble

MODE, NUMBER, FOLDER = sys.argv[1], int(sys.argv[2]), Path(sys.argv[3])
LOCKS, TTL, URLS = int(sys.argv[4]), float(sys.argv[5]), sys.argv[6:]
TIMEOUT_S = 6
WAIT_S = 3


class Actor:
    """One thread or task. It believes that it holds a lock for as long as `remaining` has ever promised."""

    def __init__(self, process: int, slot: int) -> None:
        self.client = process * 2 + slot
        self.random = random.Random(self.client)
        self._file = os.open(FOLDER / f"history-{process}.jsonl", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        self._numbers = itertools.count()
        self._believes_until = 0

    def rounds(self) -> Iterator[str]:
        parent = os.getppid()
        while not (FOLDER / "stop").exists() and os.getppid() == parent:
            yield f"lock-{self.random.randrange(LOCKS)}"

    def believes(self, lock: bramble.Lock | bramble.AsyncLock) -> bool:
        before, remaining = time.monotonic_ns(), lock.remaining
        if remaining:
            self._believes_until = before + int(remaining * 1e9)
        return remaining > 0

    def pause(self) -> float:
        """Some holds last long enough to need renewals."""
        return TTL / 2 if self.random.random() < 0.02 else self.random.uniform(0, 0.1)

    @contextlib.contextmanager
    def holding(self, lock: bramble.Lock | bramble.AsyncLock, invoked: int) -> Iterator[None]:
        self._believes_until = 0
        self._operation("acquire", lock.name, {}, invoked, 0, {"token": lock.token})
        yield
        if self.believes(lock):
            # release() does not report whether a gateway confirmed it.
            self._operation("release", lock.name, {"token": lock.token}, time.monotonic_ns(), None)
        else:
            until = str(min(self._believes_until or invoked, time.monotonic_ns()))
            self._write({"op": "lost", "key": lock.name, "arg": {"token": lock.token}, "heldUntilNs": until})

    @contextlib.contextmanager
    def appending(self, lock: bramble.Lock | bramble.AsyncLock | None) -> Iterator[dict[str, Any]]:
        """The caller appends `data` to `log`, and sets `offset`."""
        step: dict[str, Any] = {"log": lock.name if lock else "open", "data": f"{self.client} {next(self._numbers)}"}
        arg = {"data": step["data"], **({"lock": lock.name, "token": lock.token} if lock else {})}
        invoked = time.monotonic_ns()
        try:
            yield step
        except (bramble.LockLost, bramble.Unavailable, bramble.OutcomeUnknown) as error:
            code = None if error.may_have_happened else 2 if isinstance(error, bramble.LockLost) else 5
            self._operation("append", step["log"], arg, invoked, code)
        else:
            self._operation("append", step["log"], arg, invoked, 0, {"offset": step["offset"]})

    def _operation(self, op: str, key: str, arg: object, invoked: int, code: int | None, result: object = None) -> None:
        times = {"invokeNs": str(invoked), "completeNs": None if code is None else str(time.monotonic_ns())}
        outcome = {"result": result, "code": code, "definite": code is not None}
        self._write({"op": op, "key": key, "arg": arg, **times, **outcome})

    def _write(self, line: dict[str, Any]) -> None:
        os.write(self._file, f"{json.dumps({'client': self.client, **line})}\n".encode())


def contend(client: bramble.Client, actor: Actor) -> None:
    for name in actor.rounds():
        invoked = time.monotonic_ns()
        with (
            contextlib.suppress(bramble.LockTimeout, bramble.LockLost, bramble.Unavailable),
            client.lock(name, wait=WAIT_S, ttl=TTL) as lock,
            actor.holding(lock, invoked),
        ):
            for _ in range(2):
                if actor.believes(lock):
                    with actor.appending(lock) as step:
                        step["offset"] = client.append(step["log"], step["data"], lock)
                    actor.believes(lock)
                    time.sleep(actor.pause())
        with actor.appending(None) as step:
            step["offset"] = client.append(step["log"], step["data"])


async def contend_async(client: bramble.AsyncClient, actor: Actor) -> None:
    for name in actor.rounds():
        invoked = time.monotonic_ns()
        with contextlib.suppress(bramble.LockTimeout, bramble.LockLost, bramble.Unavailable):
            async with client.lock(name, wait=WAIT_S, ttl=TTL) as lock:
                with actor.holding(lock, invoked):
                    for _ in range(2):
                        if actor.believes(lock):
                            with actor.appending(lock) as step:
                                step["offset"] = await client.append(step["log"], step["data"], lock)
                            actor.believes(lock)
                            await asyncio.sleep(actor.pause())
        with actor.appending(None) as step:
            step["offset"] = await client.append(step["log"], step["data"])


def with_threads() -> None:
    client = bramble.Client(URLS, timeout=TIMEOUT_S)
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda slot: contend(client, Actor(NUMBER, slot)), range(2)))


async def with_tasks() -> None:
    client = bramble.AsyncClient(URLS, timeout=TIMEOUT_S)
    await asyncio.gather(*(contend_async(client, Actor(NUMBER, slot)) for slot in range(2)))


def with_children() -> None:
    # Python warns of a fork while the lock's renewal thread runs, which is the situation that this tests.
    warnings.filterwarnings("ignore", ".*use of fork", DeprecationWarning)
    client = bramble.Client(URLS, timeout=TIMEOUT_S)
    children: list[int] = []
    # The children inherit a connection, a client id, a watchdog and a held lock, and leave its block.
    with client.lock(f"parent-{NUMBER}", ttl=60) as lock:
        client.put(f"parent-{NUMBER}", "forks", lock)
        offset = 0
        for child in (1, 2):
            if (pid := os.fork()) == 0:
                offset, children = child, []
                break
            children.append(pid)
        assert lock.lost == bool(offset)
    contend(client, Actor(NUMBER + offset, 0))
    assert all(os.waitpid(pid, 0)[1] == 0 for pid in children)


if MODE == "threads":
    with_threads()
elif MODE == "asyncio":
    asyncio.run(with_tasks())
else:
    with_children()
