"""Write to a state directory forever, as the daemons do, and record each acknowledgement in the disk's last sector.

usage: python -m tests.lab.state_writer DIRECTORY DEVICE
"""

import itertools
import mmap
import os
import sys
from pathlib import Path

from cib.replication.events import Persist, Persisted
from cib.replication.version_history import extend
from cib.store import Store
from heartbeat.daemon.state_file import write_state
from heartbeat.events import DurableState

SECTOR = 512
ENOUGH = 16
"""After this many versions, the writer prints `enough` and continues."""


def description(epoch):
    """Return text that spans many sectors, each of which is unique to this version."""
    return f"{epoch} " * (1500 + 700 * (epoch % 5))


def write(directory, device):
    disk, sector = os.open(device, os.O_WRONLY | os.O_DIRECT), mmap.mmap(-1, SECTOR)
    last = os.lseek(disk, -SECTOR, os.SEEK_END)
    store = Store.open(directory / "cib", lambda document: ())
    document, point = store.document, store.point

    def tell(epoch, vote):
        sector[:] = f"{epoch} {vote}".encode().ljust(SECTOR)
        os.pwrite(disk, sector, last)

    for epoch in itertools.count(1):
        document.root.set("epoch", str(epoch))
        document.root.find("configuration/resources").set("description", description(epoch))
        point = extend(point, document.version, document.configuration_digest(), ("n1",))
        done = store.perform(Persist(epoch, document.to_disk_bytes(), point), journal=epoch % 4 != 1)
        assert done == Persisted(epoch), done
        tell(epoch, epoch - 1)
        write_state(directory, DurableState(generation=1, voted=epoch))
        tell(epoch, epoch)
        if epoch % 3 == 0:
            store.catch_up()
        if epoch == ENOUGH:
            sys.stdout.write("enough\n")
            sys.stdout.flush()


if __name__ == "__main__":
    write(Path(sys.argv[1]), sys.argv[2])
