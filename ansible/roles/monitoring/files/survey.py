"""Reports who installed each part of the monitoring on this host, and which ports other programs use. Runs on the host.

The argument is a JSON object with the folder of `marks` and each part's port in `ports`. tasks/look.yml explains the result.
"""

from __future__ import annotations

import http.client
import json
import re
import shutil
import socket
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple


class Part(NamedTuple):
    package: str
    unit: str
    files: tuple[str, ...]
    # An HTTP path, and a string in its response that identifies the program.
    path: str
    signature: bytes


PARTS = {
    "exporter": Part("prometheus-node-exporter", "prometheus-node-exporter", (), "/", b"node exporter"),
    "prometheus": Part(
        "prometheus", "prometheus", ("/etc/prometheus/prometheus.yml", "/var/lib/prometheus/metrics2"), "/-/healthy", b"prometheus"
    ),
    "alertmanager": Part(
        "prometheus-alertmanager", "prometheus-alertmanager", ("/etc/prometheus/alertmanager.yml",), "/api/v2/status", b"versioninfo"
    ),
    "grafana": Part("grafana", "grafana-server", ("/etc/grafana", "/var/lib/grafana"), "/api/health", b'"database"'),
}


def output(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()


def read(path: Path) -> str:
    return path.read_text(errors="replace") if path.is_file() else ""


def has_grafana_home() -> bool:
    """Whether the owner's files name a home dashboard. bramble's environment variable would override them."""
    drop_ins = [path for path in Path("/etc/systemd/system/grafana-server.service.d").glob("*.conf") if path.name != "bramble.conf"]
    setting = re.compile(r"^[^#;\n]*default_home_dashboard_path[ \t]*[=:][ \t]*[\"']?[^\s\"'#;]", re.IGNORECASE | re.MULTILINE)
    return any(setting.search(read(path)) for path in [Path("/etc/grafana/grafana.ini"), *drop_ins])


def has_files(path: Path) -> bool:
    return path.is_file() or any(one.is_file() for one in path.rglob("*"))


def is_taken(port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("", port))
        except OSError:
            return True
        except OverflowError:
            # variables.yml refuses such a port if the host needs it.
            return False
    return False


def is_used_by_unit(port: int, unit: str) -> bool:
    """An active unit may still listen on an earlier port, while another program has this one."""
    if output("systemctl", "is-active", unit) != "active":
        return False
    listeners = output("ss", "-Hlntp", f"sport = :{port}") if shutil.which("ss") else ""
    pids = re.findall(r"pid=(\d+)", listeners)
    return not pids or any(f"/{unit}.service" in read(Path("/proc", pid, "cgroup")) for pid in pids)


def responds_as(part: Part, port: int) -> bool:
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=3)
    try:
        connection.request("GET", part.path)
        response = connection.getresponse()
        return response.status == 200 and part.signature in response.read(1 << 20).lower()
    except (OSError, OverflowError, http.client.HTTPException):
        return False
    finally:
        connection.close()


def stays_off(part: Part, port: int) -> bool:
    """Whether nothing listens on the port, or the unit that does will not start at the next boot."""
    is_disabled = output("systemctl", "is-enabled", part.unit) == "disabled"
    return not is_taken(port) or (is_disabled and output("systemctl", "is-active", part.unit) == "active")


def first_release_managed(name: str, is_installed: bool) -> bool:
    if name == "exporter":
        return is_installed and Path("/etc/bramble/agent.json").exists()
    if name == "prometheus":
        return "# Written by Ansible, role monitoring" in read(Path("/etc/default/prometheus"))
    return name == "grafana" and "BRAMBLE_DASHBOARDS=" in read(Path("/etc/default/grafana-server"))


def has_package(part: Part) -> bool:
    return output("dpkg-query", "--show", "--showformat", "${db:Status-Status}", part.package) == "installed"


def origin(name: str, mark: str, port: int, is_installed: bool) -> str:
    """The mark `owner` is checked again on every run, because the owner's program may be gone."""
    if mark in ("installed", "inherited"):
        return mark
    part = PARTS[name]
    if mark == "" and first_release_managed(name, is_installed):
        return "inherited"
    has_unit = Path(f"/etc/systemd/system/{part.unit}.service").exists()
    if is_installed or has_unit or any(has_files(Path(path)) for path in part.files) or responds_as(part, port):
        return "owner"
    return "none"


def main() -> None:
    request = json.loads(sys.argv[1])
    ports = {name: int(port) for name, port in request["ports"].items()}
    packages = [name for name, part in PARTS.items() if has_package(part)]
    found = {name: origin(name, read(Path(request["marks"], name)).strip(), ports[name], name in packages) for name in PARTS}
    programs = {**{name: name for name in PARTS}, "gossip": "alertmanager"}
    units = {name: PARTS[program].unit for name, program in programs.items() if found[program] != "owner"}
    taken = [name for name, unit in units.items() if is_taken(ports[name]) and not is_used_by_unit(ports[name], unit)]
    # The services do not run as root. One that already listens on such a port was given the capability.
    privileged = [name for name in units if ports[name] < 1024 and not is_taken(ports[name])]
    state = {
        "found": found,
        "taken": taken,
        "privileged": privileged,
        "ports": ports,
        "packages": packages,
        "memory_mib": int(read(Path("/proc/meminfo")).split("MemTotal:")[1].split()[0]) // 1024,
        "is_exporter_off": found["exporter"] == "owner" and stays_off(PARTS["exporter"], ports["exporter"]),
        "has_ufw": Path("/etc/ufw").is_dir(),
        "has_prometheus_config": Path("/etc/prometheus/prometheus.yml").is_file(),
        "has_grafana_service": subprocess.run(["systemctl", "cat", "grafana-server"], capture_output=True, check=False).returncode == 0,
        "has_grafana_data": has_files(Path("/var/lib/grafana/grafana.db")),
        "has_grafana_home": has_grafana_home(),
    }
    print(json.dumps(state))


main()
