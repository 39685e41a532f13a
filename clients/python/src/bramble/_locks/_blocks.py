"""Identifies a `with` block, so that a shared semaphore releases the slot that this block has acquired.

`__exit__` does not receive what `__enter__` returned, and the thread or task proves nothing: FastAPI runs the two
halves of a dependency on whichever threads are free. But one frame looks up both methods. That holds for the `with`
statement, for contextlib's exit stacks, and for helpers that pass the methods to a thread pool.
"""

from __future__ import annotations

import functools
import inspect
import sys
import types
from collections.abc import Callable
from typing import Any, NamedTuple, TypeVar, cast

F = TypeVar("F", bound="Callable[..., Any]")

_CONTEXT_METHODS = ("__enter__", "__exit__", "__aenter__", "__aexit__")
# From Python 3.15, an exit stack looks up each method through these functions, whose frames last for one lookup.
_LOOKUP_HELPERS = (("inspect", "_descriptor_get"), ("contextlib", "_lookup_special"))


class Block(NamedTuple):
    """It has only an address, because a reference would keep an abandoned generator from ending its block."""

    address: int
    #: The code of the frame at that address, or None for a context manager that wraps the semaphore.
    code: types.CodeType | None


def _block_of(frame: types.FrameType) -> Block:
    code = frame.f_code
    if code.co_name in _CONTEXT_METHODS and code.co_argcount:
        return Block(id(frame.f_locals.get(code.co_varnames[0])), None)
    return Block(id(frame), code)


def calling_generator() -> Block | None:
    """The generator that has called the caller of this function. Only a generator can change its thread or task."""
    frame = sys._getframe(1).f_back
    is_generator = frame is not None and frame.f_code.co_flags & (inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR)
    return _block_of(frame) if frame is not None and is_generator else None


class _BlockMethod:
    """Passes for the function that it wraps, because `unittest.mock` chooses the kind of its replacement by that."""

    def __init__(self, method: Callable[..., object]) -> None:
        self._method = method

    def __getattribute__(self, name: str) -> Any:
        return super().__getattribute__(name) if name in ("_method", "__get__") else getattr(self._method, name)

    def __call__(self, *arguments: object) -> object:
        return self._method(*arguments)

    def __get__(self, instance: object, _owner: type | None = None) -> Callable[..., object]:
        frame = sys._getframe(1)
        while (frame.f_globals.get("__name__"), frame.f_code.co_name) in _LOOKUP_HELPERS and frame.f_back is not None:
            frame = frame.f_back
        method = functools.partial(self._method, _block=_block_of(frame))
        # While an exit stack holds this method, no other frame can get the same address.
        vars(method)["frame"] = frame
        return method if instance is None else types.MethodType(method, instance)


def with_block(method: F) -> F:
    """Passes the block that looked up the method as its argument `_block`."""
    return cast(F, _BlockMethod(method))
