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
from typing import NamedTuple

from .._base._interrupts import is_from_signal_handler
from .._http._gateways import Gateways, logger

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
    import http.client, json, os, signal, ssl, threading, time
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
def release(lease, address, headers, cafile):
    host, port, is_tls, _, prefix = address
    kind = http.client.HTTPSConnection if is_tls else http.client.HTTPConnection
    tls = {"context": ssl.create_default_context(cafile=cafile)} if is_tls else {}
    try:
        connection = kind(host, port, timeout=2, **tls)
        connection.request("DELETE", prefix + "/v1/leases/" + lease.decode(), None, headers)
        if connection.getresponse().status < 500:
            leases.pop(lease, None)
    except (OSError, http.client.HTTPException):
        pass
for lease, where in list(leases.items()):
    addresses, headers, cafile = json.loads(where)
    for address in addresses * 2:
        if lease in leases:
            # The connection's timeout does not cover the lookup of a host name.
            attempt = threading.Thread(target=release, args=(lease, address, headers, cafile), daemon=True)
            attempt.start()
            attempt.join(2)
while leases and threading.active_count() > 1:
    time.sleep(0.05)
"""

# The shell exits at once, so the watchdog is no child that the program would have to wait for. It ignores SIGTERM,
# which systemd sends to all processes of a unit.
_DETACH = """trap '' TERM HUP; exec 3<&0; "$@" <&3 3<&- &"""


class _Pipe(NamedTuple):
    #: It stays open too, so that a write never raises SIGPIPE.
    reader: int
    writer: int
    inode: int

    def close(self) -> None:
        for descriptor in (self.reader, self.writer):
            with contextlib.suppress(OSError):
                if os.fstat(descriptor).st_ino == self.inode:
                    os.close(descriptor)


def _can_start_watchdog() -> bool:
    # In an embedded or frozen interpreter, sys.executable is another program.
    is_python = os.path.basename(sys.executable or "").lower().startswith(("python", "pypy"))
    # When process 1 of a container dies, the kernel kills all others.
    return os.name == "posix" and is_python and not getattr(sys, "frozen", False) and os.getpid() != 1


def _lacks_init() -> bool:
    """Whether this process was started by a container's process 1 that is Python or Node. Neither reaps orphans."""
    try:
        program = os.path.basename(os.readlink("/proc/1/exe"))
        return os.getsid(1) == os.getsid(0) and program.startswith(("python", "pypy", "node"))
    except OSError:
        return False


class Watchdog:
    """It has no mutex: one that is created before gevent patches `threading` would block all greenlets."""

    def __init__(self) -> None:
        # By process id, because uWSGI forks without calling Python's hooks.
        self._pipes: dict[int, _Pipe] = {}

    def register(self, lease: str, gateways: Gateways) -> None:
        if os.getpid() not in self._pipes and _can_start_watchdog():
            self.after_fork()
            self._start()
        settings = gateways.settings
        addresses = settings.addresses[gateways.current :] + settings.addresses[: gateways.current]
        headers = {name: value for name, value in settings.headers.items() if name == "Authorization"}
        self._write(f"{lease} {json.dumps([addresses, headers, settings.cafile])}\n")

    def forget(self, lease: str) -> None:
        self._write(f"{lease}\n")

    def after_fork(self) -> None:
        """A child that kept the pipe open would hide its parent's death."""
        for pid in set(self._pipes) - {os.getpid()}:
            if pipe := self._pipes.pop(pid, None):
                pipe.close()

    def _start(self) -> None:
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
            reader, writer = os.pipe()
            os.set_blocking(writer, False)
            pipe = _Pipe(reader, writer, os.fstat(writer).st_ino)
            if self._pipes.setdefault(os.getpid(), pipe) is not pipe:
                return pipe.close()
            if _lacks_init():
                logger.warning(
                    "This container has no init process, so the watchdog of an exited process may remain as a zombie. "
                    "Add one, as with docker run --init, or pass watchdog=False"
                )
            null = subprocess.DEVNULL
            # gevent's subprocess calls `after_fork` in the child, which closes `reader` there.
            with open(os.dup(reader), "rb", buffering=0) as stdin:
                subprocess.run(
                    command, stdin=stdin, stdout=null, stderr=null, cwd="/", start_new_session=True, check=True
                )
        except (OSError, subprocess.SubprocessError, TypeError) as error:  # TypeError: gevent in a native thread.
            if is_from_signal_handler(error):
                raise
            logger.info("No watchdog, so the locks of a crashed process end with their TTL: %s", type(error).__name__)

    def _write(self, line: str) -> None:
        pipe = self._pipes.get(os.getpid())
        try:
            # A program that closed all its descriptors may have reused the number.
            if pipe is not None and os.fstat(pipe.writer).st_ino == pipe.inode:
                # eventlet replaces os.write with one that waits, and that fails if two greenlets call it together.
                os.writev(pipe.writer, [line.encode()])
        except OSError as error:
            if is_from_signal_handler(error):
                raise


WATCHDOG = Watchdog()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=WATCHDOG.after_fork)
