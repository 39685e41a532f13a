"""Prints, as a JSON list, the members that have unrepaired damage. Runs on a node, whose program may be of the previous release.

The argument is the node's own member ID. If its server does not respond, the last record of its checks decides.
"""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

CHECKS = Path("/var/lib/bramble/checks")
DAMAGE_METRICS = ("damaged_records", "damaged_files")


def has_recorded_damage() -> bool:
    try:
        # A checksum precedes the JSON.
        return bool(json.loads(CHECKS.read_text().partition(" ")[2])["damaged"])
    except (OSError, ValueError, KeyError):
        return False


def main() -> None:
    # The command also prints the status if it exits with 1.
    result = subprocess.run(["bramble", "status", "--json"], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    servers = [server["status"] for server in json.loads(result.stdout)["servers"] if server["status"]] if result.stdout else []
    is_damaged = {
        server["node"]: any(metric["name"] in DAMAGE_METRICS and metric["value"] > 0 for metric in server["metrics"]) for server in servers
    }
    is_damaged.setdefault(sys.argv[1], has_recorded_damage())
    print(json.dumps(sorted(name for name, damaged in is_damaged.items() if damaged)))


main()
