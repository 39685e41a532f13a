"""Delays the packets from this network namespace to one host, without netem: `slow_link.py HOST SECONDS`.

They are routed into a tun device, and sent on through eth0 later. The device and its route end with this process.
"""

import fcntl
import os
import select
import socket
import struct
import subprocess
import sys
import time
from collections import deque

TUNSETIFF = 0x400454CA
IFF_TUN_NO_PI = 0x1001

host, delay = sys.argv[1], float(sys.argv[2])
tun = os.open("/dev/net/tun", os.O_RDWR)
fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH", b"slow", IFF_TUN_NO_PI))
subprocess.run(["ip", "-batch", "-"], input=f"link set slow up\nroute add {host} dev slow\n", text=True, check=True)
out = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)
out.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"eth0")
queue: deque[tuple[float, bytes]] = deque()
print("ready", flush=True)
while True:
    if select.select([tun], [], [], max(0, queue[0][0] - time.monotonic()) if queue else None)[0]:
        packet = os.read(tun, 65536)
        if packet[16:20] == socket.inet_aton(host):
            queue.append((time.monotonic() + delay, packet))
    while queue and queue[0][0] <= time.monotonic():
        out.sendto(queue.popleft()[1], (host, 0))
