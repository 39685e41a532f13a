"""Publishes a sensor's readings from MicroPython, with failover and without duplicates. It needs only sockets.

Connect the board to the network first, then:

    from micropython_sensor import Bramble, publish
    bramble = Bramble([("192.168.1.11", 7780), ("192.168.1.12", 7780)], "YOUR_API_TOKEN")
    publish(bramble, 21.5)
"""

import binascii
import json
import os
import socket
import time

ATTEMPTS = 6
TIMEOUT_S = 5


class Bramble:
    def __init__(self, gateways: list, token: str) -> None:
        self.gateways = list(gateways)
        self.token = token

    def write(self, method: str, path: str, text: str = "") -> dict:
        """Returns the JSON response. Every attempt has the same idempotency key, so the write happens once."""
        key = binascii.hexlify(os.urandom(16)).decode()
        for _ in range(ATTEMPTS):
            try:
                status, body = self._send(method, path, text.encode(), key)
                if status < 300:
                    return json.loads(body)
            except (OSError, ValueError, IndexError):
                status = 503  # No response, or only a part of one.
            if status < 500:
                raise RuntimeError(body.decode())
            self.gateways.append(self.gateways.pop(0))
            time.sleep(0.5)
        raise OSError("no gateway responded; the write may or may not have happened")

    def _send(self, method: str, path: str, body: bytes, key: str) -> tuple:
        host, port = self.gateways[0]
        # HTTP/1.0: the response has no chunks and ends with the connection.
        head = f"{method} /v1{path} HTTP/1.0\r\nHost: {host}:{port}\r\nAuthorization: Bearer {self.token}\r\n"
        head += f"Idempotency-Key: {key}\r\nContent-Length: {len(body)}\r\n\r\n"
        connection = socket.socket()
        try:
            connection.settimeout(TIMEOUT_S)
            connection.connect(socket.getaddrinfo(host, port)[0][-1])
            rest = head.encode() + body
            while rest:
                rest = rest[connection.send(rest) :]
            response = b""
            while piece := connection.recv(512):
                response += piece
        finally:
            connection.close()
        return int(response.split(b" ", 2)[1]), response.split(b"\r\n\r\n", 1)[1]


def publish(bramble: Bramble, celsius: float) -> None:
    """Sets a key that expires if the board stops reporting, and appends the reading to an existing log."""
    bramble.write("PUT", "/kv/home/kitchen/temperature?ttl=5m", str(celsius))
    bramble.write("POST", "/logs/home-events", json.dumps({"kitchen": celsius}))
