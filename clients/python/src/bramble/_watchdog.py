"""Releases the leases of a process that has died, so that the next client need not wait for their TTL.

A closed connection cannot prove a death: a proxy that restarts closes it too, while the holder lives and still relies
on its lock. A pipe can. With its first lock, a process starts a small watchdog process and reports its leases through
a pipe. The kernel closes the pipe when the process ends, and the watchdog then releases what is left.

This only shortens the wait. If the watchdog cannot start, misses a line or is killed too, the leases expire.
"""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import sys
import threading

from ._gateways import Gateways, logger

# A line is "LEASE JSON" to register a lease, or "LEASE" to forget it. Imports come last, to keep the process small.
_WATCHDOG_PROGRAM = """# bramble: releases the locks of its parent process when that dies
import sys
leases = {}
for line in sys.stdin.buffer:
    lease, _, where = line.strip().partition(b" ")
    if where:
        leases[lease] = where
    else:
        leases.pop(lease, None)
if leases:
    import http.client, json, os, signal, ssl, time
    signal.alarm(20)
    # The pipe also closes if a living holder closes all its descriptors. The alarm then ends this wait.
    while True:
        try:
            os.kill(int(sys.argv[1]), 0)
            if open("/proc/" + sys.argv[1] + "/stat", "rb").read().rpartition(b") ")[2][:1] == b"Z":
                break
        except ProcessLookupError:
            break
        except OSError:
            pass
        time.sleep(0.01)
for lease, where in leases.items():
    addresses, headers, cafile = json.loads(where)
    for host, port, is_tls, _, prefix in addresses * 2:
        kind = http.client.HTTPSConnection if is_tls else http.client.HTTPConnection
        tls = {"context": ssl.create_default_context(cafile=cafile)} if is_tls else {}
        try:
            connection = kind(host, port, timeout=2, **tls)
            connection.request("DELETE", prefix + "/v1/leases/" + lease.decode(), None, headers)
            if connection.getresponse().status < 500:
                break
        except (OSError, http.client.HTTPException):
            pass
"""

# The shell exits at once, so the watchdog is no child that the program would have to wait for. It ignores SIGTERM,
# which systemd sends to all processes of a unit.
_DETACH = """trap '' TERM HUP; exec 3<&0; "$@" <&3 3<&- &"""


class Watchdog:
    def __init__(self) -> None:
        self._mutex = threading.Lock()
        self._has_started = False
        # The read end stays open too, so that a write never raises SIGPIPE.
        self._pipe: tuple[int, int] | None = None
        self._inode = 0

    def register(self, lease: str, gateways: Gateways) -> None:
        with self._mutex:
            if not self._has_started:
                self._has_started = True
                self._start()
        settings = gateways.settings
        addresses = settings.addresses[gateways.current :] + settings.addresses[: gateways.current]
        headers = {name: value for name, value in settings.headers.items() if name == "Authorization"}
        self._write(f"{lease} {json.dumps([addresses, headers, settings.cafile])}\n")

    def forget(self, lease: str) -> None:
        self._write(f"{lease}\n")

    def after_fork(self) -> None:
        """A child that kept the pipe open would hide its parent's death."""
        for descriptor in self._pipe or ():
            with contextlib.suppress(OSError):
                if os.fstat(descriptor).st_ino == self._inode:
                    os.close(descriptor)
        self._mutex, self._has_started, self._pipe = threading.Lock(), False, None

    def _start(self) -> None:
        # In an embedded or frozen interpreter, sys.executable is another program.
        is_python = os.path.basename(sys.executable or "").lower().startswith(("python", "pypy"))
        if os.name != "posix" or not is_python or getattr(sys, "frozen", False):
            return
        command = [
            "/bin/sh",
            "-c",
            _DETACH,
            "sh",
            sys.executable,
            "-I",
            "-S",
            "-c",
            _WATCHDOG_PROGRAM,
            str(os.getpid()),
        ]
        try:
            self._pipe = reader, writer = os.pipe()
            self._inode = os.fstat(writer).st_ino
            os.set_blocking(writer, False)
            null = subprocess.DEVNULL
            subprocess.run(command, stdin=reader, stdout=null, stderr=null, cwd="/", start_new_session=True, check=True)
        except (OSError, subprocess.SubprocessError) as error:
            logger.info("No watchdog, so the locks of a crashed process end with their TTL: %s", type(error).__name__)

    def _write(self, line: str) -> None:
        if self._pipe is not None:
            with contextlib.suppress(OSError):
                # A program that closed all its descriptors may have reused the number.
                if os.fstat(self._pipe[1]).st_ino == self._inode:
                    os.write(self._pipe[1], line.encode())


WATCHDOG = Watchdog()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=WATCHDOG.after_fork)
