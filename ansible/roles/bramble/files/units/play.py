"""The steps of tasks/services.yml that run on all nodes at once, before and after the turns."""

from __future__ import annotations

import time
from pathlib import PurePath

import node
import snapshot
from claims import find_duplicates, is_adopted_again, warn_of_rename
from guard import SlowStarts, describe_unsaved, is_due
from inventory import Entry, describe_entry, describe_unit, find_leaving, find_mistakes, read_entries
from model import Json, Plan, Refusal, Row, Unit, can_take_over, describe_row, is_holder, is_running, is_served, is_stopped, run
from schedule import Candidate, Survey

# The report gives a service that has just been set up this long to find a holder.
REPORT_SECONDS = 15


def find_former(entry: Entry, leaving: list[Unit]) -> Unit | None:
    """The unit that had this entry's folder, or else what it runs, under another address or name."""
    folder = PurePath(entry.text("folder"))
    matches = [unit for unit in leaving if unit["folder"] and PurePath(unit["folder"]) == folder]
    matches += [unit for unit in leaving if unit["job"] == entry.job and "work" not in (unit["template"], entry.template)]
    return next(iter(matches), None)


def has_holder(unit: Unit) -> bool:
    """Without a row, only the holder knows."""
    return is_served(unit["row"]) if unit["row"] else unit["state"] == "holding"


def would_abandon_folder(entry: Entry, unit: Unit) -> bool:
    """Whatever the folder has at the end of a stop becomes the save."""
    old, new = unit["folder"] or "", entry.text("folder")
    return unit["state"] == "stopped" and "" not in (old, new) and PurePath(old) != PurePath(new)


def describe_candidate(request: Json, entry: Entry, plan: Plan, unit: Unit | None, former: Unit | None) -> Candidate:
    member = request["node"]
    is_impeded = unit is not None and unit["state"] in ("unhealthy", "not-ready") and not can_take_over(unit, member)
    return {
        "host": request["declaration"]["host"],
        "member": member,
        "name": entry.name,
        "first": entry.text("first"),
        "plan": plan,
        "is_due": plan["needsRestart"] or unit is None or not is_running(unit) or unit["hasNewSettings"],
        "is_holder": unit is not None and is_holder(unit, member),
        "runs_unadopted": snapshot.find_unadopted(entry, unit) is not None,
        "is_served": any(each and has_holder(each) for each in (unit, former)),
        "former_name": former["name"] if former else None,
        "gains_folder": unit is None or unit["folder"] is None,
        "impediment": unit["state"] if unit and is_impeded else None,
    }


def plan_entries(request: Json, entries: dict[str, Entry]) -> tuple[dict[str, Plan], dict[str, str]]:
    """Returns the plans, and why each entry without one must wait. Only a new node continues without some of its entries."""
    host = request["declaration"]["host"]
    try:
        return node.plan(host, list(entries.values())), {}
    except Refusal:
        if not request.get("is_new"):
            raise
    refusals = node.sort_out(list(entries.values()), lambda one: node.plan(host, one))
    return node.plan(host, [entry for name, entry in entries.items() if name not in refusals]), refusals


def survey(request: Json) -> Json:
    """Finds what the inventory would change on this node, and changes nothing."""
    declaration = request["declaration"]
    host, entries = declaration["host"], read_entries(declaration)
    found: Survey = {
        "host": host,
        "candidates": [],
        "ending": [],
        "members": [describe_entry(entry) for entry in entries.values() if entry.template != "work"],
        "is_new": request.get("is_new", False),
        "has_removals": False,
        "has_outdated": False,
        "is_planned": False,
        "lines": [],
        "warnings": find_mistakes(declaration),
        "problems": [],
    }
    if request["is_check"] and not request["is_installed"]:
        found["lines"] = [f"Start {name}, once bramble is installed." for name in entries]
        return {"survey": found, "changed": list(entries)}
    try:
        plans, refusals = plan_entries(request, entries)
    except Refusal as refusal:
        if not request["is_check"]:
            raise
        # In a real run, the owner's earlier tasks may install what is missing.
        found["warnings"].append(f"a real run would stop here. {refusal}")
        return {"survey": found}
    found["lines"] += [f"Leave out {entries[name].name} for now. {reason}" for name, reason in refusals.items()]
    entries = {name: entry for name, entry in entries.items() if name not in refusals}
    units = {unit["id"]: unit for unit in node.read_units()}
    leaving = find_leaving(list(units.values()), declaration)
    formers = {name: find_former(entry, leaving) for name, entry in entries.items() if name not in units or not is_running(units[name])}
    candidates = [describe_candidate(request, entry, plans[name], units.get(name), formers.get(name)) for name, entry in entries.items()]
    due = [each["plan"]["unit"] for each in candidates if each["is_due"]]
    outdated = [unit for unit in units.values() if is_due(unit) and unit["id"] not in due and unit not in leaving]
    for name in [*(unit["id"] for unit in leaving), *entries]:
        summary = f"Stop and disable {name}." if name not in entries else f"Start {name} with its settings." if name in due else ""
        if line := " ".join(plans[name]["lines"] if name in plans else []) or summary:
            found["lines"].append(line)
        found["warnings"] += plans[name]["warnings"] if name in plans else []
    found["lines"] += [f"Restart {unit['id']}, because its program, its key, its servers or its files have changed." for unit in outdated]
    found["warnings"] += [line for name, former in formers.items() if former for line in warn_of_rename(former, entries[name])]
    undeclared = [unit for name, unit in units.items() if unit["isEnabled"] and name not in entries and unit not in leaving]
    conflicts, duplicates = find_duplicates(list(entries.values()), undeclared, [name for name in entries if name not in units])
    found["warnings"] += duplicates
    found["members"] += [describe_unit(unit) for unit in undeclared if unit["template"] != "work"]
    found["problems"] = conflicts + describe_unsaved(leaving + outdated + [units[name] for name in due if name in units])
    found["problems"] += [
        f"{former['name']} is stopped, and would start under its new name. First run: bramble failover start {former['name']}"
        for former in formers.values()
        if former and is_stopped(former)
    ]
    found["problems"] += [
        f"{unit['name']} is stopped, and would resume with the files of another folder. First run: bramble failover start {unit['name']}"
        for name, unit in units.items()
        if name in entries and would_abandon_folder(entries[name], unit)
    ]
    found["ending"] = [unit["id"] for unit in leaving if has_holder(unit) and unit not in formers.values()]
    found.update({"candidates": candidates, "has_removals": bool(leaving), "has_outdated": bool(outdated), "is_planned": True})
    return {"survey": found, "changed": due + [unit["id"] for unit in leaving + outdated] if request["is_check"] else []}


