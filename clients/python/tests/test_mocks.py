"""An application's tests replace a semaphore's methods with `unittest.mock`."""

from __future__ import annotations

import asyncio
from typing import Any
from unittest import mock

import pytest

from bramble import AsyncClient, AsyncSemaphore, Client, Semaphore


@pytest.mark.parametrize("options", [{}, {"autospec": True}])
def test_the_context_methods_can_be_patched_and_restored(
    client: Client, url: str, name: str, options: dict[str, Any]
) -> None:
    async def enter() -> list[object]:
        with client.semaphore(name, 2) as first:
            async with AsyncClient(url) as other, other.semaphore(name, 2) as second:
                return [first, second]

    def patch(kind: type, method: str, result: object = None) -> Any:
        return mock.patch.object(kind, method, return_value=result, **options)

    with (
        patch(Semaphore, "__enter__", 1),
        patch(Semaphore, "__exit__"),
        patch(AsyncSemaphore, "__aenter__", 2) as entered,
        patch(AsyncSemaphore, "__aexit__"),
    ):
        assert asyncio.run(enter()) == [1, 2]
    entered.assert_awaited_once()
    assert [type(slot).__name__ for slot in asyncio.run(enter())] == ["Lock", "AsyncLock"]
