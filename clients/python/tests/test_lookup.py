"""A gateway whose host name gets no response from the resolver."""

from __future__ import annotations

import asyncio
import socket
import threading
from typing import Any

import pytest

import bramble


def test_a_name_that_hangs_is_skipped_and_used_once_it_resolves(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    real, responds = socket.getaddrinfo, threading.Event()
    lookups: list[str] = []

    def getaddrinfo(host: str, port: int, **options: Any) -> Any:
        if host != "off.test" or options.get("flags"):
            return real(host, port, **options)
        lookups.append(host)
        assert responds.wait(120), "the client waited for the name"
        return real("127.0.0.1", port, **options)

    monkeypatch.setattr(socket, "getaddrinfo", getaddrinfo)
    hanging = url.replace("127.0.0.1", "off.test")
    assert bramble.Client([hanging, url]).get("absent") is None
    assert asyncio.run(bramble.AsyncClient([hanging, url]).get("absent")) is None
    with pytest.raises(bramble.Unavailable, match="did not resolve"):
        bramble.Client(hanging, timeout=0.2).put("k", "v")
    responds.set()
    # The gateway refuses this host name, which shows that the request has arrived.
    with pytest.raises(bramble.Error, match=r"off\.test") as caught:
        bramble.Client(hanging).get("absent")
    assert caught.value.reason != "unreachable"
    assert lookups == ["off.test"]
