"""The test server and its pytest fixture, as an application's tests use them."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator

import pytest
from support import MAIN, NODE, SHORTEST_TTL_S, WAIT_TIMEOUT_S

import bramble


@pytest.fixture(scope="module")
def own_server() -> Iterator[bramble.TestServer]:
    with bramble.TestServer([NODE, MAIN]) as server:
        yield server


def test_a_revoked_lock_is_lost(own_server: bramble.TestServer) -> None:
    client = own_server.connect()
    with pytest.raises(RuntimeError, match="revoked"):
        own_server.revoke_lock("revoked")
    lock = client.lock("revoked").__enter__()
    own_server.revoke_lock("revoked")
    with pytest.raises(bramble.LockLost):
        client.put("key", "late", lock=lock)
    assert client.get("key") is None


def test_an_outage_costs_the_lock_and_keeps_the_data(own_server: bramble.TestServer) -> None:
    client = own_server.connect()
    client.put("kept", "value")
    lock = client.lock("outage", ttl=SHORTEST_TTL_S).__enter__()
    own_server.disconnect()
    with pytest.raises(bramble.Unavailable):
        own_server.connect(timeout=0.3).get("kept")
    assert lock.wait_lost(WAIT_TIMEOUT_S)
    own_server.reconnect()
    with client.lock("outage", wait=WAIT_TIMEOUT_S):
        assert client.get("kept") == "value"


def test_a_server_stops_during_an_outage_and_beside_a_forked_child() -> None:
    server = bramble.TestServer([NODE, MAIN])
    reader, writer = os.pipe()
    if (pid := os.fork()) == 0:
        os.close(writer)
        os.read(reader, 1)
        os._exit(0)
    try:
        server.disconnect()
        server.stop()
        server.stop()
    finally:
        os.close(reader)
        os.close(writer)
        os.waitpid(pid, 0)
    with pytest.raises(bramble.Unavailable):
        server.connect(timeout=0.1).status()
    with pytest.raises(RuntimeError, match="is stopped"):
        server.reconnect()


def test_a_missing_or_failing_program_is_explained(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(RuntimeError, match=r"Cannot start .* test-server: no disk"):
        bramble.TestServer([sys.executable, "-c", "import sys; sys.exit('no disk')"])
    monkeypatch.setenv("PATH", "/nonexistent")
    monkeypatch.chdir("/")
    with pytest.raises(FileNotFoundError, match="bramble_command"):
        bramble.TestServer()
