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


def run(job: dict[str, Any]) -> int:
    client = bramble.Client(f"http://{job['gateway']}")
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


started_at = time.perf_counter()
count = run(json.loads(sys.argv[1]))
print(json.dumps({"records": count, "seconds": time.perf_counter() - started_at}))
