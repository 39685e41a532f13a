"""Prints what to do about the Grafana datasource that earlier releases named "Prometheus". Runs on the host.

    none     there is none, or a datasource of that name is the owner's
    rename   bramble created it
    keep     bramble provisioned that name, but the database does not show whose the datasource is

The argument says who installed Grafana, as in survey.py.
"""

from __future__ import annotations

import re
import sqlite3
import sys
from contextlib import closing
from pathlib import Path

FOLDER = Path("/etc/grafana/provisioning/datasources")


def provisions_old_name(path: Path) -> bool:
    text = path.read_text(errors="replace") if path.is_file() else ""
    return re.search(r"""^[ -]*name: *["']?Prometheus["']? *$""", text.split("deleteDatasources:")[0], re.MULTILINE) is not None


def decide(origin: str) -> str:
    if any(provisions_old_name(path) for path in FOLDER.glob("*.y*ml") if path.name != "bramble.yaml"):
        return "none"
    try:
        with closing(sqlite3.connect("file:/var/lib/grafana/grafana.db?mode=ro", uri=True)) as database:
            query = "SELECT 1 FROM data_source WHERE org_id = 1 AND name = 'Prometheus' AND uid = 'bramble-prometheus'"
            return "rename" if database.execute(query).fetchone() else "none"
    except sqlite3.Error:
        if not provisions_old_name(FOLDER / "bramble.yaml"):
            return "none"
        return "keep" if origin == "owner" else "rename"


print(decide(sys.argv[1]))
