"""Creates and rotates a cluster's secrets on the controller, which may have neither Node nor a bramble binary.

    keys.py create FOLDER   creates the missing files and prints their names
    keys.py rotate FOLDER   takes the next of the three steps of a key rotation
    keys.py rotate-lost-card FOLDER   the same, but a first step also replaces the tokens and makes a new SSH key
    keys.py describe-ssh-key FOLDER   prints what the backups' destination needs for that SSH key
    keys.py adopt-ssh-key FOLDER      replaces the old SSH key with it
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
import subprocess
import sys
from pathlib import Path

DERIVED_ROLES = ("client", "observer", "gateway")
# During a rotation for a lost card, NAME.retiring has the former content of each, which agents and gateways still accept.
TOKEN_FILES = ("agent.token", "tokens.json")
OWNERS_SECRETS = """Only you can replace these secrets, which the card may also have had:
  - the Wi-Fi password, and the password of the node's user, whose hash is on the card;
  - on a monitoring host, the topics, URLs, tokens and passwords of monitoring_alerts, and Grafana's admin password;
  - the private key of bramble_gateway_certificate;
  - an SSH key that the node has made for its backups without Ansible;
  - passwords in the entries of your services and workers, in the files of bramble_tasks, and in anything else that you put there;
  - passwords in the cluster's keys, logs and saved folders, because neither the data nor the backups are encrypted."""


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


def is_for_lost_card(folder: Path) -> bool:
    return any((folder / f"{name}.retiring").exists() for name in TOKEN_FILES)


def replace_tokens(folder: Path) -> None:
    """Each API token keeps its name and its rights. A repetition keeps the retiring tokens, which programs still use."""
    path = folder / "tokens.json"
    try:
        entries = {name: {**entry, "token": secrets.token_hex(24)} for name, entry in json.loads(path.read_bytes()).items()}
    except (OSError, AttributeError, TypeError, ValueError) as error:
        sys.exit(f"Cannot read the tokens in {path}: {error}")
    for name in TOKEN_FILES:
        if not (folder / f"{name}.retiring").exists():
            write(folder / f"{name}.retiring", (folder / name).read_bytes())
    write(path, json.dumps(entries, indent=2, ensure_ascii=False) + "\n")
    write(folder / "agent.token", secrets.token_hex(20) + "\n")


def create_ssh_key(folder: Path) -> None:
    key = folder / "backup-ssh.next.key"
    for path in key, key.with_suffix(".key.pub"):
        path.unlink(missing_ok=True)
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "bramble-backup", "-f", key], check=True)
    # ssh-keygen does not sync its files.
    for path in key, key.with_suffix(".key.pub"):
        write(path, path.read_bytes())


def public_key(path: Path) -> str:
    """It comes from the private key, because a wrong line would make the owner delete the key that works."""
    return subprocess.run(["ssh-keygen", "-y", "-f", path], check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def describe_ssh_key(folder: Path) -> None:
    print("The lost card's SSH key can still read and delete the copies of the backups, and the new one has not copied a backup yet.")
    print("Add this line to ~/.ssh/authorized_keys at their destination. The next run of rotate-keys.yml or site.yml then switches to it.")
    print(f'  restrict,command="internal-sftp" {public_key(folder / "backup-ssh.next.key")}')
    print("Once a run reports that the new key has copied a backup, delete the line with the old key there:")
    print(f"  {public_key(folder / 'backup-ssh.key')}")


def adopt_ssh_key(folder: Path) -> None:
    current, following = folder / "backup-ssh.key", folder / "backup-ssh.next.key"
    old = public_key(current)
    write(folder / "backup-ssh.key.pub", public_key(following) + "\n")
    following.replace(current)
    (folder / "backup-ssh.next.key.pub").unlink(missing_ok=True)
    print("The new SSH key has copied a backup. To revoke the old one, delete its line from ~/.ssh/authorized_keys at the destination:")
    print(f"  {old}")


def rotate(folder: Path, is_card_lost: bool = False) -> None:
    """After an interruption, the next run repeats the same step."""
    current, following, previous = (folder / f"{name}.key" for name in ("cluster", "next", "previous"))
    is_card_lost = is_card_lost or is_for_lost_card(folder)
    tokens = f"the API tokens in {folder}/tokens.json and the agent token in {folder}/agent.token"
    if following.exists():
        write(previous, current.read_bytes())
        for role in DERIVED_ROLES:
            (folder / f"{role}.key").unlink(missing_ok=True)
        following.replace(current)
        print(f"All servers use the new key. Give {folder}/client.key to your programs, then run this again to revoke the old key.")
        if is_card_lost:
            print(f"That run also revokes the old tokens, so your programs need {tokens} before it.")
    elif previous.exists():
        for name in TOKEN_FILES:
            (folder / f"{name}.retiring").unlink(missing_ok=True)
        sync(folder)
        previous.unlink()
        print(f"The old key and the old tokens are revoked.\n{OWNERS_SECRETS}" if is_card_lost else "The old key is revoked.")
    else:
        if is_card_lost:
            replace_tokens(folder)
            if (folder / "backup-ssh.key").exists():
                create_ssh_key(folder)
        write(following, key_file("cluster", secrets.token_bytes(32)))
        print("All servers accept the new key in addition to the old one. Run this again to switch to it.")
        if not is_card_lost:
            print("The tokens and the backups' SSH key stay. After the loss of an SD card, a rotation needs -e rotate_lost_card=true.")
            return
        print(f"Give your programs {tokens}. The old ones work until the third run.\n{OWNERS_SECRETS}")
        if (folder / "backup-ssh.key").exists():
            describe_ssh_key(folder)


def rotate_lost_card(folder: Path) -> None:
    if not is_for_lost_card(folder) and any((folder / f"{name}.key").exists() for name in ("next", "previous")):
        sys.exit(
            "Cannot begin a rotation for a lost card: another rotation is in progress, whose new key the card may have. "
            "Run rotate-keys.yml without rotate_lost_card until it has revoked the old key, and then with it."
        )
    rotate(folder, is_card_lost=True)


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
        actions = {
            "create": create,
            "rotate": rotate,
            "rotate-lost-card": rotate_lost_card,
            "describe-ssh-key": describe_ssh_key,
            "adopt-ssh-key": adopt_ssh_key,
        }
        actions[sys.argv[1]](Path(sys.argv[2]))
        sync(Path(sys.argv[2]))
