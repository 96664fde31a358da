#!/usr/bin/env python3
"""A mock of sg_persist(8), sg_turs(8) and a SCSI disk with persistent reservations.

The keys and reservation are stored in a file next to the device node, and the host name identifies the initiator. Only
the operations that fence_scsi uses are supported: read keys (-i -k), read the reservation (-i -r), register (-o -I),
reserve (-o -R), and preempt and abort (-o -A).
"""

import fcntl
import getopt
import json
import os
import sys
import time
from pathlib import Path


def main() -> int:
    """Perform the requested operation and log any change of a key."""
    if "turs" in sys.argv[0] or "-V" in sys.argv:
        return 0
    options = dict(getopt.getopt(sys.argv[1:], "nioykrIRAZT:K:S:d:")[0])
    disk = Path(options["-d"] + ".keys")
    with disk.open("a+") as stream:
        fcntl.flock(stream, fcntl.LOCK_EX)
        stream.seek(0)
        state = json.loads(stream.read() or '{"keys": {}, "holder": ""}')
        change(options, state)
        stream.truncate(0)
        stream.write(json.dumps(state))
    if "-k" in options:
        sys.stdout.write("  PR generation=0x1\n" + "".join(f"    0x{key}\n" for key in state["keys"].values()))
    if "-r" in options and state["holder"]:
        sys.stdout.write(f"  Reservation follows:\n    Key=0x{state['holder']}\n    scope: LU_SCOPE\n")
    return 0


def change(options: dict[str, str], state: dict) -> None:
    """Apply a PERSISTENT RESERVE OUT operation (`-o`)."""
    me, keys = os.uname().nodename, state["keys"]
    what = ""
    if "-I" in options:
        keys[me] = options["-S"]
        what = f"{me} has-key"
    elif "-R" in options and me in keys:
        state["holder"] = options["-K"]
    elif "-A" in options and keys.get(me) == options["-K"]:
        for victim in [name for name, key in keys.items() if key == options["-S"]]:
            del keys[victim]
            what = f"{victim} lost-key"
        state["holder"] = options["-K"] if state["holder"] == options["-S"] else state["holder"]
    if what:
        with Path(options["-d"] + ".log").open("a") as log:
            log.write(f"{time.clock_gettime(time.CLOCK_BOOTTIME):.2f} {what}\n")


if __name__ == "__main__":
    sys.exit(main())
