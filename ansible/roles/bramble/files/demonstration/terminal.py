"""Waits for Enter with a time limit, which Ansible's `pause` cannot do. Runs on the controller.

    terminal.py find WORKER-PID          prints {"pid", "path"} of ansible-playbook and its terminal, or {} without one
    terminal.py wait PID PATH SECONDS    prompts on that terminal

From ansible-core 2.19 on, a task has no controlling terminal, so it must open the terminal by its path.
"""

from __future__ import annotations

import json
import os
import select
import subprocess
import sys
import termios
import time

POLL_SECONDS = 0.2


def process_field(pid: str, field: str) -> str:
    return subprocess.check_output(["ps", "-o", f"{field}=", "-p", pid], text=True).strip()


def find(worker: str) -> dict[str, str]:
    try:
        pid = process_field(worker, "ppid")
        path = f"/dev/{process_field(pid, 'tty')}"
        is_in_foreground = "+" in process_field(pid, "stat")
        os.close(os.open(path, os.O_RDWR | os.O_NOCTTY))
    except (OSError, subprocess.CalledProcessError):
        return {}
    # Only Linux shows whether stdin is redirected.
    stdin = f"/proc/{pid}/fd/0"
    is_redirected = os.path.lexists(stdin) and os.path.realpath(stdin) not in (path, "/dev/tty")
    return {"pid": pid, "path": path} if is_in_foreground and not is_redirected else {}


def wait(pid: int, path: str, seconds: int) -> None:
    terminal = os.open(path, os.O_RDWR | os.O_NOCTTY)
    # An Enter from before the prompt must not end a fault that nobody has seen yet.
    termios.tcflush(terminal, termios.TCIFLUSH)
    os.write(terminal, b"Press Enter to end this fault and continue.\n")
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        has_input = bool(select.select([terminal], [], [], POLL_SECONDS)[0])
        # Raises once the playbook has been killed, after which the input belongs to the shell.
        os.kill(pid, 0)
        if has_input:
            os.read(terminal, 1024)
            return


if sys.argv[1] == "find":
    print(json.dumps(find(sys.argv[2])))
else:
    wait(int(sys.argv[2]), sys.argv[3], int(sys.argv[4]))
