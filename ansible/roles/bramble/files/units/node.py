"""Reads and changes this node's units through the installed program."""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

from inventory import Entry, declare
from model import LISTS, Json, Plan, Refusal, Unit, call, is_running, run, sync_settings, unit_id

BASELINE_SECONDS = 20
# The command limits its own wait to a minute, unless the cluster stops responding.
PREPARATION_SECONDS = 75


def call_program(*arguments: str, request: object = None) -> tuple[Any, list[str]]:
    """The command's result and its messages."""
    result = call("bramble", *arguments, stdin=json.dumps(request))
    if result.returncode != 0:
        raise Refusal(result.stderr.strip())
    return json.loads(result.stdout), result.stderr.splitlines()


def read_units(with_rows: bool = True) -> list[Unit]:
    """The units that are loaded or enabled, and those that have settings."""
    units: list[Unit] = call_program("unit-facts", *(["--rows"] if with_rows else []))[0]
    return units


def list_unsaved() -> list[str]:
    """The units whose saves fail. This does not use the program, because a rollback must also work if that is broken."""
    return [unit_id(each, path.parent.name) for each in LISTS for path in sorted(Path(f"/run/bramble-{each}").glob("*/unsaved"))]


def read_baseline() -> list[Unit]:
    """Retries, because a restart is unguarded without rows. Then it gives up, because that restart may be the repair."""
    deadline = time.monotonic() + BASELINE_SECONDS
    while True:
        units = read_units()
        lacks_rows = any(map(is_running, units)) and not any(unit["row"] for unit in units)
        if not lacks_rows or time.monotonic() > deadline:
            return units
        time.sleep(1)


def plan(host: str, entries: list[Entry]) -> dict[str, Plan]:
    plans, _ = call_program("plan-units", request=declare(host, entries))
    return {each["unit"]: each for each in plans}


def apply(host: str, entries: list[Entry]) -> tuple[list[str], list[str]]:
    """Writes the settings, and starts nothing. Returns the changed units, and the program's messages."""
    outcomes, messages = call_program("apply-units", request=declare(host, entries))
    return [outcome["unit"] for outcome in outcomes if outcome["isChanged"]], messages


def sort_out(entries: list[Entry], attempt: Callable[[list[Entry]], object]) -> dict[str, str]:
    """Why the program refuses each entry that it does, by unit. It stops at its first refusal, so it gets them one by one."""
    refusals = {}
    for entry in entries:
        try:
            attempt([entry])
        except Refusal as refusal:
            refusals[entry.id] = str(refusal)
    return refusals


def vacate(request: Json, units: list[Unit]) -> None:
    """Before these units stop in a rolling change, moves their services as the program plans. A failure only costs a second move."""
    held = {unit["name"] for unit in units if unit["state"] == "holding"}
    if not held:
        return
    planned = call("timeout", str(PREPARATION_SECONDS), request["program"], "plan-rolling", ",".join(request["pending"]))
    moves = json.loads(planned.stdout)["moves"] if planned.returncode == 0 else []
    limit = str(PREPARATION_SECONDS + int(request["patience"]))
    with ThreadPoolExecutor() as pool:
        for move in moves:
            if move["from"] == request["node"] and move["name"] in held:
                pool.submit(run, "timeout", limit, "bramble", "move", move["name"], move["to"])
    prepare_moves([unit for unit in read_units(with_rows=False) if unit["name"] in held])


def prepare_moves(units: list[Unit]) -> None:
    """Has standbys download the folders of the services that these units hold. A failure only makes the outage longer."""
    names = [unit["name"] for unit in units if unit["state"] == "holding" and unit["folder"]]
    with ThreadPoolExecutor() as pool:
        for name in names:
            pool.submit(run, "timeout", str(PREPARATION_SECONDS), "bramble", "prepare-move", name)


def disable(unit: str) -> None:
    run("systemctl", "disable", "--now", unit)
    run("systemctl", "reset-failed", unit)
    sync_settings()


def delete_file(path: str) -> None:
    """Also deletes a folder of drop-ins that has become empty."""
    Path(path).unlink(missing_ok=True)
    if path.endswith(".conf"):
        with suppress(OSError):
            Path(path).parent.rmdir()
    sync_settings()


def list_guards(unit: str = "*.service") -> list[str]:
    return [str(path) for path in Path("/etc/systemd/system").glob(f"{unit}.d/zz-bramble-guard.conf")]


def release_adopted(units: list[Unit]) -> list[str]:
    """Removes the guards of the installed services that these units no longer run. Returns what the owner must know."""
    locks = [unit["lock"] for unit in units if unit["lock"]] if list_guards() else []
    return [line for lock in locks for line in call("bramble", "release-units", lock).stderr.splitlines()]


def with_journal(unit: str, problem: str) -> str:
    journal = run("journalctl", "--quiet", "--lines=4", "--output=cat", f"_SYSTEMD_UNIT={unit}")
    return f"{unit}: {problem}. Its journal ends with: {' | '.join(journal.splitlines())}"
