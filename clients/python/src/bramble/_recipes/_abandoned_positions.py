"""How long the position of an import lives, and the limit on those of imports that nobody finishes.

A position's remaining TTL shows how long ago its run ended, so no client's clock is involved.
"""

from __future__ import annotations

import collections
import math
import weakref
from collections.abc import Mapping
from typing import Any

from .._base._errors import Error
from .._base._runtime import now
from ._recipe_steps import RecipeSteps

IMPORTS_PREFIX = "_bramble/imports/"
# A run renews its position at this interval, so each TTL has a margin of two.
POSITION_RENEWAL_S = 30.0
FINISHED_TTL_S = 600 + 2 * POSITION_RENEWAL_S
UNFINISHED_TTL_S = 30 * 86_400 + 2 * POSITION_RENEWAL_S
# A job that is killed every minute, each time with a new idempotency key, would otherwise leave 43,200 keys.
_ABANDONED_POSITIONS_MAX = 1000
# A program that runs many small imports must not list all their positions for each.
_SWEEP_INTERVAL_S = 60.0

_swept_at: weakref.WeakKeyDictionary[RecipeSteps, float] = weakref.WeakKeyDictionary()


def is_abandoned(ttl: float | None) -> bool:
    """Whether the position of an unfinished import has outlived that of a finished one."""
    return ttl is not None and ttl <= UNFINISHED_TTL_S - FINISHED_TTL_S


async def sweep_positions(steps: RecipeSteps, log: str) -> None:
    """Deletes the abandoned positions beyond the limit."""
    if now() - _swept_at.get(steps, -math.inf) >= _SWEEP_INTERVAL_S:
        _swept_at[steps] = now()
        await _delete_abandoned(steps, log, _ABANDONED_POSITIONS_MAX)


async def make_room(steps: RecipeSteps, log: str) -> bool:
    """Deletes one abandoned position to make room for another key. Returns False if it could not."""
    return await _delete_abandoned(steps, log, -1)


async def _delete_abandoned(steps: RecipeSteps, log: str, start: int) -> bool:
    """Deletes from this index on. A failure is left to the next import, because this one may not need it."""
    try:
        surplus = (await _list_abandoned(steps, log))[start:]
        for position in surplus:
            await steps.delete(position["key"], revision=position["revision"])
    except Error:
        return False
    return bool(surplus)


async def _list_abandoned(steps: RecipeSteps, log: str) -> list[Mapping[str, Any]]:
    """Each log's newest position comes first, then each log's second, so that a failing job displaces only its own."""
    try:
        listed = await steps._key_summaries(IMPORTS_PREFIX)
    except Error as error:
        if error.status != 403:
            raise
        listed = await steps._key_summaries(f"{IMPORTS_PREFIX}{log}@")  # The API token is limited to some logs.
    ranked: list[tuple[int, Mapping[str, Any]]] = []
    counts: collections.Counter[str] = collections.Counter()
    for position in sorted(listed, key=lambda one: -one["revision"]):
        ttl = position.get("ttlMs", 0) / 1000
        if ttl > FINISHED_TTL_S and is_abandoned(ttl):
            its_log = position["key"].partition("@")[0]
            counts[its_log] += 1
            ranked.append((counts[its_log], position))
    return [position for _, position in sorted(ranked, key=lambda pair: pair[0])]
