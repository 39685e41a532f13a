"""Takes one backup, verifies it by restoring it, copies it over SFTP, and applies retention. Runs on a node.

    backup.py CONFIG

CONFIG is a JSON file with fields of `Config`. The file and each field are optional. The Debian package installs this script.

A backup gets its final name only after it is verified or completely uploaded. Old backups are deleted only after that,
and only those with this node's prefix. A cluster that replaces a lost one has the same prefix but another id, so the newest
backup of each cluster id stays, and so does every file whose origin is unknown.

SFTP cannot read just the start of a file, so `origins.json` in the folder `state` remembers the origins of the copies.
`other-copies.json` there lists the copies of other clusters, for `bramble doctor`.

Each step leaves its result in the folder `state`, for the commands and the agent. The step `local` stores the backup, and
`remote` copies it. A success updates the time of the file STEP, and a failure writes its message to STEP.failed.
The role looks for the words "Cannot copy" in the output.
"""

from __future__ import annotations

import io
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any, NamedTuple

OTHER_FOLDER = "with bramble auto-backup enable --folder, or with the Ansible variable bramble_backup_folder"
# Exists while bramble-backup-retry.service runs the backup.
RETRY_FLAG = Path("/run/bramble-backup-retry/active")
MAGIC = b"bramble backup 1\n"


@dataclass(frozen=True)
class Config:
    prefix: str
    servers: str
    key_file: str = "/etc/bramble/cluster.key"
    data: str = "/var/lib/bramble"
    folder: str = "/var/backups/bramble"
    keep: int = 7
    copy_to: str = ""
    copy_port: int = 22
    ssh_key: str = "/etc/bramble/backup-ssh.key"
    max_age_seconds: float = 129600
    state: str = "/var/lib/bramble-backup"


class Origin(NamedTuple):
    cluster: str
    # The last Raft log entry in the backup. It orders the backups of a cluster, whatever the clocks said.
    entry: int


# By file name. A backup whose origin is unknown is absent.
Origins = dict[str, Origin]


def read_json(path: Path) -> dict[str, Any]:
    try:
        return dict(json.loads(path.read_bytes()))
    except (OSError, TypeError, ValueError) as error:
        sys.exit(f"Cannot read {path}: {error}")


def read_config(path: Path) -> Config:
    """By default, the name and the servers come from the node's other files, which follow changes of members and addresses."""
    values = read_json(path) if path.exists() else {}
    if "prefix" not in values:
        server = read_json(path.with_name("server.json"))
        values["prefix"] = f"{server.get('cluster', 'bramble')}-{server.get('node', 'n1')}"
    if "servers" not in values:
        servers = read_json(path.with_name("client.json")).get("servers", "127.0.0.1")
        values["servers"] = servers if isinstance(servers, str) else ",".join(servers)
    known = [field.name for field in fields(Config)]
    if unknown := sorted(values.keys() - known):
        sys.exit(f'Cannot read {path}: it has the unknown key "{unknown[0]}"; valid keys are {", ".join(known)}')
    config = Config(**values)
    if not isinstance(config.keep, int) or config.keep < 1:
        sys.exit(f'Cannot read {path}: "keep" must be a positive integer, not {json.dumps(config.keep)}')
    return config


def run(action: str, command: list[str], stdin: str = "") -> str:
    if shutil.which(command[0]) is None:
        sys.exit(f"Cannot {action}: {command[0]} is not installed")
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"Cannot {action}: {done.stderr.strip()}")
    return done.stdout


def sync(*paths: Path) -> None:
    """Makes these files and folders durable, as far as their file system allows."""
    for path in paths:
        with suppress(OSError):
            descriptor = os.open(path, os.O_RDONLY)
            try:
                os.fsync(descriptor)
            finally:
                os.close(descriptor)


def newest_first(config: Config, names: list[str]) -> list[str]:
    """The backups with this node's prefix among `names`."""
    own = re.compile(re.escape(config.prefix) + r"-\d{8}T\d{6}Z\.backup")
    return sorted(filter(own.fullmatch, names), reverse=True)


def read_varint(head: io.BytesIO) -> int:
    value = shift = 0
    while (byte := head.read(1)[0]) >= 0x80:
        value |= (byte & 0x7F) << shift
        shift += 7
    return value | byte << shift


def read_origin(path: Path) -> Origin | None:
    """Reads the same bytes as node-manager/backup/backup-origin.ts."""
    try:
        with path.open("rb") as file:
            head = io.BytesIO(file.read(128))
        magic, _block_bytes = head.read(len(MAGIC)), head.read(4)
        entry, _term, _configuration_bytes, _format, id_bytes = (read_varint(head) for _ in range(5))
        cluster = head.read(min(id_bytes, 128)).decode("latin-1")
    except (OSError, IndexError):
        return None
    return Origin(cluster, entry) if magic == MAGIC and re.fullmatch("[0-9a-f]{32}", cluster) else None


