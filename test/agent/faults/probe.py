"""Probes links between the network namespaces of a test, and prints what became of each probe.

Reads a JSON list of links. Faults match the servers' ports, which are in use, so the probes go through raw
sockets. These receive a copy of each datagram that has passed the firewall; the servers discard theirs.
"""

import ctypes
import json
import os
import select
import socket
import struct
import sys
import time
from typing import TypedDict

CLONE_NEWNET = 0x40000000
DELAY_SECONDS = float(sys.argv[1]) / 1000


class Link(TypedDict):
    sender: str
    receiver: str
    host: str
    port: int


def raw_socket(namespace: str) -> socket.socket:
    with open(f"/run/netns/{namespace}") as file:
        if ctypes.CDLL(None).setns(file.fileno(), CLONE_NEWNET) != 0:
            raise OSError(f"cannot enter {namespace}")
    return socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_UDP)


def probe(links: list[Link]) -> list[list[str]]:
    names = {name for link in links for name in (link["sender"], link["receiver"])}
    sockets = {name: raw_socket(name) for name in names}
    arrivals: dict[bytes, list[str]] = {os.urandom(8): [] for _ in links}
    start = time.monotonic()
    for mark, link in zip(arrivals, links):
        header = struct.pack("!HHHH", link["port"], link["port"], 16, 0)
        try:
            sockets[link["sender"]].sendto(header + mark, (link["host"], 0))
        except PermissionError:
            pass  # nft has dropped it.
    while ready := select.select(list(sockets.values()), [], [], max(0, start + 2 * DELAY_SECONDS - time.monotonic()))[0]:
        for receiver in ready:
            copies = arrivals.get(receiver.recv(65536)[-8:], [])
            copies.append("prompt" if time.monotonic() - start < DELAY_SECONDS else "late")
    return list(arrivals.values())


print(json.dumps(probe(json.load(sys.stdin))))
