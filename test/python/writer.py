"""Writes from several threads, and prints as JSON how much time and CPU time that took.

python3 writer.py NAME THREADS WRITES_PER_THREAD URL...
"""

from __future__ import annotations

import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import bramble

NAME, THREADS, WRITES, URLS = sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), sys.argv[4:]

client = bramble.Client(URLS)
client.create_log(NAME)
began, cpu_before = time.monotonic(), time.process_time()


def write(thread: int) -> None:
    """Appends and additions alternate. Their results show a write that is lost or executed twice."""
    for number in range(WRITES):
        if number % 2:
            assert client.add(f"{NAME}/{thread}") == (number + 1) // 2
        else:
            client.append(NAME, f"{thread} {number}".ljust(100))


with ThreadPoolExecutor(THREADS) as pool:
    list(pool.map(write, range(THREADS)))
print(json.dumps({"seconds": time.monotonic() - began, "cpuS": time.process_time() - cpu_before}))
[log] = [info for info in client.logs() if info.name == NAME]
assert log.end == THREADS * ((WRITES + 1) // 2)
