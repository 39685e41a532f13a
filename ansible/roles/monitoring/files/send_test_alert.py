"""Posts a test alert to the local Alertmanager and waits until each receiver has accepted a notification. Runs on the host.

    send_test_alert.py PORT CLUSTER HOST INTEGRATION...
"""

from __future__ import annotations

import http.client
import json
import re
import sys
import time
from collections import Counter
from contextlib import closing

# Each Alertmanager of a cluster waits 15 seconds for every peer before it.
TIMEOUT_SECONDS = 90


def request(port: str, path: str, body: str | None = None, method: str = "GET") -> str:
    with closing(http.client.HTTPConnection("127.0.0.1", int(port), timeout=10)) as connection:
        connection.request(method, path, body, {"Content-Type": "application/json"})
        response = connection.getresponse()
        if response.status != 200:
            sys.exit(f"Alertmanager returned {response.status} for {path}.")
        return response.read().decode()


def requests_so_far(port: str) -> tuple[Counter[str], Counter[str]]:
    """The successful and the failed notification requests of each integration."""
    total: Counter[str] = Counter()
    failed: Counter[str] = Counter()
    pattern = r'^alertmanager_notification_requests_(failed_)?total\{integration="(\w+)".*\} (\S+)$'
    for is_failure, integration, value in re.findall(pattern, request(port, "/metrics"), re.MULTILINE):
        (failed if is_failure else total)[integration] += int(float(value))
    return total - failed, failed


def send(port: str, cluster: str, host: str, *integrations: str) -> None:
    succeeded_before, failed_before = requests_so_far(port)
    # A new `test` label each time keeps Alertmanager from suppressing a repeated test as a duplicate.
    labels = {"alertname": "BrambleTestAlert", "severity": "info", "cluster": cluster, "node": host, "test": str(time.time_ns())}
    summary = f"Test alert from {host}: alerts about cluster {cluster} arrive here"
    request(port, "/api/v2/alerts", json.dumps([{"labels": labels, "annotations": {"summary": summary}}]), "POST")
    for _ in range(TIMEOUT_SECONDS):
        time.sleep(1)
        succeeded, failed = requests_so_far(port)
        if not Counter(integrations) - (succeeded - succeeded_before):
            return
        if failed - failed_before:
            sys.exit(f"The notification by {', '.join(failed - failed_before)} failed.")
    sys.exit(f"Alertmanager delivered no notification within {TIMEOUT_SECONDS} seconds.")


try:
    send(*sys.argv[1:])
except OSError as error:
    sys.exit(f"Cannot reach Alertmanager ({error}). Run site.yml first.")
