"""Runs one job of the log's benchmark (job.ts) through the Python client."""

from __future__ import annotations

import json
import sys
import time
from datetime import datetime
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).parents[2] / "clients" / "python" / "src"))

import bramble


def run(client: bramble.Client, job: dict[str, Any]) -> int:
    if job["type"] == "query":
        query = {name: value for name, value in job["query"].items() if name != "logs"}
        period = {name: datetime.fromisoformat(query[name]) for name in ("since", "until") if name in query}
        return len(client.read(job["log"], **{**query, **period}))
    if job["type"] == "import":
        with open(job["file"], "rb") as lines:
            return client.append_all(job["log"], lines).appended
    if job["type"] == "read":
        since, until = (datetime.fromisoformat(job[name].replace("Z", "+00:00")) for name in ("since", "until"))
        return len(client.read(job["log"], since=since, until=until))
    sizes: list[int] = []
    client.consume(
        job["log"], job["consumer"], lambda records, _: sizes.append(len(records)), batch=job["batch"], follow=False
    )
    return sum(sizes)


given = json.loads(sys.argv[1])
connected = bramble.Client(f"http://{given['gateway']}")
if given["type"] == "query":
    connected.read(given["log"], limit=1)
started_at = time.perf_counter()
count = run(connected, given)
print(json.dumps({"records": count, "seconds": time.perf_counter() - started_at}))
