"""Uses one recipe until it is killed, and prints what it does as JSON lines.

python3 recipe_user.py ROLE URL...
"""

from __future__ import annotations

import contextlib
import json
import os
import sys
import time

import bramble

ROLE, PID, TTL_S = sys.argv[1], str(os.getpid()), 2
client = bramble.Client(sys.argv[2:], name=PID)


def report(event: str, **fields: object) -> None:
    print(json.dumps({"event": event, **fields}), flush=True)


def work(lock: bramble.Lock | bramble.AsyncLock, seconds: float, **fields: object) -> None:
    """Reports instants at which this process certainly relied on the lock."""
    until = time.monotonic() + seconds
    while (at := time.monotonic()) < until and lock.locked():
        report("active", at=at, token=lock.token, **fields)
        time.sleep(0.1)


def job(context: bramble.JobContext) -> int | None:
    work(context.lock, 0.8, period=context.period)
    return context.lock.token


def handle(record: bramble.Record, context: bramble.ConsumerContext) -> None:
    work(context.lock, 0.05)
    context.commit([bramble.Append("output", record.data)])


def use_recipe() -> None:
    if ROLE == "job":
        result = client.once(ROLE, job, every=1, ttl=TTL_S)
        if result.ran:
            report("succeeded", period=result.period, token=result.value)
        time.sleep(0.1)
    elif ROLE in ("election", "failover"):
        with client.campaign(ROLE, PID, wait=1 if ROLE == "failover" else None, ttl=TTL_S) as leadership:
            work(leadership, 3600)
    elif ROLE == "consumer":
        client.consume("input", "copy", handle, ttl=TTL_S)
    elif ROLE == "service":
        with client.register(ROLE, PID, ttl=TTL_S):
            time.sleep(3600)
    elif ROLE == "observer":
        for known, leader in client.observe("election"):
            report("state", known=known, pids=[leader.value] if leader else [], token=leader and leader.token)
    else:
        for known, instances in client.watch_service("service"):
            report("state", known=known, pids=[instance.address for instance in instances])


while True:
    with contextlib.suppress(bramble.LockLost, bramble.LockTimeout):
        use_recipe()
