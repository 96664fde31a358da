"""A `Site` without systemd and the Debian package. It starts much faster, but its nodes cannot be rebooted."""

from collections.abc import Iterator
from contextlib import contextmanager

from lab.namespaces.lab import Lab
from tests.lab.conftest import KEYS, ha_cf
from tests.lab.debian_site import DEADTIME_S, Site


class PlainSite(Site):
    def __getitem__(self, name: str):
        return self.lab[name]

    def _prepare(self, name: str) -> None:
        """These nodes have no units to install."""


@contextmanager
def plain_pair() -> Iterator[Site]:
    """Yield a two-node cluster with fencing, whose timeouts tolerate a busy host."""
    names = ["node1", "node2"]
    with Lab.create(names) as lab:
        lab.write_cluster_files(ha_cf(names, initdead=60).replace("deadtime 1\n", f"deadtime {DEADTIME_S}\n"), KEYS)
        lab.boot()
        lab.start()
        site = PlainSite(lab, (), {})
        site.settle()
        site.configure(f"primitive power stonith:fence_lab socket={lab.directory}/power pcmk_host_list=node1,node2")
        yield site
