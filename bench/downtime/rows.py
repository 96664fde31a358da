"""The rows of the table "Node failures" in docs/user/performance.md, and the clusters that measure them."""

from collections.abc import Iterable
from typing import NamedTuple

from bench.downtime.faults import PDU_FAULTS


class Row(NamedTuple):
    """A fault, and the products that it is measured on. The first product is compared with the others."""

    fault: str
    nodes: int
    products: tuple[str, ...]


ROWS = {
    "off-pair": Row("power-cut", 2, ("pacekeeper", "pacekeeper-equal", "pacemaker", "pacemaker-5s-delay")),
    "off-three": Row("power-cut", 3, ("pacekeeper", "pacemaker")),
    "cord-pair": Row("pulled-cord", 2, ("pacekeeper", "pacemaker")),
    "cord-three": Row("pulled-cord", 3, ("pacekeeper", "pacemaker")),
    "outlet-pair": Row("outlet-off", 2, ("pacekeeper", "pacemaker")),
    "outlet-three": Row("outlet-off", 3, ("pacekeeper", "pacemaker")),
    "hang-three": Row("hang", 3, ("pacekeeper", "pacekeeper-corosync", "pacemaker")),
    "hang-arbiter": Row("hang", 2, ("pacekeeper-arbiter", "pacemaker-qdevice")),
    "hang-measured": Row("hang", 2, ("pacekeeper-measured", "pacemaker")),
    "hang-unmeasured": Row("hang", 2, ("pacekeeper", "pacekeeper-equal", "pacemaker")),
}


class Cluster(NamedTuple):
    """A cluster that the benchmark sets up once, for all rows that need it."""

    product: str
    nodes: int
    has_pdu: bool

    def __str__(self) -> str:
        return f"{self.product}, {self.nodes} nodes{' with a PDU' if self.has_pdu else ''}"


def cluster_of(row: Row, product: str) -> Cluster:
    """Return the cluster that measures a row for one product."""
    return Cluster(product, row.nodes, has_pdu=row.fault in PDU_FAULTS)


def faults_by_cluster(rows: Iterable[Row]) -> dict[Cluster, list[str]]:
    """Return the faults to inject into each cluster. Rows with the same cluster and fault share one measurement."""
    clusters: dict[Cluster, list[str]] = {}
    for row in rows:
        for product in row.products:
            faults = clusters.setdefault(cluster_of(row, product), [])
            if row.fault not in faults:
                faults.append(row.fault)
    return clusters
