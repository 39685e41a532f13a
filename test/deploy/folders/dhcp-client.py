"""dhcp-client ADDRESS NAME: requests that address for a machine of that name, and fails without an acknowledgement."""

import os
import socket
import sys

address, name = socket.inet_aton(sys.argv[1]), sys.argv[2].encode()
transaction = os.urandom(4)
header = b"\1\1\6\0" + transaction + b"\0\0\x80\0" + bytes(16) + (b"\2\1" + address).ljust(208, b"\0")
options = b"\x63\x82\x53\x63\x35\1\3\x32\4" + address + bytes([12, len(name)]) + name + b"\xff"
client = socket.socket(type=socket.SOCK_DGRAM)
client.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
client.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"eth0")
client.bind(("", 68))
client.settimeout(2)
client.sendto((header + options).ljust(300, b"\0"), ("255.255.255.255", 67))
reply = client.recv(1_500)
sys.exit(reply[4:8] != transaction or reply[240:243] != b"\x35\1\5")
