"""Makes writes safe to retry: the cluster executes each at most once.

A write carries a client id that the cluster issued, and the id's next sequence number. An id serves one write at a
time, so the cluster's window of recent numbers always covers the write in flight. While the cluster refuses to issue
an id, a write carries a random idempotency key.

Invariant: a write that is in doubt never changes its id, number or key.
"""

from __future__ import annotations

import math
import os
from collections.abc import Callable, Mapping
from typing import Any

from .._base._arguments import with_query
from .._base._errors import Error, Unavailable
from .._base._runtime import PerProcess, T, now
from .._http._gateways import Gateways, Request, Response, is_transient

# The cluster keeps an unused id, and the response to an idempotency key, for ten minutes.
ID_IDLE_MAX_S = 240.0
_RETRY_MAX_S = 540.0
# After the cluster refuses to issue an id, writes use idempotency keys for this long.
_WITHOUT_IDS_S = 10.0
ID_ENDED = ("client-id-unknown", "sequence-too-old")


def numbered(request: Request, client_id: str, sequence: int) -> Request:
    return request._replace(target=with_query(request.target, {"client-id": client_id, "sequence": sequence}))


class _ClientId:
    def __init__(self, response: Response) -> None:
        self.name = str(response.json()["clientId"])
        self.sequence = 0
        self.used_at = response.sent_at


class Writer:
    def __init__(self, gateways: Gateways) -> None:
        self._gateways = gateways
        self._idle: PerProcess[list[_ClientId]] = PerProcess(list)
        self._without_ids_until = -math.inf

    async def send(self, request: Request, parse: Callable[[Response], T], idempotency_key: str | None) -> T:
        deadline = now() + min(self._gateways.settings.timeout, _RETRY_MAX_S)
        while idempotency_key is None and (client_id := await self._take_id(deadline)) is not None:
            is_new = client_id.sequence == 0
            is_valid = True
            client_id.sequence += 1
            began = now()
            try:
                result = await self._gateways.send(
                    numbered(request, client_id.name, client_id.sequence), parse, deadline
                )
                client_id.used_at = began
                return result
            except Error as error:
                is_valid = error.reason not in ID_ENDED
                if error.may_have_happened or is_valid:
                    raise
                if is_new:
                    self._without_ids_until = now() + _WITHOUT_IDS_S
            finally:
                if is_valid:
                    self._idle.get().append(client_id)
        key = os.urandom(16).hex() if idempotency_key is None else idempotency_key
        keyed = request._replace(headers={**request.headers, "Idempotency-Key": key})
        return await self._gateways.send(keyed, parse, deadline)

    async def _take_id(self, deadline: float) -> _ClientId | None:
        if now() < self._without_ids_until:
            return None
        idle = self._idle.get()
        while True:
            try:
                client_id = idle.pop()
            except IndexError:
                break
            if now() - client_id.used_at < ID_IDLE_MAX_S:
                return client_id
        try:
            request = Request("POST", "/v1/clients", is_transient=_is_outage)
            return await self._gateways.send(request, _ClientId, deadline)
        except Unavailable:
            raise
        except Error:
            self._without_ids_until = now() + _WITHOUT_IDS_S
            return None


def _is_outage(problem: Mapping[str, Any]) -> bool:
    """A server's refusal, such as a full table or disk, is no outage: the write itself may still be accepted."""
    return is_transient(problem) and problem.get("code") is None
