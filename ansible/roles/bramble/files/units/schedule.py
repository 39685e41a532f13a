"""Combines the nodes' surveys into the plan of the play: what it shows, what it refuses, and the order of its turns. No IO."""

from __future__ import annotations

from typing import TypedDict

from inventory import Member, find_broken_groups
from model import Json, Plan


class Candidate(TypedDict):
    """One node's part in a declared address, service or worker."""

    host: str
    member: str
    name: str
    # The entry's field, or "".
    first: str
    plan: Plan
    # Whether its unit must start or restart.
    is_due: bool
    is_holder: bool
    # Whether the unit or the container that the entry adopts runs here, other than under this entry.
    runs_unadopted: bool
    # Whether the service runs on any node under bramble, perhaps under its former name.
    is_served: bool
    # The address or the name that the entry replaces on this node.
    former_name: str | None
    # Whether no folder follows the service on this node yet.
    gains_folder: bool
    # The state in which its running unit cannot take over, such as "unhealthy".
    impediment: str | None


class Survey(TypedDict):
    host: str
    candidates: list[Candidate]
    # The units that this node removes while their services run, except those that are only renamed.
    ending: list[str]
    # Its addresses and services after the play.
    members: list[Member]
    # Whether bramble is new on this node, as in a recovery.
    is_new: bool
    has_removals: bool
    # Whether a unit restarts although its entry has not changed.
    has_outdated: bool
    # False if check mode cannot tell what the node would do.
    is_planned: bool
    lines: list[str]
    warnings: list[str]
    problems: list[str]


class Turn(TypedDict):
    """One node gets the settings of one entry."""

    action: str
    host: str
    unit: str
    # The service ran before the play, so it must run after it.
    must_run: bool
    # The service must begin with this node's files, which are not saved.
    is_first: bool
    # This node may have to wait for another node's first files.
    may_wait: bool
    # The hosts that return to their old settings if the change fails in this turn.
    undo_on: list[str]
    # The members that still have their old settings after this turn.
    later: list[str]


def find_obstacle(candidate: Candidate, candidates: list[Candidate]) -> str | None:
    """Why this node could not start the service after the play."""
    plan, first, hosts = candidate["plan"], candidate["first"], [each["host"] for each in candidates]
    if plan["files"] == "none":
        cause = f'"first: {first}" names no host that has the entry' if first else 'the entry has no "first"'
        if first in hosts:
            return f"Nothing is saved, and {first} cannot supply the first files."
        return f"Nothing is saved, and {cause}. Set it to the host whose files the service begins with: {' or '.join(hosts)}."
    if plan["files"] == "other-lock":
        return "Its folder belongs to another service."
    if candidate["impediment"] and not candidate["is_due"]:
        return f"The node is {candidate['impediment']}."
    return plan["obstacle"]


def order_turns(unit: str, candidates: list[Candidate], must_run: bool) -> list[Turn]:
    is_renamed = any(each["former_name"] for each in candidates)
    # Only a node that has used the folder knows its former name. Until it has moved the saves, nothing seems saved.
    moves_saves = is_renamed and any(each["plan"]["files"] in ("own", "save", "unknown") for each in candidates)

    def is_first(each: Candidate) -> bool:
        # After an undone change, the service has continued with the files of the last save, but without saving them.
        is_ahead = each["plan"]["files"] == "own" and each["gains_folder"] and (each["is_holder"] or each["runs_unadopted"])
        return (each["plan"]["files"] == "first" or is_ahead) and not moves_saves

    def rank(each: Candidate) -> tuple[bool, ...]:
        if moves_saves:
            return (each["first"] == each["host"],)
        return (not is_first(each), is_first(each) and each["first"] != each["host"], each["is_holder"], each["runs_unadopted"])

    due = sorted((each for each in candidates if each["is_due"] or is_first(each)), key=rank)
    return [
        {
            "action": "turn",
            "host": each["host"],
            "unit": unit,
            "must_run": must_run,
            "is_first": is_first(each),
            "may_wait": any(other["plan"]["files"] in ("first", "unknown") for other in candidates),
            "undo_on": [other["host"] for other in due[: at + 1]] if must_run and not is_renamed else [],
            "later": [other["member"] for other in due[at + 1 :]],
        }
        for at, each in enumerate(due)
    ]


def by_hosts(texts: list[tuple[str, str]]) -> list[str]:
    """Prints each text once, after the hosts to which it applies."""
    hosts: dict[str, dict[str, None]] = {}
    for host, text in texts:
        hosts.setdefault(text, {})[host] = None
    return [f"{', '.join(names)}: {text}" for text, names in hosts.items()]


def schedule(request: Json) -> Json:
    surveys: list[Survey] = request["surveys"]
    lines = by_hosts([(survey["host"], line) for survey in surveys for line in survey["lines"]])
    warnings = by_hosts([(survey["host"], line) for survey in surveys for line in survey["warnings"]])
    problems = by_hosts([(survey["host"], line) for survey in surveys for line in survey["problems"]])
    ending = sorted({unit for survey in surveys for unit in survey["ending"]})
    is_complete = all(survey["is_planned"] for survey in surveys)
    broken = find_broken_groups([member for survey in surveys for member in survey["members"]]) if is_complete else []
    # A new node may lack a primary that was set up by hand, and nothing must hold up a recovery.
    (warnings if any(survey["is_new"] for survey in surveys) else problems).extend(broken)
    services: dict[str, list[Candidate]] = {}
    for survey in surveys:
        for candidate in survey["candidates"]:
            services.setdefault(candidate["plan"]["unit"], []).append(candidate)
    turns: list[Turn | Json] = []
    for unit, candidates in services.items():
        name, hosts = candidates[0]["name"], [each["host"] for each in candidates]
        must_run = unit in ending or any(each["is_served"] or each["runs_unadopted"] for each in candidates)
        own_turns = order_turns(unit, candidates, must_run)
        turns += own_turns
        if len(own_turns) > 1:
            lines.append(f"{name} changes on {', then '.join(turn['host'] for turn in own_turns)}.")
        obstacles = [(each["host"], text) for each in candidates if (text := find_obstacle(each, candidates))]
        stays = any(each["is_holder"] and not each["is_due"] for each in candidates)
        if len(obstacles) < len(candidates) or stays or not is_complete:
            strangers = sorted({each["first"] for each in candidates} - {"", *hosts}) if is_complete else []
            warnings += [f'{name}: "first: {first}" names no host that has the entry.' for first in strangers]
        elif must_run and (own_turns or unit in ending):
            running = next((each["former_name"] for each in candidates if each["former_name"]), name)
            successor = "it" if running == name else f"it as {name}"
            problems.append(f"The play would stop {running}, and no node could then start {successor}. {' '.join(by_hosts(obstacles))}")
        else:
            warnings.append(f"No node can start {name}. {' '.join(by_hosts(obstacles))}")
    if is_complete:
        warnings += [f"No host has an entry for {unit} any more, so it stops on all of them." for unit in ending if unit not in services]
    places = {host: at for at, host in enumerate(request.get("order", []))}
    outdated = sorted((survey["host"] for survey in surveys if survey["has_outdated"]), key=lambda host: places.get(host, 0))
    turns += [{"action": "restart", "host": host} for host in outdated]
    return {"lines": lines, "warnings": [f"Warning: {each}" for each in warnings], "problems": problems, "turns": turns}
