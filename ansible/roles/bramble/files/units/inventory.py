"""Reads a node's entries, and finds the mistakes that show in the inventory itself. No IO."""

from __future__ import annotations

import re
from dataclasses import dataclass
from difflib import get_close_matches
from typing import Any, TypedDict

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


class Member(TypedDict):
    """A service as a possible member of a group."""

    # Its own name comes first, and then that of its unit or container.
    names: list[str]
    # The entry's field "with", or "".
    primary: str


def spell(name: str) -> str:
    """The one spelling of a service's name, address or unit."""
    return re.sub(r"^vip-(?=[\d.]+$)|\.service$", "", name)


def describe_entry(entry: Entry) -> Member:
    names = [entry.name, entry.text("unit"), entry.text("container")]
    return {"names": [spell(name) for name in names if name], "primary": spell(entry.text("with"))}


def describe_unit(unit: Unit) -> Member:
    """For a service that the owner has set up by hand."""
    return {"names": [spell(name) for name in (unit["name"], unit["job"]) if name], "primary": ""}


def find_chain(member: Member, members: list[Member]) -> list[Member]:
    """From `member` up to the root of its group. The last one still has a primary if that is missing, or closes a cycle."""
    chain = [member]
    while name := chain[-1]["primary"]:
        matches = [each for each in members if name == each["names"][0]] or [each for each in members if name in each["names"]]
        if not matches or matches[0] in chain:
            break
        chain.append(matches[0])
    return chain


def find_broken_groups(members: list[Member]) -> list[str]:
    known = sorted({name for member in members for name in member["names"]})
    problems = set()
    for member in members:
        name, primary = member["names"][0], member["primary"]
        if primary and primary not in known:
            hint = "".join(f" Did you mean {match}?" for match in get_close_matches(primary, known, 1))
            problems.add(f'{name}: "with: {primary}" names no service or address.{hint}')
        elif (chain := find_chain(member, members))[-1]["primary"] in member["names"]:
            problems.add(f'"with" makes a cycle of {" and ".join(sorted({each["names"][0] for each in chain}))}, so none could start.')
    return sorted(problems)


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
    """By unit, each after its primary. Of two entries for one address, the last counts."""
    entries = {entry.id: entry for entry in list_entries(declaration)}.values()
    members = [describe_entry(entry) for entry in entries if entry.template != "work"]
    return {entry.id: entry for entry in sorted(entries, key=lambda entry: len(find_chain(describe_entry(entry), members)))}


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