def remove(request: Json) -> Json:
    """Disables the units that have left the inventory. Their folders, their saves and the owner's drop-ins stay."""
    units = find_leaving(node.read_units(with_rows=False), request["declaration"])
    for unit in units:
        node.disable(unit["id"])
        # The .env file goes last, because it tells the next play to complete an interrupted removal.
        for path in reversed(unit["declaredFiles"]):
            node.delete_file(path)
    run("systemctl", "daemon-reload")
    entries = read_entries(request["declaration"]).values()
    renamed = [unit for unit in units if is_adopted_again(unit, entries)]
    # The other notes say how to run a service without bramble, which does not apply to one that only changes its name.
    failures = [note for note in node.release_adopted(renamed) if "keeps its guard" in note]
    notes = node.release_adopted([unit for unit in units if unit not in renamed])
    return {"changed": [unit["id"] for unit in units], "notes": failures + notes}


def finish(request: Json) -> Json:
    """Undoes the change of a failed turn, or else writes the changes that need no restart. Lists what a new node is `missing`."""
    host, entries, failed = request["declaration"]["host"], read_entries(request["declaration"]), request["failed_turn"]
    changed: list[str] = []
    notes: list[str] = []
    refusals: dict[str, str] = {}

    def apply(some: list[Entry]) -> None:
        units, messages = node.apply(host, some)
        changed.extend(units)
        notes.extend(messages)

    if not failed and request.get("is_new"):
        refusals = node.sort_out(list(entries.values()), apply)
        plans = node.plan(host, [entry for name, entry in entries.items() if name not in refusals])
        refusals |= {name: missing for name, plan in plans.items() if (missing := plan.get("missing"))}
    elif not failed:
        apply(list(entries.values()))
    elif host in failed.get("undo_on", []):
        changed, notes = [failed["unit"]], snapshot.restore(entries[failed["unit"]])
    snapshot.discard_all()
    return {"changed": changed, "notes": notes, "missing": [f"Warning: {host}: {reason}" for reason in refusals.values()]}


def describe_outcome(entry: Entry, row: Row | None) -> list[str]:
    adopted = entry.text("unit") or entry.text("container")
    alias = "" if adopted in ("", entry.name) else f" ({adopted})"
    label, lines = entry.name + alias, []
    if row is not None:
        details = [*row["problems"], *row["details"], *([f"standbys: {', '.join(row['standbys'])}"] if row["standbys"] else [])]
        lines.append("  ".join([row["kind"], row["name"] + alias, row["state"], ", ".join(row["on"]) or "-", "; ".join(details)]).strip())
    if row is None and entry.template == "work":
        lines.append(f"Warning: {label} runs nowhere. A worker starts only once its log, {entry.text('log')}, exists.")
    elif row is None or not row["on"] or row["state"] == "failing":
        lines.append(f"Warning: {label} runs nowhere: {describe_row(row)}.")
    elif row["level"] == "failure" or row["problems"]:
        lines.append(f"Warning: {label} needs attention: {describe_row(row)}.")
    return lines


def is_settled(unit: Unit) -> bool:
    return is_stopped(unit) or (is_served(unit["row"]) and bool(unit["term"] or not unit["lock"]))


def report(request: Json) -> Json:
    """The lines about each declared unit's service."""
    entries = read_entries(request["declaration"])
    deadline = time.monotonic() + (0 if request["is_check"] else min(REPORT_SECONDS, int(request["patience"])))
    starts = SlowStarts()
    while True:
        units = [unit for unit in node.read_units() if unit["id"] in entries]
        if not request["is_check"] and any(starts.is_starting(unit) for unit in units):
            deadline = time.monotonic() + REPORT_SECONDS
        if time.monotonic() > deadline or all(map(is_settled, units)):
            return {"outcomes": {unit["id"]: describe_outcome(entries[unit["id"]], unit["row"]) for unit in units}}
        time.sleep(1)
