"""Sets up synchronous replication with Debian's pgsql agent, as existing clusters have it."""

from lab.namespaces.lab import CLIENT_ADDRESS
from tests.drivers.soak.cluster import binaries
from tests.lab.debian_site import Site
from tests.lab.plain_site import PlainSite
from tests.manual import block

PACKAGES = ["postgresql-common", "resource-agents"]
DATA = "/var/lib/postgresql/ha/data"
_PREPARE = """
install -d -o postgres -g postgres /run/postgresql
install -d -o postgres -g postgres -m 700 /var/lib/postgresql/ha
install -o postgres -g postgres -m 600 /dev/null ~postgres/.pgpass
echo '*:*:*:postgres:a-long-secret' >~postgres/.pgpass
"""
_CREATE = """
cd /var/lib/postgresql/ha &&
bin={bin} &&
runuser -u postgres -- sh -c "cut -d: -f5 ~/.pgpass | $bin/initdb -D data \\
    --auth-local=peer --auth-host=scram-sha-256 --pwfile=/dev/stdin" &&
echo "listen_addresses = '*'" >>data/postgresql.conf &&
echo "wal_keep_size = 1GB" >>data/postgresql.conf &&
echo "host replication postgres samenet scram-sha-256" >>data/pg_hba.conf &&
echo "host all all {client}/32 trust" >>data/pg_hba.conf &&
runuser -u postgres -- $bin/pg_ctl -D data -l /var/log/postgresql/ha.log start
"""
_RESOURCES = """
primitive db ocf:heartbeat:pgsql \\
    params pgctl={bin}/pg_ctl psql={bin}/psql \\
        pgdata=/var/lib/postgresql/ha/data tmpdir=/var/lib/postgresql/ha socketdir=/run/postgresql \\
        logfile=/var/log/postgresql/ha.log \\
        rep_mode=sync node_list="{nodes}" master_ip=172.16.20.110 repuser=postgres \\
    meta migration-threshold=1 \\
    op start timeout=60s op stop timeout=60s op promote timeout=60s op demote timeout=60s op notify timeout=60s \\
    op monitor interval=4s timeout=30s op monitor interval=3s timeout=30s role=Promoted
clone dbs db meta promotable=true notify=true
primitive ip ocf:pacekeeper:IPaddr2 params ip=172.16.20.110 cidr_netmask=16 nic=eth0 op monitor interval=5s
colocation ip-with-db inf: ip dbs:Promoted
order ip-after-db inf: dbs:promote ip:start symmetrical=false
order ip-until-demoted 0: dbs:demote ip:stop symmetrical=false
"""


def set_up_pgsql(site: PlainSite) -> None:
    """Create the resources db, dbs and ip on all nodes."""
    if isinstance(site, Site):
        site.says("pg_lsclusters", "online")
        site.everywhere(block("postgresql.md", "and stop its service"))
    site.everywhere(_PREPARE)
    site.do(_CREATE.format(bin=binaries(), client=CLIENT_ADDRESS), "node1")
    site.everywhere(f"runuser -u postgres -- pg_basebackup -c fast -h node1 -D {DATA}", site.names[1:])
    site.do(f"runuser -u postgres -- {binaries()}/pg_ctl -D {DATA} stop", "node1")
    assert "WARNING" not in site.configure(_RESOURCES.format(bin=binaries(), nodes=" ".join(site.names)))
