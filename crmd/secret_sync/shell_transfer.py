"""The shell commands that read and write the secrets of a node whose cluster software is stopped (pure).

Run the commands only over an encrypted connection. Values are never part of their arguments.
"""

from __future__ import annotations

from base64 import b64decode
from pathlib import PurePath

from crmd.secret_sync.messages import TransferError
from crmd.secret_sync.records import Records, SecretRecord, parse_files, version_file
from ipc.access.secret_files import BYTES_MAX, relative_secret_path

_NS = 10**9
_READ = rf"""set -e; printf '\0'; [ -d "$1" ] || exit 0; cd "$1"
for f in * */*; do
  [ -f "$f" ] || continue
  printf '%s\0' "$f"; stat -L --printf '%Y\0' -- "$f"; {{ head -c {BYTES_MAX + 1} | base64; }} <"$f"; printf '\0'
done"""
_WRITE = r"""set -e; umask 077; mkdir -p "$1"; chmod 700 "$1"; cd "$1"; read -r version; read -r details
if [ -f "$3" ] && [ "$(head -n 1 "$3")" -gt "$version" ]; then exit 0; fi
if [ "$4" = delete ]; then rm -f "$2"; else
  mkdir -p "${2%/*}"; chmod 700 "${2%/*}"; cat >"$2.$$.new"; touch -d "@$4" "$2.$$.new"; sync "$2.$$.new"
  mv "$2.$$.new" "$2"
fi
[ "$version" = 0 ] || { printf '%s\n' "$version" "$details" >"$3.$$.new"; mv "$3.$$.new" "$3"; }"""


def read_command(directory: PurePath) -> tuple[str, ...]:
    """Return the command that prints a secrets directory for `parse_output`."""
    return "sh", "-c", _READ, "sh", str(directory)


def parse_output(output: str) -> Records:
    """Return the records in the output of `read_command`, ignoring a login banner. Raises TransferError."""
    fields = output.split("\0")[1:-1]
    try:
        rows = zip(fields[::3], fields[1::3], fields[2::3], strict=True)
        return parse_files({path: (b64decode(content), int(modified) * _NS) for path, modified, content in rows})
    except ValueError:
        raise TransferError("the list of the node's secrets is incomplete") from None


def write_command(directory: PurePath, record: SecretRecord) -> tuple[tuple[str, ...], bytes]:
    """Return the command that stores a record, and its standard input. Raises NoSecret."""
    name, content = version_file(record)
    modified = "delete" if record.value is None else str(record.version // _NS)
    words = ("sh", "-c", _WRITE, "sh", str(directory), f"./{relative_secret_path(*record.key)}", name, modified)
    return words, content + (record.value or b"")
