"""A test agent that reports its process ID and leaks the kind of process state that its action names."""

import os
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Sequence

_kept: list[object] = []


def main(argv: Sequence[str]) -> int:
    """Run an action. The action `nothing` leaks no state."""
    sys.stdout.write(f"{os.getpid()} {os.environ.get('WORD', '')}\n")
    match argv[1]:
        case "a daemon":
            _kept.append(subprocess.Popen(["sleep", "60"]))
        case "a process that has ended":
            subprocess.run(["true"], check=True)
        case "a thread":
            threading.Thread(target=threading.Event().wait, daemon=True).start()
        case "an open file":
            _kept.append(socket.socket())
        case "another directory":
            os.chdir("/usr")
        case "a handler":
            signal.signal(signal.SIGTERM, signal.SIG_IGN)
        case "an exit code":
            return 7
    return 0
