"""Saves the work that Ansible's controller would repeat for each task and each run. It changes no result."""

import sys
from pathlib import Path

from ansible import constants
from ansible.plugins import loader
from ansible.plugins.callback import CallbackBase
from ansible.release import __version__


class CallbackModule(CallbackBase):
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "warm_start"

    def v2_playbook_on_start(self, playbook: object) -> None:
        # Each task runs in a forked worker, which loads whatever plugins its parent has not.
        loader.filter_loader.get("ansible.builtin.bool")
        loader.test_loader.get("ansible.builtin.match")
        # Ansible packs each module once per run. Version 2.14 does not lock this cache against other runs.
        if not __version__.startswith("2.14."):
            shared = Path(sys.prefix, "packed-modules")
            shared.mkdir(exist_ok=True)
            Path(constants.DEFAULT_LOCAL_TMP, "ansiballz_cache").symlink_to(shared)
