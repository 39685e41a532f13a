"""One recipe in its Python form. test/recipes/site.ts describes the settings and the output."""

from __future__ import annotations

import importlib
import json
import os
import signal
import sys
import time

import bramble

recipe, name, text, *urls = sys.argv[1:]
settings = json.loads(text)
seconds = {key[:-2]: value / 1000 for key, value in settings.items() if key.endswith("Ms")}
ttl, time_limit = seconds["ttl"], seconds.get("timeLimit")
client = bramble.Client(urls, timeout=seconds.get("timeout"))
signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
if "now" in seconds:
    time.time = lambda: seconds["now"]
if settings.get("isWorker"):
    client.put(f"preloaded/{name}", "yes")
    if pid := os.fork():
        signal.signal(signal.SIGTERM, lambda *_: os.kill(pid, signal.SIGTERM))
        sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
if settings.get("hasGevent"):
    importlib.import_module("gevent.monkey").patch_all()


def work(detail: object, lock: bramble.Lock | None = None, registration: bramble.Registration | None = None) -> None:
    try:
        print("start", detail)
        while os.path.exists("hold") and not (lock and lock.lost):
            time.sleep(0.1)
    except SystemExit:
        if registration:
            registration.deregister()
        print("stopping")
        while os.path.exists("drain"):
            time.sleep(0.1)
        raise


if recipe == "once":
    client.once(
        name,
        lambda job: work(job.period),
        every=seconds.get("every"),
        every_months=settings.get("everyMonths"),
        time_zone=settings.get("timeZone"),
        time_limit=time_limit,
        ttl=ttl,
    )
elif recipe == "elect":
    with client.campaign(name, "a", ttl=ttl) as leadership:
        work("a", leadership)
elif recipe == "semaphore":
    with client.semaphore(name, settings["slots"], ttl=ttl) as slot:
        work("a", slot)
elif recipe == "service":
    with client.register(name, "a", ttl) as registered:
        work("a", registration=registered)
elif recipe == "consume":
    start = settings.get("from", "start")
    client.consume(name, "c", lambda record, _: work(record.text), start=start, time_limit=time_limit, ttl=ttl)
elif recipe == "work":
    start = settings.get("from", "start")
    client.work(name, "q", lambda record, _: work(record.text), start=start, time_limit=time_limit, ttl=ttl)
else:
    for change in client.watch(name, latest=True):
        work(change.value)
