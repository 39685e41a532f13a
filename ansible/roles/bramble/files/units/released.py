"""Everything that only releases up to 0.13.0 need: what each of them lacks, and substitutes for the commands of node.py.

Those releases do not report their units as data, so this module infers it from their files and from `bramble status`.
"""

from __future__ import annotations

import json
import re
import shlex
import time
from pathlib import Path

from inventory import Entry, declare
from model import (
    LISTS,
    WRONG_USAGE,
    Plan,
    Refusal,
    Row,
    Template,
    Unit,
    call,
    commit_draft,
    is_served,
    run,
    settings_files,
    sync_settings,
    unit_id,
)

CONFIG = Path("/etc/bramble")
PROGRAM = Path("/usr/bin/bramble")
SYSTEM = Path("/etc/systemd/system")
KINDS = {"vip": "address", "failover": "election", "work": "queue"}
PROPERTIES = "Id,ActiveState,UnitFileState,InvocationID,ExecMainStatus,ExecMainStartTimestampMonotonic,ExecStart"
FIRST_RELEASES = {"vip": (0, 10), "failover": (0, 9), "work": (0, 12)}


def release_of(version: str) -> tuple[int, ...]:
    return tuple(int(part) for part in re.findall(r"\d+", version)[:2])


def installed_version() -> str:
    return run("dpkg-query", "--show", "--showformat=${Version}", "bramble")


def has_rows() -> bool:
    return release_of(installed_version()) >= (0, 11)


def lacks_unit_and_tag(version: str, package: str = "") -> bool:
    """Both flags followed 0.12.0. A build from a checkout has the version of the release before it, so only its package can tell."""
    if release_of(version) >= (0, 13):
        return False
    if package:
        return "release-units" not in run("dpkg-deb", "--info", package, "prerm")
    return release_of(version) < release_of(installed_version())


def missing_feature(template: Template, needs: list[str], version: str, package: str = "") -> str | None:
    """What a unit needs and this release lacks."""
    release = release_of(version)
    if release < FIRST_RELEASES[template]:
        return f"bramble-{template}@"
    for flag in ("--unit", "--container", "--folder"):
        if flag in needs and release < (0, 12):
            return flag
    if "--tag" in needs and lacks_unit_and_tag(version, package):
        return "--tag"
    return "a command for an address" if template == "vip" and "command" in needs and release < (0, 11) else None


def read_text(path: str) -> str:
    try:
        return Path(path).read_text(errors="replace")
    except FileNotFoundError:
        return ""


def find_needs(command_line: str, settings: str) -> list[str]:
    return [
        *re.findall(r" (--folder|--container|--unit)[ =]", command_line.split(" -- ")[0]),
        *re.findall(r"""(?m)^\s*WORK_FLAGS=(?:.*["' ])?(--tag)\b""", settings),
        *(["command"] if re.search(r"""(?m)^\s*VIP_COMMAND=["' ]*[^"'\s]""", settings) else []),
    ]


def is_declared(template: Template, settings: str) -> bool:
    """Owners' own playbooks also write files for services and workers."""
    return settings.startswith("# Written by Ansible" + ("" if template == "vip" else f" from {LISTS[template]}."))


def is_declared_drop_in(settings: str, drop_in: str) -> bool:
    """False if the drop-in has a folder, a unit or a container that the owner has set by hand."""
    fields = "".join(re.findall(r"(?m)^# The entry has:(.*)", settings))
    declared = set(re.findall(r" (unit|container|folder|stop_)", fields))
    return bool(declared) and declared.issuperset(re.findall(r" --(unit|container|folder) ", drop_in))


def lock_of(template: Template, name: str) -> str | None:
    return {"vip": f"vip-{name}", "failover": name, "work": None}[template]


def find_row(template: Template, name: str, settings: str, rows: list[Row]) -> Row | None:
    matches = [row for row in rows if (row["kind"], row["name"].split(" of ")[0]) == (KINDS[template], name)]
    # Queues of several logs may share a name.
    return max(matches, key=lambda row: row["name"].split(" of ")[-1] in re.split(r"""[\s="']""", settings), default=None)


def read_unit(template: Template, name: str, properties: dict[str, str], rows: list[Row]) -> Unit:
    files = settings_files(template, name)
    settings, drop_in = map(read_text, files)
    # This uses the uptime, because a board without a real-time clock may have had a wrong time at the unit's start.
    age = time.monotonic() - int(properties["ExecMainStartTimestampMonotonic"]) / 1e6

    def predates(*paths: Path) -> bool:
        return any(0 <= time.time() - path.stat().st_mtime < age for path in paths if path.exists())

    # dpkg gives the program the modification time of its build.
    has_new_program = PROGRAM.exists() and 0 <= time.time() - PROGRAM.stat().st_ctime < age
    has_new_settings = predates(*map(Path, files))
    active, is_enabled = properties["ActiveState"], properties["UnitFileState"] == "enabled"
    has_refused = is_enabled and (active, properties["ExecMainStatus"]) == ("failed", "2")
    runtime = f"/run/bramble-{template}/{name}"
    folder = re.search(r' --folder ("[^"]*"|\S+)', drop_in)
    adopted = re.search(r" --(?:unit|container) (\S+)", drop_in)
    row = find_row(template, name, settings, rows)
    is_changing = row is not None and any(re.match("starting|stopping|saving", detail) for detail in row["details"])
    return {
        "id": unit_id(template, name),
        "template": template,
        "name": name,
        "lock": lock_of(template, name),
        "job": adopted[1] if adopted else None,
        "folder": folder[1].strip('"') if folder else None,
        "needs": find_needs(properties.get("ExecStart", ""), settings),
        "isLastResort": re.search(r"(?mi)^BRAMBLE_LAST_RESORT=\W*(1|t|y|on)", settings) is not None,
        "isDeclared": is_declared(template, settings),
        "declaredFiles": files if is_declared_drop_in(settings, drop_in) else files[:1],
        "isEnabled": is_enabled,
        "process": "active" if active == "active" else "activating" if active == "activating" else "refused" if has_refused else "stopped",
        "invocation": properties["InvocationID"],
        "state": "unhealthy" if Path(runtime, "unhealthy").exists() else read_text(f"{runtime}/state").strip() or None,
        "isUnsaved": Path(runtime, "unsaved").exists(),
        "hasNewSettings": has_new_settings,
        "isOutdated": has_new_program or has_new_settings or predates(*(CONFIG / f"client.{end}" for end in ("key", "json", "env"))),
        "row": row,
        "term": row["on"][0] if row and is_served(row) and not is_changing else None,
        "failedStarts": 0,
    }


