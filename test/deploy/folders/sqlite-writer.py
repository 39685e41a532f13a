"""A busy SQLite service with one database for each journal mode, in the working directory.

It moves money between accounts without end. Over TCP, a line stores an item, and an empty line lists the items. It
records the result of checking the databases at its start, and lists that first.
"""

import os
import random
import socket
import sqlite3
from itertools import count

ACCOUNTS = 2_000


def open_database(mode: str) -> sqlite3.Connection:
    database = sqlite3.connect(f"{mode}.db")
    database.execute(f"PRAGMA journal_mode={mode}")
    with database:
        database.execute("CREATE TABLE IF NOT EXISTS items (name TEXT PRIMARY KEY)")
        database.execute("CREATE TABLE IF NOT EXISTS accounts (id INTEGER PRIMARY KEY, balance, note)")
        database.execute("CREATE INDEX IF NOT EXISTS by_balance ON accounts (balance)")
        database.executemany("INSERT OR IGNORE INTO accounts VALUES (?, 0, randomblob(400))", zip(range(ACCOUNTS)))
    return database


def check(database: sqlite3.Connection) -> str:
    (total,) = database.execute("SELECT sum(balance) FROM accounts").fetchone()
    return f"{database.execute('PRAGMA integrity_check').fetchone()[0]}:{total}"


def respond(item: str) -> str:
    for database in databases if item else []:
        with database:
            database.execute("INSERT OR IGNORE INTO items VALUES (?)", (item,))
    names = [{name for (name,) in database.execute("SELECT name FROM items")} for database in databases]
    return " ".join([verdict, *set.intersection(*names)])


databases = [open_database(mode) for mode in ("wal", "delete")]
verdict = ",".join(map(check, databases))
server = socket.create_server(("", 7_900))
server.settimeout(0.02)
for step in count():
    with databases[step % 2] as database:
        for amount in (step, -step):
            change = (amount, os.urandom(400), random.randrange(ACCOUNTS))
            database.execute("UPDATE accounts SET balance = balance + ?, note = ? WHERE id = ?", change)
    try:
        connection, _ = server.accept()
        with connection:
            connection.sendall(respond(connection.makefile().readline().strip()).encode())
    except OSError:
        pass
