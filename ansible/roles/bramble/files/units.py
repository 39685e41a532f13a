"""Guards and restarts a node's addresses, services and workers. Runs on a node, whichever release it has.

tasks/units.yml calls `main` with a request, whose `action` names one of ACTIONS. That prints a JSON object with
`problems`, a list of sentences. The verdict on a service is always its row in `bramble status`.
"""

from __future__ import annotations

import base64
import json
import re
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = dict[str, Any]

CONFIG = Path("/etc/bramble")
SYSTEM = Path("/etc/systemd/system")
GUARDS = "*.service.d/zz-bramble-guard.conf"
# For each template, the kind of its row and the first release that has it.
TEMPLATES = {"vip": ("address", (0, 10)), "failover": ("election", (0, 9)), "work": ("queue", (0, 12))}
PROPERTIES = "Id,ActiveState,UnitFileState,InvocationID,ExecMainStatus,ExecMainStartTimestampMonotonic,ExecStart"
# A service that fails at its start looks well for a moment.
GOOD_POLLS = 3
BASELINE_SECONDS = 20
# Owners' own playbooks also write files for services and workers.
HEADERS = {
    "vip": "# Written by Ansible",
    "failover": "# Written by Ansible from bramble_services.",
    "work": "# Written by Ansible from bramble_workers.",
}


def run(*command: str) -> str:
    return subprocess.run(command, capture_output=True, encoding="utf-8", errors="replace", check=False).stdout


@dataclass
class Unit:
    template: str
    name: str
    properties: dict[str, str]

    @property
    def id(self) -> str:
        return f"bramble-{self.template}@{self.name}.service"

    @property
    def file(self) -> Path:
        return CONFIG / self.template / f"{self.name}.env"

    @property
    def drop_in(self) -> Path:
        return SYSTEM / f"{self.id}.d/50-bramble.conf"

    def text(self) -> str:
        return self.file.read_text(errors="replace") if self.file.exists() else ""

    def is_running(self) -> bool:
        return self.properties["ActiveState"] in ("active", "activating")

    def is_in_use(self) -> bool:
        return self.is_running() or self.properties["UnitFileState"] == "enabled"

    def has_refused_settings(self) -> bool:
        """systemd does not retry such a unit, although another release may accept its settings."""
        return [self.properties[name] for name in ("ActiveState", "ExecMainStatus", "UnitFileState")] == ["failed", "2", "enabled"]

    def is_unsaved(self) -> bool:
        return Path(f"/run/bramble-{self.template}/{self.name}/unsaved").exists()

    def started_before(self, moment: float) -> bool:
        """Uses the uptime, because a board without a real-time clock may have had a wrong time at the unit's start."""
        age = time.monotonic() - int(self.properties["ExecMainStartTimestampMonotonic"]) / 1e6
        return 0 <= time.time() - moment < age

    def predates(self, *paths: Path) -> bool:
        return any(self.started_before(path.stat().st_mtime) for path in paths if path.exists())

    def has_new_settings(self) -> bool:
        return self.predates(self.file, self.drop_in)

    def is_outdated(self) -> bool:
        # dpkg gives the program the modification time of its build.
        has_new_program = self.started_before(Path("/usr/bin/bramble").stat().st_ctime)
        return has_new_program or self.has_new_settings() or self.predates(*(CONFIG / f"client.{end}" for end in ("key", "json", "env")))

    def row_in(self, rows: list[Json]) -> Json | None:
        own = (TEMPLATES[self.template][0], self.name)
        matches = [row for row in rows if (row["kind"], row["name"].split(" of ")[0]) == own]
        # Queues of several logs may share a name.
        return max(matches, key=lambda row: row["name"].split(" of ")[-1] in re.split(r"""[\s="']""", self.text()), default=None)


def list_units() -> list[Unit]:
    """The units that are loaded or enabled, and those that have settings."""
    patterns = [f"bramble-{template}@*.service" for template in TEMPLATES]
    names = [path.name for pattern in patterns for path in SYSTEM.glob(f"*.wants/{pattern}")]
    names += [Unit(template, path.stem, {}).id for template in TEMPLATES for path in CONFIG.glob(f"{template}/?*.env")]
    units = {}
    for block in run("systemctl", "show", "--all", f"--property={PROPERTIES}", "--", *patterns, *names).split("\n\n"):
        properties = dict(line.split("=", 1) for line in block.splitlines() if "=" in line)
        if match := re.fullmatch(r"bramble-(\w+)@(.+)\.service", properties.get("Id", "")):
            units[match[0]] = Unit(match[1], match[2], properties)
    return [units[name] for name in sorted(units)]


def read_rows() -> list[Json]:
    """Empty if the cluster does not respond, or if the release has no such rows."""
    return json.loads(run("bramble", "status", "--json") or "{}").get("services", [])


