"""Creates and rotates a cluster's secrets on the controller, which may have neither Node nor a bramble binary.

    keys.py create FOLDER   creates the missing files and prints their names
    keys.py rotate FOLDER   takes the next of the three steps of a key rotation
    keys.py convert FOLDER [CERTIFICATE...]   converts the stored files to UTF-8, and prints a line for each

core/wire/keys.ts defines the key derivation and the file format. A test compares this script with it.
"""

from __future__ import annotations

import contextlib
import hmac
import json
import os
import re
import secrets
import sys
from pathlib import Path

DERIVED_ROLES = ("client", "observer", "gateway")


def sync(folder: Path) -> None:
    """Makes renames and deletions durable, so that no node gets a key that the controller can still lose."""
    descriptor = os.open(folder, os.O_RDONLY)
    # Some shared folders cannot sync a directory.
    with contextlib.suppress(OSError):
        os.fsync(descriptor)
    os.close(descriptor)


def write(path: Path, content: str | bytes) -> None:
    """Writes a file with mode 0600, atomically."""
    draft = path.with_name(f"{path.name}.new")
    draft.unlink(missing_ok=True)
    with open(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
        file.write(content.encode() if isinstance(content, str) else content)
        file.flush()
        os.fsync(file.fileno())
    draft.replace(path)
    sync(path.parent)


def key_file(role: str, key: bytes) -> str:
    return f"# bramble {role} key. Keep it secret.\nbramble-key 1 {role} {key.hex()}\n"


def read_cluster_key(path: Path) -> bytes:
    try:
        text = path.read_text("utf-8-sig")
    except UnicodeDecodeError:
        sys.exit(f"Cannot read {path}: not valid UTF-8; save it as UTF-8")
    match = re.search(r"^\s*bramble-key\s+1\s+cluster\s+([0-9a-fA-F]{64})\s*$", text, re.MULTILINE)
    if match is None:
        sys.exit(f"{path} is not a cluster key. Restore it from your backup of that folder, or from /etc/bramble on a node.")
    return bytes.fromhex(match[1])


def derive(cluster_key: bytes, role: str) -> bytes:
    """HKDF-SHA256 (RFC 5869) with an empty salt and one block of output."""
    extracted = hmac.digest(bytes(32), cluster_key, "sha256")
    return hmac.digest(extracted, f"bramble class {role}".encode() + b"\x01", "sha256")


def create(folder: Path) -> None:
    def ensure(name: str, text: str) -> None:
        if not (folder / name).exists():
            write(folder / name, text)
            print(name)

    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    with contextlib.suppress(PermissionError):
        sync(folder.parent)
    ensure("cluster.key", key_file("cluster", secrets.token_bytes(32)))
    cluster_key = read_cluster_key(folder / "cluster.key")
    for role in DERIVED_ROLES:
        ensure(f"{role}.key", key_file(role, derive(cluster_key, role)))
    first = {"token": secrets.token_hex(24), "may": ["read", "write", "administer"]}
    ensure("tokens.json", json.dumps({"first": first}, indent=2) + "\n")
    ensure("agent.token", secrets.token_hex(20) + "\n")


def rotate(folder: Path) -> None:
    """After an interruption, the next run repeats the same step."""
    current, following, previous = (folder / f"{name}.key" for name in ("cluster", "next", "previous"))
    if following.exists():
        write(previous, current.read_bytes())
        for role in DERIVED_ROLES:
            (folder / f"{role}.key").unlink(missing_ok=True)
        following.replace(current)
        print(f"All servers use the new key. Give {folder}/client.key to your programs, then run this again to revoke the old key.")
    elif previous.exists():
        previous.unlink()
        print("The old key is revoked.")
    else:
        write(following, key_file("cluster", secrets.token_bytes(32)))
        print("All servers accept the new key in addition to the old one. Run this again to switch to it.")


def convert(folder: Path, *certificates: Path) -> None:
    """The migration of node-manager/upgrade/convert-files.ts. Without it, the playbooks would copy the originals to the nodes again."""
    tolerant = [*sorted(folder.glob("*.key")), folder / "tokens.json", *certificates]
    for link in [*tolerant, folder / "tokens.limits.json", folder / "agent.token"]:
        path = link.resolve()
        if not os.path.isfile(path) or not os.access(path, os.R_OK):
            continue
        original = path.read_bytes()
        with contextlib.suppress(UnicodeDecodeError):
            original.decode()
            continue
        encoding = "utf-16" if original[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig"
        try:
            text = original.decode(encoding, "replace" if link in tolerant else "strict")
        except UnicodeDecodeError:
            sys.exit(f"Cannot read {path}: not valid UTF-8; save it as UTF-8")
        if link in certificates and "-----BEGIN " not in text:
            sys.exit(f"Cannot read {path}: it is not in PEM format")
        copy, number = path.parent / "bramble-originals" / path.name, 2
        while copy.exists():
            copy, number = path.parent / f"bramble-originals-{number}" / path.name, number + 1
        copy.parent.mkdir(exist_ok=True)
        sync(path.parent)
        write(copy.with_name(".gitignore"), "*\n")
        write(copy, original)
        write(path, text)
        print(f"Converted {path} to UTF-8, and kept the original as {copy}.")


if __name__ == "__main__":
    if sys.argv[1] == "convert":
        convert(*map(Path, sys.argv[2:]))
    else:
        {"create": create, "rotate": rotate}[sys.argv[1]](Path(sys.argv[2]))
        sync(Path(sys.argv[2]))
