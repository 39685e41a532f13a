"""Checks the user's functions, so that one whose body never ran does not count as done."""

from __future__ import annotations

import inspect
import os
import types


def is_generator_function(function: object) -> bool:
    return inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function)


def _is_in_standard_library(frame: types.FrameType | None) -> bool:
    """The name alone could be that of a user's module, and the library's folder may also contain site-packages."""
    module = {} if frame is None else frame.f_globals
    package = os.path.join(os.path.dirname(inspect.__file__), str(module.get("__name__")).partition(".")[0])
    return str(module.get("__file__")).startswith((package + ".", package + os.sep))


def _is_unstarted_generator(result: object) -> bool:
    """A generator expression or the result of `Path.glob` is not the job's body, but a value that it may return."""
    if inspect.isgenerator(result):
        is_value = result.gi_code.co_name == "<genexpr>" or _is_in_standard_library(result.gi_frame)
        return inspect.getgeneratorstate(result) == inspect.GEN_CREATED and not is_value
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
