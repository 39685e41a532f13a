"""The lock that a bulk append acquires itself: for its whole input, or for each batch."""

from __future__ import annotations

from .._base._errors import LockLost, own_problem
from .._base._results import Fence
from ._bulk_requests import BulkRequests
from ._recipe_steps import release_quietly


class BulkLock:
    def __init__(self, requests: BulkRequests, name: str, is_per_batch: bool) -> None:
        self._requests = requests
        self._lock = requests.steps._lock_class(requests.steps, name)
        self._is_per_batch = is_per_batch
        #: A token and not the lock, because only the servers' refusal shows that a batch was not appended under it.
        self.fence: Fence | None = None
        #: Where the log ends unless another client has appended.
        self._identity, self._end = "", 0
        self._has_appended = False

    async def acquire(self, may_have_appended: bool) -> bool:
        """Acquires the lock if necessary. Returns True if it has found the log unchanged since the last batch."""
        if self.fence is not None:
            return False
        requests, lock = self._requests, self._lock
        await requests.outlast(lambda: lock._acquire(True, None, requests))
        self.fence = Fence(lock.name, lock.token or 0)
        if self._is_per_batch:
            return False
        end = await requests.log_end()
        is_unchanged = (end.identity, end.offset) == (self._identity, self._end)
        if not is_unchanged and (self._has_appended or may_have_appended):
            detail = f'{requests.action}: lock "{lock.name}" was lost, and the log has changed since'
            raise LockLost(own_problem("lease-ended", detail, 409))
        self._identity, self._end = end.identity, end.offset
        return is_unchanged

    async def appended(self, end: int) -> None:
        self._has_appended, self._end = True, end
        if self._is_per_batch:
            await self.release()

    async def release(self) -> None:
        self.fence = None
        await release_quietly(self._lock)
