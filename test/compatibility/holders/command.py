"""A CMD that prints each signal. It exits with the code in its first argument at SIGALRM or at one of the others."""

import os
import signal
import sys

SIGNALS: set[signal.Signals] = {signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGUSR1, signal.SIGALRM}

signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)
os.write(1, b"started\n")
while (name := signal.Signals(signal.sigwait(SIGNALS)).name) != "SIGALRM":
    os.write(1, f"{name}\n".encode())
    if name in sys.argv[2:]:
        break
sys.exit(int(sys.argv[1]))
