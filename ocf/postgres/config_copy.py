"""Copies a configuration directory outside the data directory, as on Debian, from the primary to a new standby.

The replication role can read only the primary's data directory. The primary therefore keeps an archive there while a
node is waiting for its first clone.
"""

import time

from ocf.postgres.installation import Installation
from ocf.postgres.queries import Queries, QueryError

_ARCHIVE = "pacekeeper_config.tar"
_UNPACK = """
    rm -rf "$2.partial"
    mkdir -p "$2.partial" "${1%/*}"
    base64 -d | tar --acls -xpf - -C "$2.partial"
    [ ! -e "$1" ] || mv -T "$1" "$2"
    mv -T "$2.partial" "$1" """


def offer(installation: Installation, *, is_wanted: bool) -> None:
    """Create or delete the archive on the primary. Raises OSError."""
    archive = installation.pgdata / _ARCHIVE
    if not is_wanted:
        installation.remove(archive)
    elif not archive.exists():
        script = 'umask 077; tar --acls -cf "$2.new" -C "$1" . && mv "$2.new" "$2"'
        done = installation.run("/bin/sh", "-c", script, "sh", str(installation.own_config().parent), str(archive))
        if done.code:
            raise OSError(f"cannot copy the configuration: {done.errors.strip()}")


def fetch(installation: Installation, queries: Queries, host: str) -> str:
    """Replace the local directory, which is kept as PGDATA.config-TIME. Return the reason for a failure, or ""."""
    try:
        archive = queries.source_file(host, _ARCHIVE)
    except QueryError as error:
        return str(error)
    if not archive:
        return "the primary has not provided it yet"
    directory, old = (
        installation.config_candidates()[-1].parent,
        installation.sibling(time.strftime("config-%Y%m%d-%H%M%S")),
    )
    done = installation.run("/bin/sh", "-ec", _UNPACK, "sh", str(directory), str(old), stdin=archive)
    return (done.errors.strip() or "unpacking failed") if done.code else ""
