"""A real server for the tests of an application, and the pytest fixture that starts it."""

from __future__ import annotations

import contextlib
import json
import os
import shlex
import shutil
import subprocess
import threading
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import IO, Any, cast

from ._base._arguments import text_of
from ._client import Client

_STOP_TIMEOUT_S = 30.0


def _find_program() -> str:
    folder = Path.cwd()
    installed = [str(parent / "node_modules" / ".bin") for parent in (folder, *folder.parents)]
    program = shutil.which("bramble", path=os.pathsep.join([*os.get_exec_path(), *installed]))
    if program is None:
        raise FileNotFoundError(
            "Cannot start a test server: the program bramble is neither on the PATH nor in node_modules/.bin. "
            "Install it, or name it with the pytest setting bramble_command or the argument command"
        )
    return program


class TestServer:
    """Starts a real server and a gateway on free ports. `url` is the gateway's address, and needs no API token.

    The pytest fixture `bramble_server` gives each test its own. Elsewhere, use it in a `with` block.

    command: the program, with any leading arguments; by default `bramble` on the PATH or in `node_modules/.bin`.
    """

    __test__ = False  # pytest would collect the class because of its name.

    def __init__(self, command: str | os.PathLike[str] | Sequence[str] | None = None) -> None:
        command = command or _find_program()
        words = [os.fspath(command)] if isinstance(command, (str, os.PathLike)) else list(command)
        self._clients: list[Client] = []
        self._mutex = threading.Lock()
        pipe = subprocess.PIPE
        self._process = subprocess.Popen([*words, "test-server", "--gateway"], stdin=pipe, stdout=pipe, stderr=pipe)
        self._requests = cast(IO[bytes], self._process.stdin)
        try:
            self.url: str = self._response(f"Cannot start {shlex.join(words)} test-server")["gateway"]
        except BaseException:
            self.stop()
            raise

    def connect(self, *, timeout: float | None = None, name: str | None = None) -> Client:
        """A Client that is closed with the server. For asyncio, use `AsyncClient(server.url)`."""
        client = Client(self.url, timeout=timeout, name=name)
        self._clients.append(client)
        return client

    def revoke_lock(self, name: str) -> None:
        """Takes a lock from its holders, which notice that with their next renewal or write.

        Raises RuntimeError if nobody holds the lock.
        """
        self._request({"type": "revoke-lock", "lock": text_of(name, "name")})

    def disconnect(self) -> None:
        """Cuts all clients off from the server until `reconnect`. Requests time out, and locks expire."""
        self._request({"type": "disconnect"})

    def reconnect(self) -> None:
        """Ends the outage that `disconnect` began."""
        self._request({"type": "reconnect"})

    def stop(self) -> None:
        """Stops the server and the gateway, and deletes their data."""
        for client in self._clients:
            client.close()
        # A forked child may keep stdin open, so its end alone would not stop the server.
        if os.name == "posix":
            self._process.terminate()
        with self._process, contextlib.suppress(BrokenPipeError):
            self._requests.close()
            try:
                self._process.wait(_STOP_TIMEOUT_S)
            finally:
                self._process.kill()

    def __enter__(self) -> TestServer:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _request(self, request: dict[str, str]) -> None:
        with self._mutex:
            if self._requests.closed:
                raise RuntimeError("The test server is stopped")
            with contextlib.suppress(BrokenPipeError):  # The missing response names the cause.
                self._requests.write(json.dumps(request).encode() + b"\n")
                self._requests.flush()
            response = self._response("The test server has ended")
        if not response["ok"]:
            raise RuntimeError(response["error"])

    def _response(self, failure: str) -> Any:
        if line := cast(IO[bytes], self._process.stdout).readline():
            return json.loads(line)
        cause = cast(IO[bytes], self._process.stderr).read().decode("utf-8", "replace").strip()
        code = self._process.wait()
        raise RuntimeError(f"{failure}: {cause or f'exit code {code}'}")


def pytest_addoption(parser: Any, pluginmanager: Any) -> None:
    """Makes this module a pytest plugin. Only pytest calls it, so the client does not depend on pytest."""
    import pytest

    class Fixtures:
        @pytest.fixture
        def bramble_server(self, pytestconfig: pytest.Config) -> Iterator[TestServer]:
            """A new bramble server and gateway for this test."""
            with TestServer(pytestconfig.getini("bramble_command")) as server:
                yield server

    parser.addini("bramble_command", "the bramble program for the fixture bramble_server", type="args")
    pluginmanager.register(Fixtures())
