"""Prints the public names of the Python client as JSON, with their signatures and docstrings."""

from __future__ import annotations

import inspect
import json
import typing
from typing import Any

import bramble

WIDTH = 80


def annotation_text(annotation: Any) -> str:
    return str(getattr(annotation, "__forward_arg__", annotation))


def parameter_text(parameter: inspect.Parameter) -> str:
    text = str(parameter.replace(annotation=parameter.empty, default=parameter.empty))
    if parameter.annotation is not parameter.empty:
        text += f": {annotation_text(parameter.annotation)}"
    return text if parameter.default is parameter.empty else f"{text} = {parameter.default!r}"


def call_text(name: str, function: Any) -> str:
    signature = inspect.signature(function)
    parameters = [parameter for parameter in signature.parameters.values() if parameter.name != "self"]
    parts = [parameter_text(parameter) for parameter in parameters]
    keywords = [index for index, parameter in enumerate(parameters) if parameter.kind is parameter.KEYWORD_ONLY]
    if keywords:
        parts.insert(keywords[0], "*")
    has_result = not inspect.isclass(function) and signature.return_annotation is not signature.empty
    result = f" -> {annotation_text(signature.return_annotation)}" if has_result else ""
    line = f"{name}({', '.join(parts)}){result}"
    return line if len(line) <= WIDTH else f"{name}(\n" + "".join(f"    {part},\n" for part in parts) + f"){result}"


def own_doc(value: Any) -> str:
    return inspect.cleandoc(value.__doc__ or "")


def is_ours(base: type) -> bool:
    return base.__module__.startswith("bramble")


def members_of(owner: type) -> list[dict[str, str]]:
    found = {name: value for base in reversed(owner.__mro__) if is_ours(base) for name, value in vars(base).items()}
    members = []
    for name, value in found.items():
        if name.startswith("_"):
            continue
        if isinstance(value, property) and value.fget is not None:
            signature = f"{name}: {annotation_text(value.fget.__annotations__['return'])}"
        elif inspect.isfunction(value):
            signature = call_text(f"async {name}" if inspect.iscoroutinefunction(value) else name, value)
        else:
            continue
        members.append({"name": name, "signature": signature, "doc": own_doc(value)})
    return members


def describe(name: str) -> dict[str, Any]:
    value = getattr(bramble, name)
    if inspect.isfunction(value):
        return {"name": name, "signature": call_text(name, value), "doc": own_doc(value)}
    if not inspect.isclass(value):
        union = " | ".join(member.__name__ for member in typing.get_args(value))
        return {"name": name, "signature": f"{name} = {union}" if union else "", "doc": ""}
    if issubclass(value, BaseException):
        signature = f"class {name}({', '.join(base.__name__ for base in value.__bases__)})"
    else:
        # Programs construct only clients and tuples. A client returns the other objects.
        signature = call_text(name, value) if issubclass(value, tuple) or name.endswith("Client") else ""
    return {"name": name, "signature": signature, "doc": own_doc(value), "members": members_of(value)}


def rank(name: str) -> tuple[bool, int, str]:
    """Orders the client first, then objects, values, errors and the asyncio forms."""
    value = getattr(bramble, name)
    kind = 2 if not inspect.isclass(value) or issubclass(value, tuple) else 3 if issubclass(value, BaseException) else 1
    return name.startswith("Async"), 0 if name.endswith("Client") else kind, name


print(json.dumps([describe(name) for name in sorted(bramble.__all__, key=rank)]))
