"""Guards a node's units while a playbook restarts them for another program, key or list of servers, or reboots the node."""

from __future__ import annotations

import time

import node
from inventory import find_leaving, read_entries
from model import Json, Refusal, Row, Unit, can_take_over, describe_row, is_running, is_served, nodes_of, run

# A service that fails at its start looks well for a moment.
GOOD_POLLS = 3


class SlowStarts:
    """Tells which time does not count against bramble_patience, because systemd or a probe has its own limit for a start."""

    def __init__(self) -> None:
        self.terms: dict[str, set[str]] = {}

    def is_starting(self, unit: Unit) -> bool:
        """Each node gets one start, and one of them a second, so that a service which never starts ends the wait."""
        term = unit.get("startingTerm")
        # Waiting does not help a probe whose command is missing.
        if term is None or unit.get("cannotProbe"):
            return False
        terms = self.terms.setdefault(unit["id"], set())
        terms.add(term)
        return len(terms) <= len(nodes_of(unit["row"])) + 1


def is_in_use(unit: Unit) -> bool:
    return is_running(unit) or unit["isEnabled"]


def is_due(unit: Unit) -> bool:
    """systemd does not retry a unit that has refused its settings, although another release may accept them."""
    return unit["process"] != "stopped" and unit["isOutdated"]


def warn_of_unsaved(name: str) -> str:
    return f"{name} cannot save its folder, so stopping it may return the service to its last save. bramble status shows the cause."


def describe_unsaved(units: list[Unit]) -> list[str]:
    return [warn_of_unsaved(unit["id"]) for unit in units if unit["isUnsaved"]]


def check(request: Json) -> Json:
    """Finds what forbids a change that stops `all` units, or else those that `declaration` changes."""
    if request["all"]:
        return {"problems": [warn_of_unsaved(name) for name in node.list_unsaved()]}
    declaration = request["declaration"]
    try:
        units = node.read_units(with_rows=False)
        plans = node.plan(declaration["host"], list(read_entries(declaration).values()))
    except Refusal as refusal:
        # Unlike the refusal itself, this does not hold up a restore.
        return {"problems": [str(refusal)]}
    changed = [name for name, plan in plans.items() if plan["needsRestart"]]
    leaving = find_leaving(units, declaration)
    return {"problems": describe_unsaved([unit for unit in units if unit["id"] in changed or unit in leaving or unit["isOutdated"]])}


def record(_: Json) -> Json:
    """The rows, by unit, with which a later restart compares its result."""
    return {"rows": {unit["id"]: unit["row"] for unit in node.read_baseline() if unit["row"]}}


def prepare(request: Json) -> Json:
    """Shortens the outages of a reboot. It passes `rows` on to the wait after that reboot."""
    node.vacate(request, node.read_units(with_rows=False))
    return {"rows": request["rows"]}


def regression(before: Row | None, after: Row | None, member: str, has_new_settings: bool) -> str | None:
    """Says how a service is worse than before. While new settings reach one node after another, it only has to run."""
    if before is None or not is_served(before):
        return None
    if after is None:
        return "bramble status no longer lists it"
    verdict = describe_row(after)
    if not is_served(after) or after["state"] in ("starting", "stopping", "saving"):
        return verdict
    if has_new_settings or before["state"] in ("last resort", "rescued") or after["state"] == "run by hand":
        return None
    if member in nodes_of(before) and member not in nodes_of(after):
        return f"{member} has not rejoined it, and {verdict}"
    # A queue may park a job at any time.
    return verdict if before["level"] == "ok" and after["level"] != "ok" and after["kind"] != "queue" else None


def await_services(request: Json, before: dict[str, Row], units: list[Unit], reconfigured: list[str]) -> list[str]:
    """Waits until each unit's service is as well as `before`. Returns the problems that remain."""
    member, names = request["node"], [unit["id"] for unit in units]
    deadline = time.monotonic() + int(request["patience"])
    good_polls = 0
    runs: dict[str, str] = {}
    starts = SlowStarts()
    while names and good_polls < GOOD_POLLS:
        time.sleep(1)
        watched = {unit["id"]: unit for unit in node.read_units() if unit["id"] in names}
        problems = {}
        for name, unit in watched.items():
            row, is_new = before.get(name), name in reconfigured
            is_up = unit["process"] == "active" and runs.get(name, unit["invocation"]) == unit["invocation"]
            runs[name] = unit["invocation"]
            is_starting = starts.is_starting(unit) and is_served(row)
            if is_starting:
                deadline = time.monotonic() + int(request["patience"])
            # A new worker restarts until its log exists.
            must_be_up = (is_new and unit["template"] != "work") or member in nodes_of(row)
            if (must_be_up and not is_up) or (is_new and unit["process"] == "refused"):
                problems[name] = "it has exited"
            elif is_starting:
                problems[name] = "it is still starting"
            elif problem := regression(row, unit["row"], member, is_new):
                problems[name] = problem
            elif is_new and member in nodes_of(row) and unit["state"] != "waiting" and not can_take_over(unit, member):
                problems[name] = f"this node can no longer take over, and {describe_row(unit['row'])}"
        good_polls = 0 if problems else good_polls + 1
        if problems and (time.monotonic() > deadline or any(watched[name]["process"] == "refused" for name in problems)):
            return [node.with_journal(name, problem) for name, problem in problems.items()]
    return []


def restart(request: Json) -> Json:
    """Restarts the outdated units, and waits for their services, or with `rows` for all services."""
    units = node.read_units(with_rows=False)
    due = [unit for unit in units if is_due(unit)]
    unsaved = describe_unsaved(due)
    if unsaved and not request["force"]:
        return {"problems": unsaved}
    reconfigured = [unit for unit in due if unit["hasNewSettings"]]
    changed = [unit["id"] for unit in due]
    before = request.get("rows") or (record(request)["rows"] if due else {})
    if changed:
        node.vacate(request, due)
        run("systemctl", "restart", "--", *changed)
    notes = node.release_adopted(reconfigured)
    watched = [unit for unit in units if unit in due or (request.get("rows") and is_in_use(unit))]
    problems = await_services(request, before, watched, [unit["id"] for unit in reconfigured])
    return {"problems": unsaved + problems, "changed": changed, "notes": notes}
