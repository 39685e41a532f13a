"""Appends numbered records to a log of its own until SIGTERM, then checks the log and deletes it. Runs on each node.

    workload.py AGENT RESULT-FILE

The result is {"records", "problem"}, where the problem is '' if the log had each record once and in order. If the playbook is
interrupted, nobody stops the workload, so it also ends when the agent has listed no fault for a while.
"""

from __future__ import annotations

import contextlib
import http.client
import json
import secrets
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

INTERVAL_SECONDS = 0.2
FAULT_POLL_SECONDS = 10
ABANDONED_AFTER_SECONDS = 300
# Longer than any election, so that no outcome is unknown.
TIMEOUT = ["--timeout", "30s"]

stopped = threading.Event()


def bramble(*arguments: str) -> str:
    return subprocess.run(["bramble", *arguments, *TIMEOUT], check=True, capture_output=True, text=True).stdout


def has_fault(agent: str) -> bool:
    try:
        with contextlib.closing(http.client.HTTPConnection(agent, timeout=5)) as connection:
            connection.request("GET", "/api/faults")
            return bool(json.load(connection.getresponse()).get("faults"))
    except (OSError, ValueError, http.client.HTTPException):
        return False


def stop_when_abandoned(agent: str) -> None:
    last_fault = time.monotonic()
    while time.monotonic() - last_fault < ABANDONED_AFTER_SECONDS:
        time.sleep(FAULT_POLL_SECONDS)
        if has_fault(agent):
            last_fault = time.monotonic()
    stopped.set()


def append_until_stopped(log: str) -> int:
    """Returns the number of records, all of which have been acknowledged."""
    command = ["bramble", "append", log, "--lines", *TIMEOUT]
    append = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, bufsize=0)
    assert append.stdin is not None
    count = 0
    with contextlib.suppress(BrokenPipeError):
        while not stopped.wait(INTERVAL_SECONDS):
            count += 1
            append.stdin.write(f"{count}\n".encode())
    errors = append.communicate()[1]
    if append.returncode != 0:
        raise subprocess.CalledProcessError(append.returncode, command, stderr=errors.decode())
    return count


def compare(records: list[str], count: int) -> str:
    if records == [str(number) for number in range(1, count + 1)]:
        return ""
    return f"{count} records were acknowledged, but the log has {len(records)}, or has them in another order"


def run() -> tuple[int, str]:
    log = f"demonstration-{secrets.token_hex(4)}"
    try:
        bramble("log", "create", log)
        count = append_until_stopped(log)
        return count, compare(bramble("read", log).split(), count)
    except subprocess.CalledProcessError as error:
        return 0, f"bramble {error.cmd[1]} failed: {error.stderr.strip()}"
    finally:
        with contextlib.suppress(subprocess.CalledProcessError):
            bramble("log", "delete", log)


def main(agent: str, result_file: str) -> None:
    signal.signal(signal.SIGTERM, lambda *_: stopped.set())
    threading.Thread(target=stop_when_abandoned, args=[agent], daemon=True).start()
    records, problem = run()
    Path(result_file).write_text(json.dumps({"records": records, "problem": problem}))


main(*sys.argv[1:])
