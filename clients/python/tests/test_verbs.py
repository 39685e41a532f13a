"""The client has every verb and option that the gateway describes, and each has its effect."""

from __future__ import annotations

import inspect
import json
import typing
import urllib.request
from datetime import datetime
from typing import Any

import pytest

import bramble
from bramble._data._transaction import transaction_body

WRAPPERS = (bramble.WithOptions, bramble.KeepLifetime, bramble.WithTime)
KINDS = [kind for kind in typing.get_args(bramble.Write) if kind not in WRAPPERS]
WRAPPED = (bramble.CompareAndSwap, bramble.Add)
REPLACING = (bramble.Put, bramble.CompareAndSwap)


def fields_sent(kind: Any) -> list[str]:
    """The JSON fields of a write that has all its options. The first is its verb."""
    samples = {"number": 2, "revision": 1, "bound": True, "ttl": 1}
    write = kind(*(samples.get(field, "text") for field in kind._fields))
    if kind in WRAPPED:
        write = bramble.WithOptions(write, revision=1, bound=True, ttl=1)
    if kind in REPLACING:
        write = bramble.KeepLifetime(write)
    if kind is bramble.Append:
        write = bramble.WithTime(write, datetime.now())
    return list(json.loads(transaction_body([write]))[0])


def test_the_writes_are_those_of_the_openapi_description(url: str) -> None:
    with urllib.request.urlopen(f"{url}/v1/openapi.json") as response:
        schemas = json.load(response)["components"]["schemas"]
    [alternatives] = (schemas["Write"][name] for name in ("anyOf", "oneOf") if name in schemas["Write"])
    described = [list(schemas[one["$ref"].rpartition("/")[2]]["properties"]) for one in alternatives]
    sent = [fields_sent(kind) for kind in KINDS]
    assert {fields[0]: set(fields) for fields in sent} == {fields[0]: set(fields) for fields in described}


@pytest.mark.parametrize("kind", KINDS)
def test_each_write_is_exported_and_has_a_method_with_its_fields(kind: Any) -> None:
    assert kind.__name__ in bramble.__all__
    name = "".join(f"_{letter.lower()}" if letter.isupper() else letter for letter in kind.__name__)[1:]
    parameters = set(inspect.signature(getattr(bramble.Client, name)).parameters)
    options = bramble.WithOptions._fields[1:] if kind in WRAPPED else ()
    keeping = ["keep_lifetime"] if kind in REPLACING else []
    timing = ["time"] if kind is bramble.Append else []
    assert parameters == {"self", *kind._fields, *options, *keeping, *timing, "lock", "idempotency_key"}


def test_released_writes_keep_their_fields() -> None:
    assert bramble.Add("k") == ("k", 1)
    assert bramble.CompareAndSwap("k", None, "v") == ("k", None, "v")
    assert bramble.Put("k", "v") == ("k", "v", None, False, None)
    assert bramble.Delete("k") == ("k", None)
    assert bramble.Append("log", "data") == ("log", "data")


@pytest.mark.parametrize("suffix", ["plain", "a/../b"])
def test_the_remaining_ttl_is_read(client: bramble.Client, name: str, suffix: str) -> None:
    key = f"{name}/{suffix}"
    client.put(f"{key}-longer", "v", ttl=60)
    with pytest.raises(bramble.NotFound):
        client.ttl(key)
    client.put(key, "v")
    assert client.ttl(key) is None
    client.put(key, "v", ttl=3600)
    assert 1800 < (client.ttl(key) or 0) <= 3600


def test_add_and_compare_and_swap_take_the_options_of_put(client: bramble.Client, name: str) -> None:
    assert client.add(name, 5, revision=0, ttl=3600) == 5
    assert client.ttl(name) is not None
    with pytest.raises(bramble.ComparisonFailed):
        client.add(name, revision=0)
    with pytest.raises(bramble.ComparisonFailed):
        client.compare_and_swap(name, "5", "6", revision=client.entry(name).revision + 1)
    client.compare_and_swap(name, "5", "6", revision=client.entry(name).revision, ttl=60)
    assert 0 < (client.ttl(name) or 0) <= 60
    with client.lock(name) as lock:
        client.add(f"{name}/a", lock=lock, bound=True)
        client.compare_and_swap(f"{name}/b", None, "v", lock, bound=True)
        assert len(client.keys(f"{name}/")) == 2
    assert client.keys(f"{name}/") == {}


def test_touch_resets_the_ttl_and_keeps_the_entry(client: bramble.Client, name: str) -> None:
    with pytest.raises(bramble.NotFound):
        client.touch(name, 60)
    revision = client.put(name, "v", ttl=60)
    with pytest.raises(bramble.ComparisonFailed):
        client.touch(name, 3600, revision=revision + 1)
    assert client.touch(name, 3600, revision=revision) == revision
    assert (client.ttl(name) or 0) > 60
    assert client.entry(name) == ("v", revision)


@pytest.mark.parametrize("suffix", ["plain", "a/../b"])
def test_add_keeps_the_lifetime_and_the_others_do_on_request(client: bramble.Client, name: str, suffix: str) -> None:
    key = f"{name}/{suffix}"
    with client.lock(name) as lock:
        client.put(key, "1", lock, bound=True, ttl=3600)
        assert client.add(key) == 2
        client.put(key, "3", keep_lifetime=True)
        client.compare_and_swap(key, "3", "4", keep_lifetime=True)
        assert client.ttl(key) is not None
    assert client.get(key) is None
    client.put(key, "1", ttl=3600)
    client.compare_and_swap(key, "1", "2")
    assert client.ttl(key) is None
    with pytest.raises(TypeError, match="an Add always keeps"):
        client.transaction([bramble.KeepLifetime(bramble.WithOptions(bramble.Add(key)))])


def test_a_former_holder_cannot_trim_delete_or_limit_a_log(client: bramble.Client, name: str) -> None:
    client.create_log(name, guard=name)
    with client.lock(name) as former:
        stale = former.fence
    with client.lock(name) as lock:
        client.append(name, "one", lock)
        client.append(name, "two", lock)
        with pytest.raises(bramble.LockLost):
            client.trim_log(name, 1, stale)
        with pytest.raises(bramble.LockLost):
            client.delete_log(name, stale)
        with pytest.raises(bramble.LockLost):
            client.set_retention(name, keep_bytes=1, lock=stale)
        assert len(client.read(name)) == 2
        client.set_retention(name, keep_bytes=1000, lock=lock)
        client.trim_log(name, 1, lock)
        assert len(client.read(name)) == 1
        client.delete_log(name, lock)
