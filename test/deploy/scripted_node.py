"""Runs a survey, a removal or a turn of the role bramble on the node pi1 of a scripted cluster, whose clock advances only by sleeping."""

from __future__ import annotations

import json
import subprocess
import time
from typing import Any

import inventory
import main
import node
import play
import schedule
import snapshot
import turn
from model import Refusal, unit_id


def run_plan(units: list[Any], entries: list[Any]) -> dict[str, Any]:
    """Plans these entries of bramble_services. The program reports only which of them are new."""

    def plan_entry(entry: inventory.Entry) -> dict[str, Any]:
        is_new = all(unit["id"] != entry.id for unit in units)
        return {"unit": entry.id, "needsRestart": is_new, "files": None, "obstacle": None, "lines": [], "warnings": []}

    node.read_units = lambda: units
    node.plan = lambda _, declared: {entry.id: plan_entry(entry) for entry in declared}
    snapshot.find_unadopted = lambda *_: None
    declaration = {"host": "pi1", "vip": [], "failover": entries, "work": [], "variables": []}
    return schedule.schedule({"surveys": [play.survey({"node": "pi1", "is_check": False, "declaration": declaration})["survey"]]})


def run_removal(units: list[Any], entries: list[Any]) -> dict[str, Any]:
    """Removes the units that these entries of bramble_services lack. Each released unit has its `note`, or else its name."""
    released_names: list[str] = []

    def release_adopted(leaving: list[Any]) -> list[str]:
        released_names.extend(unit["name"] for unit in leaving)
        return [unit.get("note", unit["name"]) for unit in leaving]

    node.read_units = lambda with_rows: units
    node.disable = play.run = lambda *_: None
    node.release_adopted = release_adopted
    declaration = {"host": "pi1", "vip": [], "failover": entries, "work": [], "variables": []}
    return {**play.remove({"declaration": declaration}), "released": released_names}


def run_turn(scene: dict[str, Any]) -> dict[str, Any]:
    """`scene` has the unit's facts `before` the turn, and those after each step. Of a list, each poll gets the next."""
    steps: list[str] = []
    clock = [0]

    def sleep(seconds: int) -> None:
        clock[0] += seconds

    def read_units(with_rows: bool = True) -> list[Any]:
        facts = scene[[step for step in ["before", *steps] if step in scene][-1]]
        facts = facts[clock[0] % len(facts)] if isinstance(facts, list) else facts
        return [{"name": "app", "folder": None, **facts, "isOutdated": steps[-1:] == ["apply"]}]

    time.sleep, time.monotonic = sleep, lambda: clock[0]
    node.read_units = read_units
    node.apply = lambda *_: steps.append("apply") or ([], [])
    node.release_adopted = lambda _: []
    node.with_journal = lambda _, problem: problem
    snapshot.take = lambda *_: None
    snapshot.restore = lambda _: steps.append("restore") or []
    node.run = lambda *command: steps.append(" ".join(command[-2:]))
    turn.run = lambda *command: steps.append("move" if "move" in command else command[1])
    declaration = {"vip": [], "failover": [{"name": "app", **scene.get("entry", {})}], "work": []}
    request = {"node": "pi1", "patience": 120, "force": scene.get("force", False), "turn": scene["turn"], "declaration": declaration}
    return {**turn.take_turn(request), "steps": " ".join(steps), "ran_out_of_patience": clock[0] >= 120}


def run_new_node(names: list[str], missing: str, is_new: bool) -> dict[str, Any]:
    """Surveys and finishes a node with these entries of bramble_services, of which the program refuses `missing` and warns of the rest."""

    def call_program(command: str, *_: str, request: Any = None) -> tuple[Any, list[str]]:
        declared = [entry["name"] for entry in request["failover"]] if request else []
        if missing in declared:
            raise Refusal(f"Cannot set up {missing}")
        plan = {"needsRestart": True, "isChanged": True, "files": None, "obstacle": None, "lines": [], "warnings": []}
        units = {name: name if command == "apply-units" else unit_id("failover", name) for name in declared}
        return [{"unit": unit, "missing": f"{name} lacks its program", **plan} for name, unit in units.items()], []

    node.call_program = call_program
    snapshot.find_unadopted = snapshot.discard_all = lambda *_: None
    declaration = {"host": "pi1", "vip": [], "failover": [{"name": name} for name in names], "work": [], "variables": []}
    request = {"host": "pi1", "node": "pi1", "force": False, "is_check": False, "is_new": is_new, "declaration": declaration}
    surveyed = main.perform({**request, "action": "survey"})
    if surveyed["must_stop"]:
        return surveyed
    turns = schedule.schedule({"surveys": [surveyed["survey"]]})["turns"]
    return {**main.perform({**request, "action": "finish", "failed_turn": {}}), "turns": [each["unit"] for each in turns]}


def run_vacate(states: dict[str, str], moves: list[Any] | None) -> list[str]:
    """The commands with which pi1 leaves units in these states. Without `moves`, its program cannot plan any."""
    commands: list[str] = []

    def read_units(with_rows: bool = True) -> list[Any]:
        moved = [command.split()[1] for command in commands]
        return [{"name": name, "folder": "/srv", "state": "standby" if name in moved else state} for name, state in states.items()]

    node.read_units = read_units
    node.call = lambda *command: subprocess.CompletedProcess(command, 2 if moves is None else 0, json.dumps({"moves": moves}))
    node.run = lambda *command: commands.append(" ".join(command[3:]))
    node.vacate({"node": "pi1", "program": "bramble", "pending": ["pi1"], "patience": 1}, read_units())
    return sorted(commands)
