"""The operations and all recipes, written once for both clients."""

from __future__ import annotations

from ._consumers import Consumers
from ._elections import Elections
from ._jobs import Jobs
from ._services import Services


class Recipes(Consumers, Services, Elections, Jobs):
    pass