def release_of(version: str) -> tuple[int, ...]:
    return tuple(int(part) for part in re.findall(r"\d+", version)[:2])


def installed_version() -> str:
    return run("dpkg-query", "--show", "--showformat=${Version}", "bramble")


def read_baseline(units: list[Unit]) -> list[Json]:
    """Retries, because a restart is unguarded without rows. Then it gives up, because that restart may be the repair."""
    expects_rows = any(unit.is_running() for unit in units) and release_of(installed_version()) >= (0, 11)
    deadline = time.monotonic() + BASELINE_SECONDS
    while not (rows := read_rows()) and expects_rows and time.monotonic() < deadline:
        time.sleep(1)
    return rows


def lacks_unit_and_tag(version: str, package: str = "") -> bool:
    """Both flags followed 0.12.0. A build from a checkout has the version of the release before it, so only its package can tell."""
    if package:
        return "release-units" not in run("dpkg-deb", "--info", package, "prerm")
    return release_of(version) < min((0, 13), release_of(installed_version()))


def missing_feature(unit: Unit, version: str, package: str = "") -> str | None:
    """What the unit needs and this release lacks."""
    release = release_of(version)
    if release < TEMPLATES[unit.template][1]:
        return f"bramble-{unit.template}@"
    flag = re.search(r" (--folder|--container|--unit)[ =]", unit.properties.get("ExecStart", "").split(" -- ")[0])
    if flag and release < (0, 12):
        return flag[1]
    if re.search(r"""(?m)^\s*WORK_FLAGS=(.*["' ])?--tag\b""", unit.text()) and lacks_unit_and_tag(version, package):
        return "--tag"
    has_command = re.search(r"""(?m)^\s*VIP_COMMAND=["' ]*[^"'\s]""", unit.text())
    return "a command for an address" if has_command and release < (0, 11) else None


def undeclared(units: list[Unit], declared: list[str]) -> list[Unit]:
    return [unit for unit in units if unit.id not in declared and unit.text().startswith(HEADERS[unit.template])]


def is_declared_drop_in(settings: str, drop_in: str) -> bool:
    """False if the drop-in has a folder, a unit or a container that the owner has set by hand."""
    fields = "".join(re.findall(r"(?m)^# The entry has:(.*)", settings))
    declared = set(re.findall(r" (unit|container|folder|stop_)", fields))
    return bool(declared) and declared.issuperset(re.findall(r" --(unit|container|folder) ", drop_in))


def plan(declaration: Json) -> tuple[list[str], list[str]]:
    """The units that the entries would restart, and why they are refused. Releases up to 0.12.0 cannot tell, and exit with 2."""
    text = json.dumps({**declaration, "isDryRun": True})
    result = subprocess.run(["bramble", "apply-units"], input=text, capture_output=True, encoding="utf-8", check=False)
    if result.returncode != 0:
        return [], [] if result.returncode == 2 else [result.stderr.strip()]
    return [outcome["unit"] for outcome in json.loads(result.stdout) if outcome["needsRestart"]], []


def describe_unsaved(units: list[Unit]) -> list[str]:
    return [
        f"{unit.id} cannot save its folder, so stopping it may return the service to its last save. bramble status shows the cause."
        for unit in units
        if unit.is_unsaved()
    ]


def check(request: Json) -> Json:
    """Finds what forbids a change. It stops `all` units, or those that `declaration` changes, and may install `version`."""
    units = list_units()
    stopped = units
    refusals: list[str] = []
    if not request["all"]:
        changed, refusals = plan(request["declaration"])
        leaving = undeclared(units, request["declared"])
        stopped = [unit for unit in units if unit.id in changed or unit in leaving or unit.is_outdated()]
    problems = refusals + describe_unsaved(stopped)
    version, package = request.get("version", ""), request.get("package", "")
    for unit in units if version else []:
        feature = missing_feature(unit, version, package)
        if feature and unit.is_in_use():
            problems.append(f"Release {version} cannot run {unit.id}, because it lacks {feature}. Disable that unit first.")
    for guard in SYSTEM.glob(GUARDS) if version and lacks_unit_and_tag(version, package) else []:
        problems.append(f"Release {version} lacks --unit. First run the disable command that is in {guard}.")
    return {"problems": problems}


def record(_: Json) -> Json:
    """The rows with which a later restart compares its result."""
    return {"problems": [], "rows": read_baseline(list_units())}


def release_adopted(units: list[Unit]) -> list[str]:
    """Removes the guards of the installed services that these units no longer run. Returns what the owner must know."""
    if not any(SYSTEM.glob(GUARDS)):
        return []
    locks = [f"vip-{unit.name}" if unit.template == "vip" else unit.name for unit in units if unit.template != "work"]
    results = [subprocess.run(["bramble", "release-units", lock], capture_output=True, encoding="utf-8", check=False) for lock in locks]
    return [line for result in results for line in result.stderr.splitlines()]


