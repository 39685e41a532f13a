"""Finds what speaks against stopping a node. Runs on a node, whose program and servers may be of the previous release.

The argument is a JSON object: `ids` has the member IDs of the inventory, and `target` the node to stop, or null.
Prints `leader`, the `unhealthy` members, and the `obstacles`, which leave out the target's own health.
Exits with 1 if there is an obstacle.
"""

from __future__ import annotations

import json
import subprocess
import sys
from typing import Any

# A server's own limit. A slow disk that exceeds it passes at a later attempt.
STALL_MS = 1000
# The limit of /readyz.
LAG_ENTRIES_MAX = 1000
DISK_FULL = 2


def ailment(member: dict[str, Any], server: dict[str, Any] | None, leader: dict[str, Any] | None) -> str | None:
    """Why the cluster cannot count on this member to commit writes. `member` is the leader's view of it, if there is one."""
    if server is None:
        return "does not respond"
    metrics = {metric["name"]: metric["value"] for metric in server["metrics"]}
    leader_index = next((metric["value"] for metric in leader["metrics"] if metric["name"] == "commit_index"), 0) if leader else 0
    cases = [
        (metrics.get("disk_read_only") == 1, "has a read-only disk"),
        (metrics.get("disk_space_state") == DISK_FULL, "has a full disk"),
        (metrics.get("disk_stalled_ms", 0) > STALL_MS, "has a stalled disk"),
        (leader is None or server["leader"] is None, "has no leader"),
        (not member["reachable"], "is cut off from the leader"),
        (not member["voter"], "is still a learner"),
        (leader_index - metrics.get("applied_index", 0) > LAG_ENTRIES_MAX, "has not caught up"),
        (metrics.get("write_stall_ms", 0) > STALL_MS, "leads, but cannot commit writes"),
    ]
    return next((text for applies, text in cases if applies), None)


def assess(status: dict[str, Any], ids: list[str], target: str | None) -> dict[str, Any]:
    servers = {server["status"]["node"]: server["status"] for server in status["servers"] if server["status"]}
    leader = servers.get(status["leader"])
    members = {member["id"]: member for member in (leader or status)["members"]}
    ailments = {name: text for name, member in members.items() if (text := ailment(member, servers.get(name), leader))}
    obstacles = [
        *(f"{name} {text}." for name, text in ailments.items() if name != target),
        *(f"{name} is not a member until site.yml has run." for name in ids if name not in members),
        *(f"{name} is a member, but is not in the inventory." for name in members if name not in ids),
    ]
    return {"leader": leader and leader["node"], "unhealthy": list(ailments), "obstacles": obstacles}


def main() -> None:
    request = json.loads(sys.argv[1])
    # The command also prints the status if it exits with 1.
    result = subprocess.run(["bramble", "status", "--json"], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if result.stdout:
        report = assess(json.loads(result.stdout), request["ids"], request["target"])
    else:
        report = {"leader": None, "unhealthy": [], "obstacles": [f"Cannot query the cluster: {result.stderr.strip()}"]}
    print(json.dumps(report))
    sys.exit(1 if report["obstacles"] else 0)


main()