def read_units(with_rows: bool) -> list[Unit]:
    rows = json.loads(run("bramble", "status", "--json") or "{}").get("services", []) if with_rows else []
    units = {}
    for template in LISTS:
        pattern = unit_id(template, "*")
        names = [path.name for path in SYSTEM.glob(f"*.wants/{pattern}")]
        names += [unit_id(template, path.stem) for path in CONFIG.glob(f"{template}/?*.env")]
        for block in run("systemctl", "show", "--all", f"--property={PROPERTIES}", "--", pattern, *names).split("\n\n"):
            properties = dict(line.split("=", 1) for line in block.splitlines() if "=" in line)
            if match := re.fullmatch(r"bramble-\w+@(.+)\.service", properties.get("Id", "")):
                units[match[0]] = read_unit(template, match[1], properties, rows)
    return [units[name] for name in sorted(units)]


def format_address(entry: Entry) -> str:
    """The .env file for a release up to 0.12.0, which can neither write it nor run any other entry."""
    template = read_text("/usr/lib/systemd/system/bramble-vip@.service")
    known = "address|check|prefer|last_resort|command|grace|ttl|interface|client_name"
    too_new = [field for field in entry.fields if not re.match(known, field)] if entry.template == "vip" and template else [entry.name]
    # Release 0.10.0 would ignore these.
    if "VIP_COMMAND" not in template:
        too_new += [field for field in ("prefer", "command", "last_resort") if not re.fullmatch("(?i)|0|false|no|off", entry.text(field))]
    if too_new:
        raise Refusal(f"The installed version of bramble cannot set up {', '.join(too_new)} from the inventory. Run upgrade.yml first.")
    return "# Written by Ansible from bramble_vips.\n" + "".join(
        f"{'VIP' if field == 'command' else 'BRAMBLE'}_{field.upper()}={shlex.quote(entry.text(field))}\n"
        for field, value in sorted(entry.fields.items())
        if field != "address" and value is not None
    )


def has_new_address_file(entry: Entry) -> bool:
    return format_address(entry) != read_text(settings_files("vip", entry.name)[0])


def apply_address(entry: Entry) -> bool:
    """Returns whether that has changed anything."""
    is_new, was_enabled = has_new_address_file(entry), call("systemctl", "is-enabled", entry.id).returncode == 0
    if is_new:
        draft = CONFIG / "vip" / f"{entry.name}.new"
        run("install", "--directory", str(draft.parent))
        # A check may contain a password.
        draft.touch(0o600)
        draft.write_text(format_address(entry))
        commit_draft(draft, draft.with_suffix(".env"))
    if not was_enabled:
        run("systemctl", "enable", entry.id)
        sync_settings()
    return is_new or not was_enabled


def plan_entry(host: str, entry: Entry, needs_restart: bool) -> Plan:
    lines = [f"{entry.id} gets new settings. This node's release cannot list them."] if needs_restart else []
    plan: Plan = {"unit": entry.id, "needsRestart": needs_restart, "files": None, "obstacle": None, "lines": lines, "warnings": []}
    folder, lock = entry.text("folder"), lock_of(entry.template, entry.name)
    if not folder:
        return plan
    is_used = Path(folder, ".bramble/state").exists()
    lookup = call("bramble", "kv", "get", f"_bramble/folders/{lock}").returncode
    if lookup == 1 and not is_used:
        plan["files"] = "first" if entry.text("first") == host or Path(folder, ".bramble/first").exists() else "none"
    else:
        plan["files"] = "save" if lookup == 0 else "unknown"
    drop_in = read_text(settings_files(entry.template, entry.name)[1])
    is_other_folder = " --folder " in drop_in and not re.search(rf' --folder "?{re.escape(folder.rstrip("/"))}"? ', drop_in)
    if lookup == 0 and is_other_folder and not is_used and any(Path(folder).glob("*")):
        plan["warnings"].append(
            f"the files in {folder} will lose to the save of the former folder. Once this node has held the service, "
            f"bramble folder history {entry.name} lists them, and bramble folder restore brings them back."
        )
    return plan


def plan(host: str, entries: list[Entry]) -> list[Plan]:
    result = call("bramble", "apply-units", stdin=json.dumps({**declare(host, entries), "isDryRun": True}))
    if result.returncode == WRONG_USAGE:
        return [plan_entry(host, entry, has_new_address_file(entry)) for entry in entries]
    if result.returncode != 0:
        raise Refusal(result.stderr.strip())
    restarted = [outcome["unit"] for outcome in json.loads(result.stdout) if outcome["needsRestart"]]
    return [plan_entry(host, entry, entry.id in restarted) for entry in entries]