def remove(request: Json) -> Json:
    """Disables the units that have left the inventory. Their folders, their saves and the owner's drop-ins stay."""
    units = undeclared(list_units(), request["declared"])
    if units and (refusals := plan(request["declaration"])[1]):
        return {"problems": refusals}
    for unit in units:
        run("systemctl", "disable", "--now", unit.id)
        run("systemctl", "reset-failed", unit.id)
        if unit.drop_in.exists() and is_declared_drop_in(unit.text(), unit.drop_in.read_text(errors="replace")):
            unit.drop_in.unlink(missing_ok=True)
            run("rmdir", str(unit.drop_in.parent))
            run("systemctl", "daemon-reload")
        unit.file.unlink()
    return {"problems": [], "changed": [unit.id for unit in units], "notes": release_adopted(units)}


def is_served(row: Json | None) -> bool:
    return row is not None and row["level"] != "failure" and len(row["on"]) > 0


def regression(before: Json | None, after: Json | None, node: str, has_new_settings: bool) -> str | None:
    """Says how a service is worse than before. While new settings reach one node after another, it only has to run."""
    if before is None or not is_served(before):
        return None
    if after is None:
        return "bramble status no longer lists it"
    verdict = "; ".join([f"its state is {after['state']}", *after["problems"]])
    if not is_served(after) or after["state"] in ("starting", "stopping", "saving"):
        return verdict
    if has_new_settings or before["state"] == "last resort":
        return None
    if node in before["on"] + before["standbys"] and node not in after["on"] + after["standbys"]:
        return f"{node} has not rejoined it, and {verdict}"
    # A queue may park a job at any time.
    return verdict if before["level"] == "ok" and after["level"] != "ok" and after["kind"] != "queue" else None


def await_services(request: Json, before: list[Json], units: list[Unit], reconfigured: list[str]) -> list[str]:
    """Waits until each unit's service is as well as `before`. Returns the problems that remain."""
    version = installed_version()
    names = [unit.id for unit in units if missing_feature(unit, version) is None]
    has_rows = release_of(version) >= (0, 11)
    deadline = time.monotonic() + int(request["patience"])
    good_polls = 0
    runs: dict[str, str] = {}
    while names and good_polls < GOOD_POLLS:
        time.sleep(1)
        rows = read_rows()
        watched = [unit for unit in list_units() if unit.id in names]
        problems = {}
        for unit in watched:
            row, is_new = unit.row_in(before), unit.id in reconfigured
            invocation = unit.properties["InvocationID"]
            is_up = unit.properties["ActiveState"] == "active" and runs.get(unit.id, invocation) == invocation
            runs[unit.id] = invocation
            # A new worker restarts until its log exists.
            must_be_up = (is_new and unit.template != "work") or (row is not None and request["node"] in row["on"] + row["standbys"])
            if (must_be_up and not is_up) or (is_new and unit.has_refused_settings()):
                problems[unit.id] = "it has exited"
            elif has_rows and (problem := regression(row, unit.row_in(rows), request["node"], is_new)):
                problems[unit.id] = problem
        good_polls = 0 if problems else good_polls + 1
        if problems and (time.monotonic() > deadline or any(unit.id in problems and unit.has_refused_settings() for unit in watched)):
            journal = ("journalctl", "--quiet", "--lines=4", "--output=cat")
            return [f"{name}: {text}. Its journal ends with: {run(*journal, f'_SYSTEMD_UNIT={name}')}" for name, text in problems.items()]
    return []


def restart(request: Json) -> Json:
    """Restarts the outdated units, starts those of `start`, and waits for their services, or with `rows` for all services."""
    units = list_units()
    due = [unit for unit in units if (unit.is_running() or unit.has_refused_settings()) and unit.is_outdated()]
    started = [unit for unit in units if unit.id in request["start"] and not unit.is_running() and unit not in due]
    unsaved = describe_unsaved(due)
    if unsaved and not request["force"]:
        return {"problems": unsaved}
    reconfigured = [unit.id for unit in due if unit.has_new_settings()] + [unit.id for unit in started]
    changed = [unit.id for unit in due + started]
    before = request.get("rows") or (read_baseline(due) if due else [])
    if changed:
        run("systemctl", "restart", "--", *changed)
    notes = release_adopted([unit for unit in units if unit.id in reconfigured])
    watched = [unit for unit in units if unit.id in changed or (request.get("rows") and unit.is_in_use())]
    return {"problems": unsaved + await_services(request, before, watched, reconfigured), "changed": changed, "notes": notes}


ACTIONS = {"check": check, "record": record, "remove": remove, "restart": restart}


def main(encoded: str) -> None:
    request = json.loads(base64.b64decode(encoded))
    print(json.dumps({"changed": [], "notes": [], **ACTIONS[request["action"]](request)}))
