"""A client's configuration, checked once. No message here quotes a URL or the API token: either may hold a secret."""

from __future__ import annotations

import math
import os
import re
import ssl
import sys
from collections.abc import Iterable
from typing import NamedTuple
from urllib.parse import quote, urlsplit

DEFAULT_URL = "http://127.0.0.1:7780"
_DEFAULT_TIMEOUT_S = 30.0


class Address(NamedTuple):
    host: str
    port: int
    is_tls: bool
    #: The value of the Host header.
    authority: str
    #: The path below which a proxy serves the gateway, without a final slash.
    prefix: str

    def __str__(self) -> str:
        return f"{'https' if self.is_tls else 'http'}://{self.authority}{self.prefix}"


class Settings:
    def __init__(
        self,
        gateways: str | Iterable[str],
        token: str | None,
        timeout: float | None,
        cafile: str | os.PathLike[str] | None,
        name: str | None,
    ) -> None:
        urls = [gateways] if isinstance(gateways, str) else list(gateways)
        if not urls:
            raise ValueError("gateways must contain at least one URL")
        if timeout is not None and not 0 < timeout <= math.inf:
            raise ValueError(f"timeout must be a positive number of seconds, not {timeout}")
        self.addresses = [_address(url, f"gateway URL {at + 1}") for at, url in enumerate(urls)]
        self.timeout = _DEFAULT_TIMEOUT_S if timeout is None else timeout
        self.has_explicit_timeout = timeout is not None
        self.cafile = None if cafile is None else os.path.abspath(cafile)
        self._tls: ssl.SSLContext | None = None
        self.tls()  # Report an unusable cafile now.
        self._token = None if token is None else _api_token(token)
        self.headers = {"Bramble-Client": _holder_name(name)}
        if self._token:
            self.headers["Authorization"] = f"Bearer {self._token}"

    def __getstate__(self) -> dict[str, object]:
        return {**self.__dict__, "_tls": None}

    def tls(self) -> ssl.SSLContext | None:
        """gevent replaces the classes of `ssl`, and a context from before that no longer works."""
        if not isinstance(self._tls, ssl.SSLContext) and any(address.is_tls for address in self.addresses):
            self._tls = ssl.create_default_context(cafile=self.cafile)
        return self._tls

    def redact(self, text: str) -> str:
        """Removes the API token and lease secrets from text that a peer may have echoed."""
        text = re.sub(r"(?<=/leases/)[0-9a-f]{32}", "[hidden]", text)
        return text.replace(self._token, "[hidden]") if self._token else text


def _address(url: str, label: str) -> Address:
    if not isinstance(url, str):
        raise TypeError(f"{label} must be str, not {type(url).__name__}")
    if "@" in url:
        raise ValueError(f"{label} contains a user or password: pass the API token as token=")
    try:
        parts = urlsplit(url.strip())
        host, port, authority = parts.hostname, parts.port, parts.netloc.encode("idna").decode("ascii")
    except ValueError:
        host = None
    if not host or parts.scheme not in ("http", "https") or re.search(r"[\s,]", authority):
        raise ValueError(f"{label} must have the form http://HOST:PORT or https://HOST:PORT; pass several as a list")
    if parts.query or parts.fragment:
        raise ValueError(f"{label} must not have a query or a fragment")
    is_tls = parts.scheme == "https"
    prefix = quote(parts.path.rstrip("/"), safe="/%")
    # Programs pass the API's base URL, too. Every request adds its own /v1.
    prefix = re.sub(r"/v1$", "", prefix)
    return Address(host, port or (443 if is_tls else 80), is_tls, authority, prefix)


def _api_token(token: str) -> str:
    if not isinstance(token, str):
        raise TypeError(f"token must be str, not {type(token).__name__}")
    token = token.strip()  # A token that was read from a file may have a line end.
    if not re.fullmatch(r"[!-~]*", token):
        raise ValueError("token contains a space, a control character or a character outside ASCII")
    return token


def _holder_name(name: str | None) -> str:
    if name is None:
        name = os.path.basename(sys.argv[0]) if getattr(sys, "argv", None) else ""
    printable = "".join(character if character.isprintable() else " " for character in name)
    return " ".join(printable.split()) or "python"