def local_origins(config: Config) -> Origins:
    names = newest_first(config, os.listdir(config.folder))
    return {name: origin for name in names if (origin := read_origin(Path(config.folder, name)))}


def remembered_origins(config: Config) -> Origins:
    try:
        return {name: Origin(*origin) for name, origin in json.loads(Path(config.state, "origins.json").read_bytes()).items()}
    except (OSError, AttributeError, TypeError, ValueError):
        return {}


def write_state(config: Config, name: str, value: object) -> None:
    draft = Path(config.state, f"{name}.new")
    draft.write_text(json.dumps(value))
    sync(draft)
    os.replace(draft, Path(config.state, name))


def cluster_of(name: str, origins: Origins) -> str | None:
    return origins[name].cluster if name in origins else None


def expired(config: Config, names: list[str], newest: str, origins: Origins) -> list[str]:
    """The names to delete. `newest` always stays, even if the clock was set back."""
    older = [name for name in newest_first(config, names) if name != newest]

    def is_last_of_other_cluster(name: str) -> bool:
        cluster = cluster_of(name, origins)
        if cluster == cluster_of(newest, origins):
            return False
        # Files of unknown origin may each come from a different cluster.
        if cluster is None:
            return True
        return name == max((each for each in older if cluster_of(each, origins) == cluster), key=lambda each: origins[each].entry)

    return [name for name in older[config.keep - 1 :] if not is_last_of_other_cluster(name)]


def data_bytes(config: Config) -> int:
    total = 0
    for parent, _, names in os.walk(config.data):
        for name in names:
            try:
                total += os.stat(os.path.join(parent, name)).st_size
            except FileNotFoundError:
                continue
    return total


