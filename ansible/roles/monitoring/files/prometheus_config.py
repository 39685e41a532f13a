"""Adds bramble's lines to an owner's prometheus.yml, or removes them. Runs on the controller, from stdin to stdout.

Prometheus has no drop-in folder, so the lines go into the file itself, between two markers. Every other byte stays the same.
"""

from __future__ import annotations

import argparse
import json
import re
import sys

import yaml

BEGIN = "# bramble: site.yml wrote these lines, and reset.yml takes them out"
END = "# bramble: end"


class ConfigError(Exception):
    """The file has a form that this script cannot extend."""


def job(name: str, targets: str) -> list[str]:
    return [
        f"- job_name: {name}",
        # The agent's own labels equal the target's.
        "  honor_labels: true",
        # Injected faults last only seconds.
        "  scrape_interval: 5s",
        "  scrape_timeout: 4s",
        "  file_sd_configs:",
        f"    - files: [{targets}-*.yml]",
    ]


def alertmanager_job(target: str) -> list[str]:
    """The rules report failing notifications from these counters."""
    return [
        "- job_name: bramble-alertmanager",
        "  scrape_interval: 15s",
        "  static_configs:",
        f'    - targets: ["{target}"]',
        "  metric_relabel_configs:",
        "    - {source_labels: [__name__], regex: alertmanager_notification_requests_.*, action: keep}",
    ]


def without_bramble(text: str, folder: str) -> str:
    marked = rf"^[ \t]*{re.escape(BEGIN)}\r?\n.*?{re.escape(END)}\r?\n"
    return re.sub(rf"{marked}|{re.escape(folder)}/(rules|heartbeat)\.yml, ", "", text, flags=re.MULTILINE | re.DOTALL)


def with_bramble(text: str, folder: str, alertmanager: str, has_heartbeat: bool, has_peers: bool) -> str:
    text = without_bramble(text, folder)
    text = insert(text, ["rule_files"], [f"- {folder}/rules.yml", *([f"- {folder}/heartbeat.yml"] if has_heartbeat else [])])
    if has_heartbeat:
        refuse_other_alertmanagers(text, alertmanager)
    jobs = job("bramble", f"{folder}/agents") + job("bramble-nodes", f"{folder}/nodes")
    text = insert(text, ["scrape_configs"], jobs + (alertmanager_job(alertmanager) if alertmanager else []))
    if alertmanager:
        text = insert(text, ["alerting", "alertmanagers"], ["- static_configs:", f'    - targets: ["{alertmanager}"]'])
    if has_peers and (rules := dropping_external_labels(text)):
        text = insert(text, ["alerting", "alert_relabel_configs"], rules)
    return text


def dropping_external_labels(text: str) -> list[str]:
    """Alertmanagers recognize an alert by its labels. If two hosts' labels differ, they take turns to send it for as long as it fires."""
    labels = (yaml.load(text, yaml.BaseLoader).get("global") or {}).get("external_labels") or {}
    return [
        line
        for name, value in labels.items()
        # The alerts have these themselves.
        if name not in ("cluster", "node")
        for line in (
            f"- source_labels: {json.dumps(['alertname', name])}",
            f"  regex: {json.dumps('(Bramble.*|MonitoringHeartbeat);' + re.escape(value), ensure_ascii=False)}",
            f"  target_label: {json.dumps(name)}",
            '  replacement: ""',
        )
    ]


def refuse_other_alertmanagers(text: str, ours: str) -> None:
    """Prometheus sends each alert to all its Alertmanagers, and another would deliver the heartbeat as an alert that never ends."""
    local = {ours, ours.replace("127.0.0.1", "localhost")}
    for entry in (yaml.safe_load(text).get("alerting") or {}).get("alertmanagers") or []:
        targets = {target for group in entry.get("static_configs") or [] for target in group.get("targets") or []}
        if targets - local or any(key.endswith("_sd_configs") for key in entry):
            raise ConfigError("it names another Alertmanager, which would also receive the heartbeat. Remove heartbeat from monitoring_alerts")


def insert(text: str, path: list[str], items: list[str]) -> str:
    """Adds items to the list at `path`. Missing keys go between the markers too."""
    try:
        node = yaml.compose(text, yaml.SafeLoader)
    except yaml.YAMLError as error:
        raise ConfigError(f"it is not valid YAML: {error}") from error
    key = None
    while path and isinstance(node, yaml.MappingNode):
        pair = next((pair for pair in node.value if pair[0].value == path[0]), None)
        if pair is None:
            break
        (key, node), path = pair, path[1:]
    lines = [f"{'  ' * depth}{name}:" for depth, name in enumerate(path)] + ["  " * len(path) + item for item in items]
    newline = "\r\n" if "\r\n" in text else "\n"

    def block_at(index: int, column: int) -> str:
        # Marked blocks must not nest.
        if opening := re.search(rf"^ *{re.escape(BEGIN)}\r?\n\Z", text[:index], re.MULTILINE):
            index = opening.start()
        block = lines if text.count(BEGIN, 0, index) > text.count(END, 0, index) else [BEGIN, *lines, END]
        return text[:index] + "".join(f"{' ' * column}{line}{newline}" for line in block) + text[index:]

    if node is None:
        return block_at(0, 0)
    start = node.start_mark
    if isinstance(node, yaml.MappingNode if path else yaml.SequenceNode):
        if not node.flow_style:
            return block_at(start.index - start.column, start.column)
        if all(line.startswith("- ") for line in lines):
            return text[: start.index + 1] + "".join(f"{line[2:]}, " for line in lines) + text[start.index + 1 :]
    if key is None:
        raise ConfigError("its top level is not a mapping with one key per line")
    line_end = text.find("\n", key.end_mark.index)
    if node.value != "" or line_end == -1:
        found = text[start.index : node.end_mark.index]
        raise ConfigError(f"{key.value} must have one item per line, but it is {found or 'empty at the end of the file'}")
    return block_at(line_end + 1, key.start_mark.column + 2)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--folder", required=True, help="the folder with the rules and targets on Prometheus's host")
    parser.add_argument("--alertmanager", default="", help="HOST:PORT of an Alertmanager to add")
    parser.add_argument("--heartbeat", action="store_true", help="add the heartbeat's rule")
    parser.add_argument("--peers", action="store_true", help="the Alertmanager has peers on other hosts")
    parser.add_argument("--remove", action="store_true", help="remove bramble's lines")
    options = parser.parse_args()
    try:
        whole = sys.stdin.buffer.read().decode()
    except UnicodeDecodeError:
        sys.exit("Cannot read prometheus.yml: not valid UTF-8; save it as UTF-8")
    # The file is the owner's, so it keeps its byte order mark.
    text = whole.removeprefix("\ufeff")
    try:
        if options.remove:
            result = without_bramble(text, options.folder)
        else:
            result = with_bramble(text, options.folder, options.alertmanager, options.heartbeat, options.peers)
    except ConfigError as error:
        sys.exit(f"Cannot add bramble to prometheus.yml: {error}")
    sys.stdout.buffer.write((whole[: len(whole) - len(text)] + result).encode())


main()
