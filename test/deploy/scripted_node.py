"""Runs a turn of the role bramble on the node pi1 of a scripted cluster, whose clock advances only by sleeping."""

from __future__ import annotations

import time
from typing import Any

import node
import released
import snapshot
import turn


def run_turn(scene: dict[str, Any]) -> dict[str, Any]:
    """`scene` has the unit's facts `before` the turn, and those after each step. Of a list, each poll gets the next."""
    steps: list[str] = []
    clock = [0]

    def sleep(seconds: int) -> None:
        clock[0] += seconds

    def read_units(with_rows: bool = True) -> list[Any]:
        facts = scene[[step for step in ["before", *steps] if step in scene][-1]]
        facts = facts[clock[0] % len(facts)] if isinstance(facts, list) else facts
        return [{**facts, "isOutdated": steps[-1:] == ["apply"]}]

    time.sleep, time.monotonic = sleep, lambda: clock[0]
    node.read_units = read_units
    node.apply = lambda *_: steps.append("apply") or ([], [])
    node.release_adopted = lambda _: []
    node.with_journal = lambda _, problem: problem
    released.has_rows = lambda: True
    snapshot.take = lambda *_: None
    snapshot.restore = lambda _: steps.append("restore") or []
    turn.run = lambda *command: steps.append("move" if "move" in command else command[1])
    declaration = {"vip": [], "failover": [{"name": "app"}], "work": []}
    request = {"node": "pi1", "patience": 120, "force": scene.get("force", False), "turn": scene["turn"], "declaration": declaration}
    return {**turn.take_turn(request), "steps": " ".join(steps), "ran_out_of_patience": clock[0] >= 120}
