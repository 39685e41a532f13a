"""Runs one action on a node's addresses, services and workers.

templates/units.py.j2 sends this folder's modules to the node, and calls `main`.
"""

from __future__ import annotations

import json
import signal
from collections.abc import Callable

import guard
import play
from model import Json, Refusal
from schedule import schedule
from turn import take_turn

ACTIONS: dict[str, Callable[[Json], Json]] = {
    "check": guard.check,
    "record": guard.record,
    "prepare": guard.prepare,
    "restart": guard.restart,
    "survey": play.survey,
    "schedule": schedule,
    "remove": play.remove,
    "turn": take_turn,
    "finish": play.finish,
    "report": play.report,
}


def perform(request: Json) -> Json:
    """The result has the `changed` units, the `messages` for the owner, and whether the play `must_stop`."""
    try:
        result = ACTIONS[request["action"]](request)
    except Refusal as refusal:
        result = {"problems": [str(refusal)], "is_refused": True}
    result = {"changed": [], "notes": [], "problems": [], "is_refused": False, **result}
    must_stop = result["is_refused"] or (bool(result["problems"]) and not request["force"])
    # The program repeats the warnings that the plan has `shown`.
    messages = [note for note in result["notes"] if note.removeprefix("Warning: ") not in request.get("shown", [])]
    if result["problems"]:
        place = "the plan" if request["action"] == "schedule" else request["host"]
        override = "" if result["is_refused"] else ", or accept it with -e bramble_force_restart=true"
        advice = [f"Fix the cause and run the playbook again{override}."] if must_stop else []
        messages = [f"{'Stopped at' if must_stop else 'WARNING for'} {place}:", *result["problems"], *messages, *advice]
    return {**result, "messages": messages, "must_stop": must_stop}


def main(request: Json) -> None:
    # A turn must end although the controller has gone, because it may have stopped the holder.
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    print(json.dumps(perform(request)))
