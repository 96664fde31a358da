"""Debian's own database with TLS, include files and a WAL archive, which the wizard adopts."""

import time
from pathlib import Path

from lab.namespaces.lab import Lab, boottime
from tests.drivers.postgresql.clients import HBA_RULE
from tests.drivers.postgresql.cluster import Database

_VARIABLES = """
V=$(ls /etc/postgresql | head -1); BIN=/usr/lib/postgresql/$V/bin; ETC=/etc/postgresql/$V/main
DATA=/var/lib/postgresql/$V/main; CTL="pg_ctlcluster --skip-systemctl-redirect $V main"
as_owner() { runuser -u postgres -- "$@"; }
sql() { as_owner $BIN/psql -XAtq -v ON_ERROR_STOP=1 "$@"; }
cd /
"""
# Like a backup tool, the command keeps one archive for each database, and rejects a second version of a file.
_ARCHIVE = """\
to=$(dirname "$0")/$(od -An -tu8 -N8 global/pg_control | tr -d ' ')
mkdir -p "$to"
[ -e "$to/$2" ] || { cp "$1" "$to/$2.$$.new" && mv -n "$to/$2.$$.new" "$to/$2"; }
cmp "$1" "$to/$2"
"""
_PREPARE = f"""
openssl req -new -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=db \\
    -keyout $ETC/server.key -out $ETC/server.crt 2>/dev/null
cat >$ETC/conf.d/site.conf <<END
ssl = on
ssl_cert_file = '$ETC/server.crt'
ssl_key_file = '$ETC/server.key'
archive_mode = on
archive_command = 'sh $SHARED/archive.sh %p %f'
END
echo postgres >$ETC/clients
echo '{HBA_RULE.replace("postgres", "@clients")}' >>$ETC/pg_hba.conf
chown -R postgres: $ETC; chmod 600 $ETC/server.key
"""
_RESTORE = """
D=/var/lib/postgresql/restored; rm -rf $D; cp -a $SHARED/base $D
printf '%s\\n' "restore_command = 'cp $SHARED/$SYSTEM/%f %p'" "recovery_target_timeline = $TIMELINE" \\
    "synchronous_standby_names = ''" "port = 5499" >$D/postgresql.auto.conf
echo 'local all all peer' >$D/pg_hba.conf; touch $D/postgresql.conf $D/recovery.signal
as_owner $BIN/pg_ctl -s -D $D -l $D/log -t 200 -o '-c hot_standby=off' start </dev/null
while [ -e $D/recovery.signal ] && [ -e $D/postmaster.pid ] || $BIN/pg_isready -p 5499 | grep -q rejecting; do
    sleep 0.2
done
sql -p 5499 -c 'select number from rows' || tail $D/log >&2
as_owner $BIN/pg_ctl -s -D $D -m immediate stop; rm -r $D
"""


def shared_directory(lab: Lab) -> Path:
    """Return the directory of the archive and the base backup, which all nodes can write."""
    return lab.directory / "postgresql"


def shell(lab: Lab, name: str, script: str) -> str:
    """Run a script on a node, with variables for Debian's paths. Raises CommandFailed."""
    return lab[name].run(["sh", "-ec", f"SHARED={shared_directory(lab)}\n{_VARIABLES}{script}"]).stdout


def adopt(database: Database, mode: str = "sync") -> None:
    """Configure the database on node1, run the wizard as the manual says, and take a base backup."""
    lab = database.lab
    lab.directory.chmod(0o711)
    shared_directory(lab).mkdir()
    shared_directory(lab).chmod(0o777)
    (shared_directory(lab) / "archive.sh").write_text(_ARCHIVE)
    (shared_directory(lab) / "archive.sh").chmod(0o644)
    shell(lab, "node1", _PREPARE)
    for name in lab.nodes.keys() - {"node1"}:
        shell(lab, name, "mv $DATA $DATA.unused")
    database.run_wizard(f"mode={mode}", f"pgdata={shell(lab, 'node1', 'echo $DATA').strip()}")
    take_base_backup(database, database.wait_until_redundant())
    statement = "select distinct ssl from pg_stat_replication join pg_stat_ssl using (pid)"
    assert database.clients.query(database.clients.primary(), statement) == [["t"]], "replication does not use TLS"


def take_base_backup(database: Database, primary: str) -> None:
    """Replace the base backup."""
    shell(database.lab, primary, "rm -rf $SHARED/base; as_owner $BIN/pg_basebackup -c fast -N -X fetch -D $SHARED/base")


def recovery_source(database: Database, primary: str) -> str:
    """Archive all WAL, and return shell variables with the primary's system identifier and timeline."""
    ((segment,),) = database.clients.query(primary, "select pg_walfile_name(pg_switch_wal() - 1)")
    ((system,),) = database.clients.query(primary, "select system_identifier from pg_control_system()")

    def is_archived() -> bool:
        time.sleep(0.2)
        return (shared_directory(database.lab) / system / segment).exists()

    database.lab.wait_for(f"{segment} is archived", is_archived, 90)
    return f"SYSTEM={system}; TIMELINE={int(segment[:8], 16)}\n"


def rows_missing_from_archive(database: Database, primary: str) -> set[int]:
    """Restore the base backup, replay the archive, and return the acknowledged rows that the result lacks."""
    before = boottime()
    restored = shell(database.lab, primary, recovery_source(database, primary) + _RESTORE)
    return database.clients.acknowledged(before) - set(map(int, restored.split()))
