"""Fixtures. All tests share one server and one gateway, so each uses its own names."""

from __future__ import annotations

import contextlib
import os
import socket
import time
from collections.abc import Iterator

import pytest
from support import FakeGateway, Relay, Service, free_port, start_gateway

import bramble

# Periodic jobs use the machine's time zone.
os.environ["TZ"] = "UTC"
if hasattr(time, "tzset"):
    time.tzset()


@pytest.fixture(scope="session")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Service]:
    listen = f"127.0.0.1:{free_port(socket.SOCK_DGRAM)}"
    data = tmp_path_factory.mktemp("server") / "data"
    with Service("server", "--listen", listen, "--data", str(data)) as service:
        yield service


@pytest.fixture(scope="session")
def url(server: Service) -> Iterator[str]:
    with start_gateway(server) as gateway:
        yield gateway.address


@pytest.fixture
def client(url: str) -> Iterator[bramble.Client]:
    with bramble.Client(url, name="tester") as client:
        yield client


@pytest.fixture
def name() -> str:
    return f"t{os.urandom(6).hex()}"


@pytest.fixture
def relay(url: str) -> Iterator[Relay]:
    with contextlib.closing(Relay(url)) as relay:
        yield relay


@pytest.fixture
def fake() -> Iterator[FakeGateway]:
    with FakeGateway() as gateway:
        yield gateway
        gateway.shutdown()
