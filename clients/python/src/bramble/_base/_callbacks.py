"""Checks the user's functions, so that one whose body never ran does not count as done."""

from __future__ import annotations

import inspect


def is_generator_function(function: object) -> bool:
    return inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function)


def _is_unstarted_generator(result: object) -> bool:
    """A generator expression is no function's body, but a value that a job may return."""
    if inspect.isgenerator(result):
        return inspect.getgeneratorstate(result) == inspect.GEN_CREATED and result.gi_code.co_name != "<genexpr>"
    return inspect.isasyncgen(result) and result.ag_code.co_name != "<genexpr>"


async def complete_call(can_await: bool, function: object, result: object) -> object:
    """Awaits and checks what `function` returned. A lambda or a decorator hides what kind of function it wraps."""
    if inspect.isawaitable(result):
        if not can_await:
            if inspect.iscoroutine(result):
                result.close()
            raise TypeError(f"{function!r} returned an awaitable, which needs an AsyncClient")
        result = await result
        while inspect.iscoroutine(result):
            result = await result
    if _is_unstarted_generator(result):
        raise TypeError(f"{function!r} returned a generator, whose body has not run: use a function without yield")
    return result
