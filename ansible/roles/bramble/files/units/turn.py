"""Gives one node the settings of one entry, and proves that they work.

Invariant: while another node can take over, the last node with the old settings keeps them until the service has run on
a changed node. A node reads its role when its turn begins, because the service may have moved since the plan.
"""

from __future__ import annotations

import time
from collections.abc import Iterator

import node
import snapshot
from guard import GOOD_POLLS, SlowStarts, describe_unsaved
from inventory import read_entries
from model import Json, Refusal, Unit, can_take_over, describe_row, is_holder, is_rescued, is_running, is_served, is_stopped, nodes_of, run
from schedule import Turn

# A service has proved its settings once it has run for this long on one node.
PROOF_SECONDS = 10
# A node that is unfit for this long, or a service that has no holder, does not get the rest of bramble_patience.
HOPELESS_SECONDS = 20
# Each changed node may try once, and the first a second time.
SPARE_STARTS = 1


class NodeTurn:
    def __init__(self, request: Json) -> None:
        self.turn: Turn = request["turn"]
        self.member: str = request["node"]
        self.is_forced: bool = request["force"]
        self.is_new: bool = request.get("is_new", False)
        self.patience = int(request["patience"])
        self.entry = read_entries(request["declaration"])[self.turn["unit"]]
        self.is_worker = self.entry.template == "work"
        self.needs_proof = self.turn["must_run"] and not self.is_worker
        self.is_proven = False
        self.changed: list[str] = []
        self.notes: list[str] = []

    def own_unit(self, units: list[Unit]) -> Unit | None:
        return next((unit for unit in units if unit["id"] == self.entry.id), None)

    def read(self, with_rows: bool = True) -> Unit:
        unit = self.own_unit(node.read_units(with_rows))
        if unit is None:
            raise Refusal(f"{self.entry.id} was removed during the play.")
        return unit

    def poll(self) -> Iterator[tuple[Unit, float]]:
        """The unit's facts and the elapsed seconds, without end."""
        started = time.monotonic()
        while True:
            time.sleep(1)
            yield self.read(), time.monotonic() - started

    def await_unit(self, was_fit: bool) -> str | None:
        """Waits until this node's unit stays up, and can take over if it could before. Returns the problem that remains."""
        good_polls, hopeful_at = 0, 0.0
        runs: list[str] = []
        polls = self.poll()
        while good_polls < GOOD_POLLS:
            unit, seconds = next(polls)
            is_up = unit["process"] == "active" and runs[-1:] in ([], [unit["invocation"]])
            runs.append(unit["invocation"])
            is_fit = can_take_over(unit, self.member) or (unit["state"] == "waiting" and self.turn["may_wait"])
            # A new worker restarts until its log exists.
            if unit["process"] == "refused" or (not is_up and (was_fit or not self.is_worker)):
                problem = "it has exited"
            elif was_fit and not is_fit:
                problem = f"this node can no longer take over, and {describe_row(unit['row'])}"
                if unit["state"] == "unhealthy" and self.entry.job:
                    problem += ". A check must pass while the service is stopped, so use probe to test the service itself"
            else:
                good_polls += 1
                continue
            good_polls = 0
            if not was_fit or (len(set(runs)) == 1 and unit["state"] not in ("unhealthy", "not-ready", "waiting")):
                hopeful_at = seconds
            if unit["process"] == "refused" or seconds > min(self.patience, hopeful_at + HOPELESS_SECONDS):
                return node.with_journal(self.entry.id, problem)
        return None

    def await_service(self, before: Unit) -> str | None:
        """Waits until the service has run steadily on one node. Returns the problem that remains."""
        starts_max = max(1, len(nodes_of(before["row"])) - 1) + SPARE_STARTS
        term, term_began, held_at, ended_terms = None, 0.0, 0.0, 0
        starts, deadline = SlowStarts(), float(self.patience)
        polls = self.poll()
        while True:
            unit, seconds = next(polls)
            row = unit["row"]
            if unit["term"] != term:
                ended_terms += term is not None
                term, term_began = unit["term"], seconds
            cannot_probe = unit.get("cannotProbe", False)
            if row is not None and row["on"] and not cannot_probe:
                held_at = seconds
            if starts.is_starting(unit):
                deadline = seconds + self.patience
            if term is not None and row is not None and is_served(row) and row["state"] != "probe failing":
                if seconds - term_began >= PROOF_SECONDS:
                    self.is_proven = row["on"][0] not in self.turn["later"]
                    return None
                if term_began <= deadline:
                    continue
            keeps_failing = max(ended_terms, unit["failedStarts"] - before["failedStarts"]) >= starts_max
            is_unproven = row is not None and row["state"] == "probe failing" and not is_served(row)
            if keeps_failing or is_unproven or seconds > min(deadline, held_at + HOPELESS_SECONDS):
                failure = "pass its probe" if is_unproven or cannot_probe else "keep running"
                return f"the service does not {failure} with the new settings, and {describe_row(row)}"

    def hand_over(self, before: Unit) -> str | None:
        """Leaves the service to the changed nodes. `bramble move` cannot do that for a preferred node."""
        node.prepare_moves([before])
        run("systemctl", "stop", self.entry.id)
        self.changed = [self.entry.id]
        problem = self.await_service(before)
        return problem and f"{self.entry.id}: {problem}. On a standby, journalctl -u {self.entry.id} may show the cause."

    def stop_unadopted(self) -> None:
        """Otherwise a check that needs the service itself would pass this once, and fail after the next move."""
        if unit := self.entry.text("unit"):
            run("timeout", str(self.patience), "systemctl", "stop", "--", unit)
        # Only bramble's unit stops a container as these fields say.
        elif not any(map(self.entry.text, ("stop_signal", "stop_timeout", "grace"))):
            run("docker", "stop", self.entry.text("container"))

    def change(self, before: Unit | None) -> str | None:
        turn, is_last = self.turn, not self.turn["later"]
        was_holder = before is not None and is_holder(before, self.member)
        was_fit = turn["must_run"] and before is not None and can_take_over(before, self.member)
        # A dependent runs only on its primary's node, so it restarts there, and is proven once every node has it.
        is_dependent = bool(self.entry.text("with"))
        if is_dependent:
            self.needs_proof, was_holder = self.needs_proof and is_last, False
        if before and (is_stopped(before) or is_rescued(before)):
            self.needs_proof = was_holder = False
        if before and self.needs_proof and (was_holder or is_last) and not (turn["is_first"] or self.is_forced or is_dependent):
            has_successor = bool(set(nodes_of(before["row"])) - {self.member, *turn["later"]})
            if has_successor and (problem := self.hand_over(before)):
                return problem
        changed, self.notes = node.apply(turn["host"], [self.entry])
        self.changed += changed
        unit = self.read()
        if is_stopped(unit):
            self.needs_proof = False
            self.notes = [*self.notes, f"{self.entry.name} stays stopped, so its settings are untested until bramble failover start."]
        if unit["isOutdated"] or not is_running(unit):
            self.changed = [self.entry.id]
            if self.entry.text("check") and snapshot.find_unadopted(self.entry, before):
                self.stop_unadopted()
            node.prepare_moves([unit])
            run("systemctl", "restart", self.entry.id)
            self.notes += node.release_adopted([unit])
        if problem := self.await_unit(was_fit):
            return problem
        if turn["is_first"] and was_holder and not is_last:
            # A node without the folder has taken over. If this is refused, that node hands over in its own turn.
            run("timeout", str(self.patience), "bramble", "move", self.entry.name, self.member)
        # After the proof, the service only comes back here if it has failed later, or if this node is the preferred one.
        is_settled = self.is_proven and not is_holder(self.read(), self.member)
        if self.needs_proof and (was_holder or is_last or turn["is_first"]) and not is_settled:
            self.is_proven = False
            problem = self.await_service(unit)
        return problem and node.with_journal(self.entry.id, problem)

    def take(self) -> Json:
        before = self.own_unit(node.read_baseline() if self.needs_proof else node.read_units())
        problems = describe_unsaved([before] if before else [])
        undo_on = [] if self.is_forced else self.turn["undo_on"]
        if problems and not self.is_forced:
            return {"problems": problems, "undo_on": undo_on[:-1]}
        if undo_on:
            snapshot.take(self.entry, before)
        is_refused = False
        try:
            problem = self.change(before)
        except (Refusal, OSError) as error:
            # A plan does not find everything that a new node lacks, such as a folder's owner. The play's end lists it.
            if self.is_new and before is None and not self.changed and isinstance(error, Refusal):
                return {}
            problem, is_refused = str(error), True
        if problem and undo_on:
            self.notes = snapshot.restore(self.entry)
        return {
            "problems": problems + ([problem] if problem else []),
            "is_refused": is_refused,
            "changed": self.changed,
            "notes": self.notes,
            "undo_on": undo_on[:-1] if problem and not self.is_proven else [],
        }


def take_turn(request: Json) -> Json:
    return NodeTurn(request).take()
