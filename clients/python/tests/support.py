"""What the tests run against: real servers and gateways, a relay that breaks connections, and a scripted gateway."""

from __future__ import annotations

import contextlib
import http.server
import json
import os
import random
import socket
import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

ROOT = Path(__file__).resolve().parents[3]
NODE = os.environ.get("BRAMBLE_TEST_NODE", str(ROOT / "node_modules" / ".bin" / "node"))
# Another release's entry point runs the same tests against that release.
MAIN = os.environ.get("BRAMBLE_TEST_MAIN", str(ROOT / "bin" / "main.js"))
WAIT_TIMEOUT_S = 60
SHORTEST_TTL_S = 1.6


def eventually(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + WAIT_TIMEOUT_S
    while not condition():
        assert time.monotonic() < deadline, "the condition did not become true"
        time.sleep(0.02)


def free_port(kind: socket.SocketKind = socket.SOCK_STREAM) -> int:
    """A port below the ephemeral range, so that no client socket takes it meanwhile."""
    while True:
        port = random.SystemRandom().randrange(20_000, 32_000)
        with socket.socket(type=kind) as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            return port


class Service:
    """A server or gateway. It ends with its stdin, so a killed test run leaves none behind."""

    def __init__(self, *arguments: str) -> None:
        self.process = subprocess.Popen(
            [NODE, MAIN, *arguments, "--insecure"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            env={**os.environ, "BRAMBLE_PARENT_PIPE": "1", "BRAMBLE_NEW_CLUSTER": "1"},
        )
        assert self.process.stdout is not None
        self.address: str = json.loads(self.process.stdout.readline())["address"]

    def __enter__(self) -> Service:
        return self

    def __exit__(self, *_: object) -> None:
        with self.process:
            self.process.kill()


def start_gateway(server: Service, *flags: str) -> Service:
    return Service("gateway", "--servers", server.address, "--listen", "127.0.0.1:0", *flags)


class Relay:
    """Forwards TCP connections to a gateway."""

    def __init__(self, url: str) -> None:
        self._port = int(url.rpartition(":")[2])
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._sockets: list[socket.socket] = []
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        #: Everything that clients sent, and everything that the gateway sent.
        self.requests = b""
        self.responses = b""
        #: While set, the gateway gets no bytes, or the client gets none.
        self.drops_requests = False
        self.drops_responses = False
        threading.Thread(target=self._accept, daemon=True).start()

    def cut(self) -> None:
        """Breaks all connections, as a proxy does when it restarts."""
        for sock in list(self._sockets):
            with contextlib.suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self.cut()
        for sock in [self._listener, *self._sockets]:
            sock.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                near = self._listener.accept()[0]
                far = socket.create_connection(("127.0.0.1", self._port))
                self._sockets += [near, far]
                for arguments in ((near, far, True), (far, near, False)):
                    threading.Thread(target=self._pump, args=arguments, daemon=True).start()

    def _pump(self, source: socket.socket, sink: socket.socket, is_request: bool) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(65_536):
                if not (self.drops_requests if is_request else self.drops_responses):
                    sink.sendall(data)
                if is_request:
                    self.requests += data
                else:
                    self.responses += data
            sink.shutdown(socket.SHUT_RDWR)


class Seen(NamedTuple):
    method: str
    target: str
    headers: dict[str, str]


def response(status: int, body: object = "", **headers: str) -> bytes:
    text = (body if isinstance(body, str) else json.dumps(body)).encode()
    lines = "".join(f"{name.replace('_', '-')}: {value}\r\n" for name, value in headers.items())
    return f"HTTP/1.1 {status} X\r\nContent-Length: {len(text)}\r\n{lines}\r\n".encode() + text


def problem(status: int, reason: str, code: int | None = None, detail: str = "refused") -> bytes:
    return response(status, {"reason": reason, "code": code, "detail": detail, "mayHaveHappened": status == 504})


class FakeGateway(http.server.ThreadingHTTPServer):
    """Sends the bytes of `script`, one item for each request, and repeats the last. It closes after an item that does
    not end in a body of known length; an empty item is a lost response. It issues client ids by itself."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _ScriptedHandler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.script: list[bytes] = []
        self.seen: list[Seen] = []
        self.ids_issued = 0
        self.id_refusal: bytes | None = None
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def respond(self, seen: Seen) -> bytes:
        if seen.target.endswith("/v1/clients"):
            self.ids_issued += 1
            return self.id_refusal or response(201, {"clientId": str(self.ids_issued)})
        self.seen.append(seen)
        return self.script.pop(0) if len(self.script) > 1 else self.script[0]


class _ScriptedHandler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: FakeGateway

    def do_GET(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        data = self.server.respond(Seen(self.command, self.path, dict(self.headers)))
        self.close_connection = not data.startswith(b"HTTP/1.1") or b" X\r\nContent-Length" not in data
        self.wfile.write(data)

    do_PUT = do_POST = do_DELETE = do_GET

    def log_message(self, *_: Any) -> None:
        pass


def in_child(work: Callable[[], object]) -> Callable[[], None]:
    """Runs `work` in a forked child. The returned function waits for it and asserts that it succeeded."""
    pid = os.fork()
    if pid == 0:
        code = 1
        try:
            work()
            code = 0
        finally:
            os._exit(code)

    def join() -> None:
        assert os.waitpid(pid, 0)[1] == 0

    return join
