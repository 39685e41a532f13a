"""Writes at a fixed rate from several threads, and prints as JSON how many writes ended in each second.

python3 writer.py NAME SECONDS RATE URL...
"""

from __future__ import annotations

import collections
import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import bramble

NAME, SECONDS, RATE, URLS = sys.argv[1], int(sys.argv[2]), float(sys.argv[3]), sys.argv[4:]
THREADS = 24

client = bramble.Client(URLS)
client.create_log(NAME)
began, cpu_before = time.monotonic(), time.process_time()


def write(thread: int) -> collections.Counter[int]:
    """Appends and additions alternate. Their results show a write that is lost or executed twice."""
    ended: collections.Counter[int] = collections.Counter()
    number = 0
    while (elapsed := time.monotonic() - began) < SECONDS:
        time.sleep(max(0, (number * THREADS + thread) / RATE - elapsed))
        if number % 2:
            assert client.add(f"{NAME}/{thread}") == (number + 1) // 2
        else:
            client.append(NAME, f"{thread} {number}".ljust(100))
        number += 1
        ended[int(time.monotonic() - began)] += 1
    return ended


with ThreadPoolExecutor(THREADS) as pool:
    counts = list(pool.map(write, range(THREADS)))
cpu = time.process_time() - cpu_before
[log] = [info for info in client.logs() if info.name == NAME]
assert log.end == sum((sum(one.values()) + 1) // 2 for one in counts)
print(json.dumps({"cpuS": cpu, "perSecond": [sum(one[second] for one in counts) for second in range(SECONDS)]}))
