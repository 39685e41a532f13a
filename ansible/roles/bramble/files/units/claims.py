"""Compares the units, containers and folders that a node's services claim. Each can belong to only one service. No IO."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import combinations
from pathlib import PurePath

from inventory import Entry
from model import LISTS, Unit

JOBS = ("unit", "container")


def normalize(unit: str | None, container: str | None, folder: str | None) -> dict[str, str]:
    claims = {"unit": unit and unit.removesuffix(".service"), "container": container, "folder": folder and str(PurePath(folder))}
    return {field: value for field, value in claims.items() if value}


def of_entry(entry: Entry) -> dict[str, str]:
    return normalize(entry.text("unit"), entry.text("container"), entry.text("folder"))


def of_unit(unit: Unit) -> dict[str, str]:
    adopted, container = (unit["job"] if f"--{job}" in unit["needs"] else None for job in JOBS)
    return normalize(adopted, container, unit["folder"])


def is_adopted_again(former: Unit, entries: Iterable[Entry]) -> bool:
    adopted = of_unit(former).get("unit")
    return adopted is not None and any(of_entry(entry).get("unit") == adopted for entry in entries)


def find_duplicates(entries: list[Entry], undeclared: list[Unit], added: list[str]) -> tuple[list[str], list[str]]:
    """Returns the problems and the warnings.

    Only a unit's second adoption by a new service is a problem, because that always fails. In an existing
    service, the owner's drop-in may override the entry.
    """
    services = [(entry.id, f"{entry.name} of {LISTS[entry.template]}", of_entry(entry)) for entry in entries]
    services += [(unit["id"], f"{unit['name']}, which is enabled without an entry,", of_unit(unit)) for unit in undeclared]
    declared = [entry.id for entry in entries]
    problems: list[str] = []
    warnings: list[str] = []
    for (one, label, claims), (other, other_label, other_claims) in combinations(services, 2):
        shared = {field: f"the {field} {value}" for field, value in claims.items() if other_claims.get(field) == value}
        if shared and one in declared:
            must_fail = "unit" in shared and (one in added or other in added)
            (problems if must_fail else warnings).append(
                f"{label} and {other_label} both have {' and '.join(shared.values())}, which only one service can use. "
                "Correct or remove the entry that you have added or changed."
            )
    return problems, warnings


def warn_of_rename(former: Unit, entry: Entry) -> list[str]:
    """The program plans a rename as a removal and a new unit, so it does not compare the two."""
    before, after = of_unit(former), of_entry(entry)
    warnings = []
    if former["template"] == "vip":
        warnings.append(f"{entry.name} replaces {former['name']}, so clients no longer reach the service at {former['name']}.")
    for field, value in before.items():
        if after.get(field) != value:
            effect = "no longer runs on this node." if field in JOBS else "is no longer saved."
            if field == "folder" and field in after:
                effect += f" Check the spelling: the service itself must keep its data in {after[field]}."
            warnings.append(f"{entry.name} replaces {former['name']} without its {field}, so {value} {effect}")
    return warnings
