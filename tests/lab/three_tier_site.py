"""A three-node lab cluster with 30 primitives, more than fit on a standard terminal."""

GROUPS = {
    "storage": ("volume", "filesystem", "nfs-daemon", "export-home", "export-media", "storage-ip"),
    "website": ("web-mount", "web-ip", "php-fpm", "nginx"),
    "mail": ("spool", "mail-ip", "smtp", "imap"),
    "balancer": ("public-ip", "private-ip", "haproxy"),
    "db-access": ("db-ip", "pooler"),
    "metrics": ("collector", "graphs"),
    "directory": ("ldap-ip", "ldap"),
}
SINGLES = ("cache", "queue", "backup", "reports", "search")
HOMES = {"website": "node3", "mail": "node3", "storage": "node2", "cache": "node2", "queue": "node1"}


def configuration(lab):
    monitors = "op monitor interval=10s role=Promoted op monitor interval=11s role=Unpromoted"
    plain = (*(each for members in GROUPS.values() for each in members), *SINGLES)
    return "\n".join((
        f'primitive power stonith:fence_lab socket={lab.directory}/power pcmk_host_list="node1 node2 node3"',
        f"primitive postgres ocf:pacekeeper:Stateful {monitors}",
        "clone database postgres meta promotable=true",
        "primitive gateway ocf:pacekeeper:Dummy op monitor interval=60s",
        "clone uplink gateway",
        *(f"primitive {each} ocf:lab:Logged lab={lab.directory} op monitor interval={2 if each == 'nginx' else 60}s"
          for each in plain),
        *(f"group {name} {' '.join(members)}" for name, members in GROUPS.items()),
        *(f"location {name}-home {name} 50: {node}" for name, node in HOMES.items()),
        "colocation with-primary inf: db-access database:Promoted",
        "order storage-first Mandatory: storage website",
        "property cluster-name=production",
        "rsc_defaults resource-stickiness=100",
        "op_defaults timeout=120s\n",
    ))  # fmt: skip


def stopped_site(make_cluster):
    """Return a lab whose nodes are booted, and whose cluster is configured but not started."""
    lab = make_cluster(3, start=False).lab
    script = "export CIB_file=/run/new.xml; cibadmin --empty >$CIB_file && crm -F configure load update - >&2"
    lab.write_cib(lab["node1"].run(["sh", "-c", f"{script} && cat $CIB_file"], stdin=configuration(lab)).stdout)
    return lab
