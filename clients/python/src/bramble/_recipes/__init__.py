"""The operations and all recipes, written once for both clients."""

from __future__ import annotations

from ._bulk_writer import BulkAppends
from ._elections import Elections
from ._jobs import Jobs
from ._queues import Queues
from ._services import Services


class Recipes(Queues, Services, Elections, Jobs, BulkAppends):
    pass
