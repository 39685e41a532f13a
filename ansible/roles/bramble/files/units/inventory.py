"""Reads a node's entries, and finds the mistakes that show in the inventory itself. No IO."""

from __future__ import annotations

import re
from dataclasses import dataclass
from difflib import get_close_matches
from typing import Any

from model import LISTS, Json, Template, Unit, unit_id

# This admits one wrong, missing, added or swapped letter, but none of the role's other variables.
SIMILARITY_MIN = 0.91


@dataclass
class Entry:
    template: Template
    fields: Json

    def text(self, field: str) -> str:
        value = self.fields.get(field)
        return "" if value is None else str(value).strip()

    @property
    def name(self) -> str:
        return self.text("address" if self.template == "vip" else "name")

    @property
    def job(self) -> str:
        return self.text("unit") or self.text("container") or self.text("command")

    @property
    def id(self) -> str:
        return unit_id(self.template, self.name)


def with_exact_numbers(value: Any) -> Any:
    """JavaScript rounds an integer of more than 15 digits, so the program gets each as a string."""
    if isinstance(value, dict):
        return {key: with_exact_numbers(each) for key, each in value.items()}
    if isinstance(value, list):
        return [with_exact_numbers(each) for each in value]
    return str(value) if type(value) is int else value


def list_entries(declaration: Json) -> list[Entry]:
    return [Entry(template, with_exact_numbers(fields)) for template in LISTS for fields in declaration[template]]


def read_entries(declaration: Json) -> dict[str, Entry]:
    """By unit. Of two entries for one address, the last counts."""
    return {entry.id: entry for entry in list_entries(declaration)}


def declare(host: str, entries: list[Entry]) -> Json:
    return {"host": host, **{template: [entry.fields for entry in entries if entry.template == template] for template in LISTS}}


def find_misspellings(variables: list[str]) -> dict[str, str]:
    """Maps each to the list that it resembles. Owners compose a list from variables such as bramble_services_a."""
    lists = list(LISTS.values())
    unknown = [name for name in variables if not re.fullmatch(rf"_*({'|'.join(lists)})([_\d].*)?", name)]
    return {name: match for name in unknown for match in get_close_matches(name.lower(), lists, 1, SIMILARITY_MIN)}


def find_leaving(units: list[Unit], declaration: Json) -> list[Unit]:
    """The units whose entries have left the inventory. Beside a misspelt list, that is probably not intended."""
    if find_misspellings(declaration["variables"]):
        return []
    entries = read_entries(declaration)
    return [unit for unit in units if unit["isDeclared"] and unit["id"] not in entries]


def find_mistakes(declaration: Json) -> list[str]:
    entries = list_entries(declaration)
    return [
        *(
            f"{name} looks like a misspelling of {match}, so the play ignores it and removes no address, service or worker. Rename it."
            for name, match in find_misspellings(declaration["variables"]).items()
        ),
        *(
            f"{LISTS[entry.template]} has several entries for {entry.name}, of which only the last counts."
            for at, entry in enumerate(entries)
            if any(other.id == entry.id for other in entries[:at])
        ),
        *(
            f"{entry.name}: YAML reads {variable} in environment as a decimal number, which turns 1.10 into 1.1. Put it in quotes."
            for entry in entries
            if isinstance(environment := entry.fields.get("environment"), dict)
            for variable, value in environment.items()
            if isinstance(value, float)
        ),
    ]
