"""Stores the messages of the topic `readings` in SQLite. Like many such programs, it exits without a broker on its node."""

import sqlite3
import subprocess
import sys

database = sqlite3.connect("/var/lib/recorder/readings.db")
database.execute("CREATE TABLE IF NOT EXISTS readings (value TEXT)")
subprocess.run(["mosquitto_sub", "-t", "probe", "-E"], check=True)
with subprocess.Popen(["mosquitto_sub", "-t", "readings"], stdout=subprocess.PIPE, text=True) as subscriber:
    for line in subscriber.stdout or []:
        with database:
            database.execute("INSERT INTO readings VALUES (?)", (line.strip(),))
sys.exit(1)
