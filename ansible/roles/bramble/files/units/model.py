"""The data that the modules of this folder exchange, and how they run a program and change a file.

`Unit` and `Plan` are the output of `bramble unit-facts` and `bramble plan-units`, whose source documents each field.
"""

from __future__ import annotations

import subprocess
from pathlib import Path
from typing import Any, Literal, TypedDict

Json = dict[str, Any]
Template = Literal["vip", "failover", "work"]

LISTS: dict[Template, str] = {"vip": "bramble_vips", "failover": "bramble_services", "work": "bramble_workers"}


class Refusal(Exception):
    """The node cannot do what the inventory asks, even with bramble_force_restart."""


class Row(TypedDict):
    """A service's row in `bramble status`."""

    kind: str
    name: str
    level: Literal["ok", "warning", "failure"]
    state: str
    on: list[str]
    standbys: list[str]
    details: list[str]
    problems: list[str]


class OptionalUnitFacts(TypedDict, total=False):
    startingTerm: str
    cannotProbe: bool
    isStopped: bool


class Unit(OptionalUnitFacts):
    id: str
    template: Template
    name: str
    lock: str | None
    job: str | None
    folder: str | None
    needs: list[str]
    isLastResort: bool
    isDeclared: bool
    declaredFiles: list[str]
    isEnabled: bool
    process: Literal["active", "activating", "refused", "stopped"]
    invocation: str
    state: str | None
    isUnsaved: bool
    hasNewSettings: bool
    isOutdated: bool
    row: Row | None
    term: str | None
    failedStarts: int


class OptionalPlanFacts(TypedDict, total=False):
    missing: str | None


class Plan(OptionalPlanFacts):
    unit: str
    needsRestart: bool
    files: Literal["first", "none", "own", "save", "other-lock", "unknown"] | None
    obstacle: str | None
    lines: list[str]
    warnings: list[str]


def call(*command: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run(command, input=stdin, capture_output=True, encoding="utf-8", errors="replace", check=False)
    except FileNotFoundError:
        return subprocess.CompletedProcess(command, 127, "", f"{command[0]} is not installed")


def run(*command: str) -> str:
    return call(*command).stdout


def sync_settings() -> None:
    """Makes all changes in /etc durable, including those of systemctl."""
    run("sync", "--file-system", "/etc")


def commit_draft(draft: Path, path: Path) -> None:
    """After a power cut, `path` has its old content or that of the draft."""
    run("sync", str(draft))
    draft.replace(path)
    run("sync", str(path.parent))


def unit_id(template: Template, name: str) -> str:
    return f"bramble-{template}@{name}.service"


def settings_files(template: Template, name: str) -> list[str]:
    """The .env file and bramble's drop-in."""
    return [f"/etc/bramble/{template}/{name}.env", f"/etc/systemd/system/{unit_id(template, name)}.d/50-bramble.conf"]


def is_running(unit: Unit) -> bool:
    return unit["process"] in ("active", "activating")


def is_stopped(unit: Unit) -> bool:
    """Whether the owner has stopped its service. Without a response from the cluster, only the node with the files knows."""
    return unit.get("isStopped", False) or unit["state"] == "stopped"


def is_rescued(unit: Unit) -> bool:
    return unit["state"] == "rescuing" or (unit["row"] is not None and unit["row"]["state"] == "rescued")


def is_served(row: Row | None) -> bool:
    return row is not None and row["level"] != "failure" and len(row["on"]) > 0


def nodes_of(row: Row | None) -> list[str]:
    return [] if row is None else row["on"] + row["standbys"]


def describe_row(row: Row | None) -> str:
    return "bramble status does not list it" if row is None else "; ".join([f"its state is {row['state']}", *row["problems"]])


def is_holder(unit: Unit, node: str) -> bool:
    row = unit["row"]
    return unit["state"] == "holding" or (is_running(unit) and row is not None and node in row["on"])


def can_take_over(unit: Unit, node: str) -> bool:
    if unit["process"] != "active":
        return False
    if unit["state"] is None:
        return node in nodes_of(unit["row"])
    if unit["state"] in ("stopped", "rescuing", "deferring"):
        return is_stopped(unit) or is_rescued(unit)
    return unit["state"] in ("standby", "holding", "last-resort") or (unit["state"] == "unhealthy" and unit["isLastResort"])
