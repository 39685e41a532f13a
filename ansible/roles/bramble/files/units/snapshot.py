"""Records what a unit had before its turn, and returns it to that if the change fails."""

from __future__ import annotations

import json
import shlex
import shutil
from pathlib import Path

import node
from inventory import Entry
from model import Json, Unit, call, commit_draft, is_running, run, settings_files, sync_settings

# Only root may read it, because settings may contain a password.
FOLDER = Path("/run/bramble-play")


def find_unadopted(entry: Entry, present: Unit | None) -> Json | None:
    """If the entry's unit or container runs on this node without bramble, the commands that would make it run like that again."""
    if present is not None and is_running(present) and present["job"] == entry.job:
        return None
    unit, container = entry.text("unit"), entry.text("container")
    if unit and call("systemctl", "is-active", "--", unit).returncode == 0:
        full_name = run("systemctl", "show", "--property=Id", "--value", "--", unit).strip()
        return None if node.list_guards(full_name) else {"unguarded": full_name, "commands": [["systemctl", "start", "--", unit]]}
    for found in json.loads(run("docker", "container", "inspect", "--", container) or "[]") if container else []:
        if found["State"]["Running"]:
            policy = found["HostConfig"]["RestartPolicy"]
            restart = f"{policy['Name'] or 'no'}:{policy['MaximumRetryCount']}".removesuffix(":0")
            return {"commands": [["docker", "update", f"--restart={restart}", container], ["docker", "start", container]]}
    return None


def list_originals(entry: Entry) -> list[str]:
    """The copies in which this node has set aside files that no save has."""
    return sorted(map(str, Path(entry.text("folder"), ".bramble").glob("original-*")))


def warn_of_replaced_files(entry: Entry, earlier_copies: list[str] | None) -> list[str]:
    """A takeover in a wrong folder, such as the one with the service's settings, outlasts the undo and may break the node."""
    path = entry.text("folder")
    copies = [] if earlier_copies is None else [copy for copy in list_originals(entry) if copy not in earlier_copies]
    return [
        f"Warning: {path} still has the saved files of {entry.name}, because its own were set aside during the play. To put those back, "
        "stop any program that uses the folder, move everything but .bramble and any excluded files out of it, and run on this node: "
        f"sudo cp -a {shlex.quote(copy + '/.')} {shlex.quote(path)}"
        for copy in copies
    ]


def take(entry: Entry, unit: Unit | None) -> None:
    FOLDER.mkdir(0o700, exist_ok=True)
    folder = FOLDER / entry.id
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    for path in map(Path, settings_files(entry.template, entry.name)):
        if path.exists():
            shutil.copy(path, folder)
    state = {"is_enabled": unit and unit["isEnabled"], "is_running": unit and is_running(unit), **(find_unadopted(entry, unit) or {})}
    if entry.text("folder") and Path(entry.text("folder")) != Path((unit and unit["folder"]) or ""):
        state["copies"] = list_originals(entry)
    (folder / "state").write_text(json.dumps(state))


def restore(entry: Entry) -> list[str]:
    """Returns what the owner must know. Does nothing the second time."""
    folder = FOLDER / entry.id
    if not folder.exists():
        return []
    state = json.loads((folder / "state").read_text())
    units = [unit for unit in node.read_units(with_rows=False) if unit["id"] == entry.id]
    run("systemctl", "stop", entry.id)
    if not state["is_enabled"]:
        node.disable(entry.id)
    for path in settings_files(entry.template, entry.name):
        copy = folder / Path(path).name
        if copy.exists():
            shutil.copy(copy, f"{path}.new")
            commit_draft(Path(f"{path}.new"), Path(path))
        else:
            node.delete_file(path)
    for guard in node.list_guards(state["unguarded"]) if state.get("unguarded") else []:
        node.delete_file(guard)
    run("systemctl", "daemon-reload")
    commands = state.get("commands", []) + ([["systemctl", "start", entry.id]] if state["is_running"] else [])
    errors = [f"Warning: {result.stderr.strip()}" for command in commands if (result := call(*command)).returncode != 0]
    sync_settings()
    shutil.rmtree(folder)
    warnings = warn_of_replaced_files(entry, state.get("copies"))
    return [f"{entry.name} is set up as before the play.", *warnings, *errors, *node.release_adopted(units)]


def discard_all() -> None:
    shutil.rmtree(FOLDER, ignore_errors=True)
