"""Reconciles one ufw application profile and its rules, and prints each change. Runs on a node.

The argument is a JSON object; see tasks/firewall.yml. Rules that name a profile are distinct from the owner's rules for
the same ports, so adding or deleting them never affects the owner's.
"""

from __future__ import annotations

import ipaddress
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path


def run(*command: str) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False, env={**os.environ, "LC_ALL": "C"})
    if done.returncode != 0:
        sys.exit(f"{' '.join(command)} failed: {done.stderr}{done.stdout}")
    return done.stdout


def subnets_of(address: str) -> list[str]:
    interfaces = [line.split()[3] for line in run("ip", "-o", "-4", "address").splitlines()]
    return [str(ipaddress.ip_interface(one).network) for one in interfaces if one.split("/")[0] == address]


def rule_for(source: str, profile: str) -> str:
    """The rule as `ufw show added` prints it."""
    if source in ("any", "0.0.0.0/0"):
        return f"allow {profile}"
    try:
        network = ipaddress.ip_network(source, strict=False)
    except ValueError:
        sys.exit(f'bramble_firewall_sources has "{source}". Use an address, a network such as 192.168.1.0/24, or any.')
    return f"allow from {network.network_address if network.num_addresses == 1 else network} to any app {profile}"


def reconcile(profile: str, ports: list[str], sources: list[str]) -> None:
    path = Path("/etc/ufw/applications.d", profile)
    wanted = {rule_for(source, profile) for source in sources} if ports else set()
    text = f"[{profile}]\ntitle={profile}\ndescription=Managed by bramble's Ansible roles\nports={'|'.join(ports)}\n"
    if ports and (not path.exists() or path.read_text() != text):
        path.write_text(text)
        path.chmod(0o644)
        run("ufw", "app", "update", profile)
        print(f"wrote {path}")
    lines = run("ufw", "show", "added").splitlines()
    present = {line.removeprefix("ufw ") for line in lines if line.startswith("ufw allow ") and line.endswith(f" {profile}")}
    for rule in [*sorted(wanted - present), *(f"delete {rule}" for rule in sorted(present - wanted))]:
        run("ufw", *rule.split())
        print(rule)
    if not ports and path.exists():
        path.unlink()
        print(f"removed {path}")


def main() -> None:
    request = json.loads(sys.argv[1])
    profile, ports = request["profile"], request["ports"]
    if shutil.which("ufw") is None:
        return
    if not Path("/etc/ufw/applications.d", profile).exists() and not (ports and "Status: active" in run("ufw", "status")):
        return
    clients = (request["sources"] or subnets_of(request["address"])) if request.get("clients") else []
    reconcile(profile, ports, [*request.get("peers", []), *clients])


main()
