"""An application that uses its client at import, then in the workers of a WSGI server, Celery or multiprocessing."""

from __future__ import annotations

import importlib
import multiprocessing
import os
import sys
import time
from collections.abc import Callable

import bramble

TTL_S = 4
MODEL = os.environ["MODEL"]
CLIENT = bramble.Client(os.environ["GATEWAY"], cafile=os.environ["CAFILE"])
SHARED_LOCK = CLIENT.lock(MODEL)
with SHARED_LOCK:
    CLIENT.put(f"{MODEL}/imported", "yes")


def task(client: bramble.Client = CLIENT) -> None:
    """Uses every recipe, outlasts a TTL, and then increments a counter that only the lock protects."""
    name = os.urandom(8).hex()
    with client.campaign(name, "a", ttl=TTL_S), client.register(name, "a"), client.semaphore(f"{name}.slots", 2):
        client.create_log(name)
        client.once(name, lambda _: client.append(name, "a"), every=86_400, time_limit=60)
        client.consume(name, "c", lambda record, _: client.put(name, record.text), follow=False)
        assert next(client.watch(name, latest=True)).value == client.instances(name)[0].address
        time.sleep(TTL_S + 0.5)
    with SHARED_LOCK:
        client.put(f"{MODEL}/done", str(int(client.get(f"{MODEL}/done") or 0) + 1))


def application(environ: dict[str, str], start_response: Callable[..., object]) -> list[bytes]:
    if environ["PATH_INFO"] == "/task":
        task()
    if environ["PATH_INFO"] == "/crash":
        CLIENT.lock(f"{MODEL}.crash", ttl=600).acquire()
        CLIENT.put(f"{MODEL}/crashed", "yes")
        os._exit(1)
    start_response("200 OK", [("Content-Length", "0")])
    return []


if MODEL.startswith("celery"):
    app = importlib.import_module("celery").Celery(broker="filesystem://")
    app.conf.broker_transport_options = {"data_folder_in": "queue", "data_folder_out": "queue"}
    os.makedirs("queue", exist_ok=True)
    celery_task = app.task(name="task")(task)

if __name__ == "__main__":
    count = int(sys.argv[2])
    if sys.argv[1] == "celery":
        for _ in range(count):
            celery_task.delay()
    else:
        with multiprocessing.get_context(sys.argv[1]).Pool(count) as pool:
            pool.map(task, [CLIENT] * count)
