"""The end of a connection that nothing refers to any more."""

from __future__ import annotations

import gc
import socket
import warnings
from typing import Any

import pytest

from bramble import Client


def test_a_connection_in_a_reference_cycle_closes_without_a_warning(url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    create_socket = socket.socket

    def create_younger_socket(*args: Any) -> socket.socket:
        gc.collect(0)  # The collector then finalizes the socket before its connection.
        return create_socket(*args)

    monkeypatch.setattr(socket, "socket", create_younger_socket)
    gc.collect()
    cycle: list[Any] = [Client(url)]
    cycle.append(cycle)
    cycle[0].get("absent")
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        del cycle
        gc.collect()
    assert caught == []