def check_space(folder: str, size: int, remedy: str) -> None:
    """Writing `size` bytes must leave a reserve, because the server may share the disk."""
    disk = shutil.disk_usage(folder)
    needed = size + min(disk.total // 10, 2**30)
    if disk.free < needed:
        sys.exit(f"Cannot back up: {folder} has {disk.free >> 20} MiB free and needs {needed >> 20} MiB. {remedy}.")


def has_links(folder: Path) -> bool:
    """A data directory needs symbolic links, which FAT and exFAT lack."""
    try:
        (folder / "link").symlink_to("target")
    except OSError:
        return False
    return True


def back_up(config: Config) -> Path:
    folder = Path(config.folder)
    if not os.access(folder, os.W_OK):
        # The folder may be a home folder or a whole disk, which must keep its owner.
        remedy = (
            f"Choose a new folder {OTHER_FOLDER}. "
            f"If nothing else uses this one, run instead: sudo chown bramble: {shlex.quote(str(folder))}\n"
            "FAT and exFAT have no owners, so mount such a disk with the option uid=bramble."
        )
        if not os.access(folder.parent, os.X_OK):
            remedy = f"It may not enter {folder.parent}, so choose a folder elsewhere {OTHER_FOLDER}."
        elif not folder.exists():
            remedy = f"Mount its disk, or create it: sudo install -d -m 0700 -o bramble -g bramble {shlex.quote(str(folder))}"
        sys.exit(f"Cannot back up: the user bramble cannot write to {folder}. {remedy}")
    scratch = folder / f".{config.prefix}-scratch"
    trial_elsewhere = Path(config.state, "trial")

    def clean_up() -> None:
        for path in (scratch, trial_elsewhere):
            shutil.rmtree(path, ignore_errors=True)

    clean_up()
    size = data_bytes(config)
    more_space = f"Free some space, or choose a larger disk {OTHER_FOLDER}"
    check_space(config.folder, size, more_space)
    name = f"{config.prefix}-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}.backup"
    try:
        scratch.mkdir()
        if has_links(scratch):
            trial = scratch / "data"
            check_space(config.folder, 2 * size, more_space)
        else:
            trial = trial_elsewhere
            check_space(config.state, size, f"The trial restore runs there, because {folder} has no links. Free some space")
        draft = str(scratch / name)
        connection = ["--servers", config.servers, "--key-file", config.key_file, "--timeout", "60s"]
        run("back up the cluster", ["bramble", "backup", draft, *connection])
        run("restore the new backup", ["bramble", "restore", draft, "--data", str(trial)])
        os.replace(draft, folder / name)
    finally:
        clean_up()
    os.sync()
    origins = local_origins(config)
    if config.copy_to:
        # A copy can outlive its local file. Without its origin it is never deleted, so a failure here loses nothing.
        with suppress(OSError):
            write_state(config, "origins.json", remembered_origins(config) | origins)
    for old in expired(config, os.listdir(folder), name, origins):
        (folder / old).unlink()
    sync(folder)
    return folder / name


def copy(config: Config, backup: Path) -> None:
    host, folder = config.copy_to.split(":", 1)
    # SFTP paths are relative to the home folder, and not every server expands ~.
    folder = re.sub(r"^~/?", "", folder) or "."
    # SFTP's mkdir creates no parents.
    folders = [*reversed(Path(folder).parents[:-1]), folder]
    options = ["BatchMode=yes", "ConnectTimeout=30", "ServerAliveInterval=15", "IdentitiesOnly=yes"]
    options += ["StrictHostKeyChecking=accept-new", f"UserKnownHostsFile={config.state}/known_hosts"]
    command = ["sftp", "-b", "-", "-P", str(config.copy_port), "-i", config.ssh_key, *(f"-o{one}" for one in options), host]

    def sftp(*lines: str) -> str:
        script = "".join(f"{line}\n" for line in (*(f'-mkdir "{one}"' for one in folders), f'cd "{folder}"', *lines))
        return run(f"copy the backup to {config.copy_to}", command, script)

    draft = f"{config.prefix}.part"
    # With -f, the destination syncs the file before older ones are deleted. A server that cannot do so ignores it.
    listing = sftp(f'put -f "{backup}" {draft}', f"rename {draft} {backup.name}", "ls -ln").splitlines()
    # With -n, the client formats the lines, so their columns do not depend on the server.
    rows = [line.split(maxsplit=8) for line in listing]
    sizes = {row[8]: int(row[4]) for row in rows if len(row) == 9 and row[4].isdigit()}
    local = local_origins(config)
    origins = remembered_origins(config) | local
    old = expired(config, list(sizes), backup.name, origins)
    if old:
        sftp(*(f"rm {name}" for name in old))
    kept = [name for name in newest_first(config, list(sizes)) if name not in old]
    write_state(config, "origins.json", {name: origins[name] for name in kept if name in origins} | local)
    others = [name for name in kept if cluster_of(name, origins) != cluster_of(backup.name, origins)]
    files = [{"name": name, "bytes": sizes[name], "clusterId": cluster_of(name, origins)} for name in others]
    write_state(config, "other-copies.json", {"copyTo": config.copy_to, "files": files})


def write_metrics(config: Config) -> None:
    """Writes metrics for node_exporter's textfile collector. A location that never succeeded reports 0."""
    lines = [
        "# HELP bramble_backup_max_age_seconds The age of the newest backup at which an alert fires.",
        "# TYPE bramble_backup_max_age_seconds gauge",
        f"bramble_backup_max_age_seconds {config.max_age_seconds}",
        "# HELP bramble_backup_last_success_timestamp_seconds When this node last stored a verified backup.",
        "# TYPE bramble_backup_last_success_timestamp_seconds gauge",
    ]
    for location in ["local", "remote"] if config.copy_to else ["local"]:
        stamp = Path(config.state, location)
        seconds = int(stamp.stat().st_mtime) if stamp.exists() else 0
        lines.append(f'bramble_backup_last_success_timestamp_seconds{{location="{location}"}} {seconds}')
    Path(config.state, "bramble-backup.prom").write_text("".join(f"{line}\n" for line in lines))


@contextmanager
def step(config: Config, name: str) -> Iterator[None]:
    """Records the result of a step."""
    failure = Path(config.state, f"{name}.failed")
    try:
        yield
    except (SystemExit, OSError) as error:
        message = str(error) if isinstance(error, SystemExit) else f"Cannot back up: {error}"
        # On a full disk, the empty file still shows the failure.
        with suppress(OSError):
            failure.write_text(f"{message}\n")
        sys.exit(message)
    Path(config.state, name).touch()
    failure.unlink(missing_ok=True)


def awaiting_copy(config: Config) -> Path | None:
    """The backup whose copy is being retried. A new one for each attempt would displace the older backups."""
    failed = [name for name in ("local", "remote") if Path(config.state, f"{name}.failed").exists()]
    if not RETRY_FLAG.exists() or failed != ["remote"] or not config.copy_to:
        return None
    names = newest_first(config, [path.name for path in Path(config.folder).glob("*.backup")])
    return max((Path(config.folder, name) for name in names), key=os.path.getmtime, default=None)


def main() -> None:
    config = read_config(Path(sys.argv[1]))
    try:
        backup = awaiting_copy(config)
        if backup is None:
            with step(config, "local"):
                backup = back_up(config)
            print(f"Stored and verified {backup}", flush=True)
        if config.copy_to:
            with step(config, "remote"):
                copy(config, backup)
            print(f"Copied it to {config.copy_to}")
    finally:
        write_metrics(config)
        sync(*Path(config.state).iterdir(), Path(config.state))


if __name__ == "__main__":
    main()
