"""Finds ports that are taken on this node, and ports of other nodes that a firewall blocks. Runs on a node.

The argument is a JSON object with the lists `listen` and `reach`, whose items have a `protocol`, an `address` and a `port`.
An item of `listen` also has a systemd `unit`, and `active` lists the units that are running.
Prints the items that fail, as `taken` and `blocked`.
"""

from __future__ import annotations

import errno
import json
import re
import shutil
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

KINDS = {"TCP": socket.SOCK_STREAM, "UDP": socket.SOCK_DGRAM}


def is_taken(item: dict[str, str]) -> bool:
    with socket.socket(socket.AF_INET, KINDS[item["protocol"]]) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, item["protocol"] == "TCP")
        try:
            probe.bind((item["address"], int(item["port"])))
        except OSError as error:
            return error.errno == errno.EADDRINUSE
    return False


def is_used_by_unit(item: dict[str, str]) -> bool:
    """An active unit may still listen on an earlier port, while another program has this one."""
    if shutil.which("ss") is None:
        return True
    command = ["ss", "-Hlnp", f"--{item['protocol'].lower()}", f"sport = :{item['port']}"]
    pids = re.findall(r"pid=(\d+)", subprocess.run(command, capture_output=True, text=True, check=False).stdout)
    try:
        return not pids or any(f"/{item['unit']}.service" in Path("/proc", pid, "cgroup").read_text() for pid in pids)
    except OSError:
        # The listener has just exited.
        return True


def is_blocked(item: dict[str, str]) -> bool:
    """An unfiltered port without a listener refuses the connection. A UDP item must have no listener."""
    for _ in range(3):
        with socket.socket(socket.AF_INET, KINDS[item["protocol"]]) as probe:
            probe.settimeout(1.5)
            try:
                probe.connect((item["address"], int(item["port"])))
                if item["protocol"] == "UDP":
                    probe.send(b"\0")
                    probe.recv(1)
                return False
            except ConnectionRefusedError:
                return False
            except OSError:
                continue
    return True


def main() -> None:
    request = json.loads(sys.argv[1])
    with ThreadPoolExecutor(16) as pool:
        blocked = [item for item, found in zip(request["reach"], pool.map(is_blocked, request["reach"])) if found]
    taken = [item for item in request["listen"] if is_taken(item) and not (item["unit"] in request["active"] and is_used_by_unit(item))]
    print(json.dumps({"taken": taken, "blocked": blocked}))


main()
