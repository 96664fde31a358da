"""Resource agent that exports directories through the kernel's NFS server.

It accepts the parameters of the exportfs agent in resource-agents, so existing configurations work unchanged. The agent
reads the export table directly, but changes it only through exportfs(8).
"""

import os
import re
import socket
import sys
import time
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import NamedTuple

from ipc.system.programs import ProgramNotFound, run_program
from ipc.text.address_parsing import parse_address
from ipc.text.integer_parsing import is_number
from ocf import agent
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.lib.missing_packages import fail_not_installed
from ocf.lib.mounts import unescape
from ocf.lib.system_config_files import rows
from ocf.state_file import discard_state, read_state, write_state

_PROGRAM = "exportfs"
_KERNEL = Path("/proc/fs/nfsd")
_RMTAB = Path("/var/lib/nfs/rmtab")
_FSID = re.compile(r"fsid=([^,]*),?")
_RESERVE_S = 1.0


# The export table, which exportfs(8) writes and mountd reads. It has one line per directory and client.


ETAB = Path("/var/lib/nfs/etab")


class Export(NamedTuple):
    """A directory and the client that it is exported to."""

    directory: str
    client: str


def _exported() -> dict[Export, list[str]]:
    """Return the active exports with their options. Raises OSError if the table exists but cannot be read."""
    try:
        lines = ETAB.read_text(encoding="utf-8", errors="surrogateescape").splitlines()
    except FileNotFoundError:
        return {}
    found = {}
    for line in lines:
        directory, _, rest = line.partition("\t")
        client, _, options = rest.partition("(")
        found[Export(unescape(directory), client)] = options.rstrip(")").split(",")
    return found


def _configured() -> list[Export]:
    """Return the exports in /etc/exports and /etc/exports.d."""
    return [
        Export(os.path.realpath(unescape(directory.strip('"'))), client.partition("(")[0] or "*")
        for directory, *clients in rows("/etc/exports", "/etc/exports.d/*.exports")
        for client in clients or ["*"]
    ]


def _find_export(wanted: Export, table: Collection[Export]) -> Export | None:
    """Find an NFS export in an export table, allowing for exportfs listing the client under its canonical host name."""
    client = wanted.client.replace("[", "").replace("]", "")
    here = [each for each in table if each.directory == wanted.directory]
    for export in here:
        if export.client.lower() == client.lower():
            return export
    if not here or not _is_host(client):
        return None
    name = socket.getfqdn(client).lower()
    return next((each for each in here if each.client.lower() == name), None)


def _is_host(client: str) -> bool:
    """Return whether a client specification is a single host, as opposed to a network, wildcard or netgroup."""
    return parse_address(client) is not None or not any(sign in client for sign in "*?[/@:")


# Agent actions


def _wanted(call: Call) -> list[Export]:
    """Return the exports that the parameters specify. The list is empty if the directory or client is missing."""
    client = call.text("clientspec").strip()
    if client.count(":") > 1 and "[" not in client:
        address, slash, prefix = client.partition("/")
        client = f"[{address}]{slash}{prefix}"
    return [Export(os.path.realpath(each), client) for each in call.text("directory").split() if client]


def _state(call: Call) -> Path:
    return call.state_directory / f"exportfs-{call.instance}.state"


def _recorded_exports(call: Call) -> list[Export]:
    """Return the NFS exports that the start action saved in the state file.

    They differ from the configured exports if the parameters were changed after the start.
    """
    lines = (read_state(_state(call)) or "").splitlines()
    return [Export(*line.split("\t", 1)) for line in lines if "\t" in line]


def _permanent(call: Call) -> list[Export]:
    """Return the resource's NFS exports that were activated through /etc/exports rather than by the cluster.

    An export counts as activated by the cluster if this agent's state file lists it, or if it has the resource's fsid.
    The fsid check covers exports that the upstream exportfs agent started.
    """
    table, noted = _exported(), _recorded_exports(call)
    return [
        export
        for number, export in enumerate(_wanted(call))
        if export not in noted
        and (line := _find_export(export, table)) is not None
        and f"fsid={_fsid(call, number).replace('root', '0')}" not in table[line]
        and _find_export(export, _configured()) is not None
    ]


def _owned(call: Call) -> list[Export]:
    permanent = _permanent(call)
    return [export for export in _wanted(call) if export not in permanent]


def _validate(call: Call) -> None:
    fsid, wanted = _fsid(call, 0), call.text("directory").split()
    if "," in fsid or fsid.isspace():
        fail(Exit.NOT_CONFIGURED, f"parameter fsid: {fsid!r} is not a number, a UUID or 'root'")
    if len(wanted) > 1 and fsid and not (fsid.isascii() and fsid.isdigit()):
        fail(Exit.NOT_CONFIGURED, f"parameter fsid: {fsid!r} must be a number when several directories are exported")
    if " " in call.text("clientspec").strip():
        fail(Exit.NOT_CONFIGURED, "parameter clientspec: specify only one host, network or wildcard per resource")


def _check_node(call: Call) -> Exit:
    """Check that the directories exist and that exportfs is installed on this node."""
    for export in _wanted(call):
        if not os.path.isdir(export.directory):
            fail(Exit.NOT_INSTALLED, f"parameter directory: {export.directory} is not a directory on this node")
    _exportfs("-s")
    return Exit.OK


def _exportfs(*arguments: str) -> str:
    """Run exportfs and return its error message, or "" on success.

    The exit status alone is not reliable, because exportfs exits with 0 after some errors.
    """
    try:
        done = run_program([_PROGRAM, *arguments], check=False)
    except ProgramNotFound:
        fail_not_installed(f"{_PROGRAM} is not installed", "nfs-kernel-server")
    lines = [line for line in done.errors.splitlines() if line.strip() and "No file systems exported" not in line]
    return lines[-1] if lines else f"exit code {done.code}" if done.code else ""


def _fsid(call: Call, number: int) -> str:
    """Return the fsid of one directory, from the parameter or else from the options, or "" if neither has one."""
    in_options = _FSID.search(call.text("options"))
    first = call.text("fsid") or (in_options[1] if in_options else "")
    return str(int(first) + number) if is_number(first) else first


def _options(call: Call, number: int) -> str:
    """Return the exportfs options for one export.

    If the resource exports several directories, they get consecutive fsids.
    """
    fsid = _fsid(call, number)
    others = _FSID.sub("", call.text("options")).strip(", ")
    return ",".join(filter(None, (others, fsid and f"fsid={fsid}")))


def check_start(call: Call) -> None:
    """Fail if this node has one of the exports permanently. See `ocf.lib.trial_run`."""
    for export in _permanent(call):
        fail(
            Exit.GENERIC,
            f"/etc/exports already exports {export.directory} to {export.client}. Remove the entry from that file",
        )


def _start(call: Call) -> Exit:
    _check_node(call)
    check_start(call)
    wanted = _wanted(call)
    ours = dict.fromkeys([*_recorded_exports(call), *wanted])
    write_state(_state(call), "".join(f"{each.directory}\t{each.client}\n" for each in ours))
    for number, export in enumerate(wanted):
        if _find_export(export, _exported()) is None:
            said = _exportfs("-o", _options(call, number), f"{export.client}:{export.directory}")
            # The export may be in the table despite an error. The stop that follows a failed start removes it.
            if said or _find_export(export, _exported()) is None:
                fail(
                    Exit.GENERIC,
                    f"cannot export {export.directory} to {export.client}: {said or 'no reason given'}",
                )
            _restore_clients(call, export.directory)
    return Exit.OK


def _stop(call: Call) -> Exit:
    begun = time.monotonic()
    ours = list(dict.fromkeys([*_recorded_exports(call), *_owned(call)]))
    table = _exported()
    present = [each for each in ours if _find_export(each, table) is not None]
    for export in present:
        _save_clients(call, export.directory)
        said = _exportfs("-u", f"{export.client}:{export.directory}")
        if _find_export(export, _exported()) is not None:
            fail(Exit.GENERIC, f"{export.directory} is still exported to {export.client}: {said}")
    if present:
        _exportfs("-f")  # the kernel's export cache keeps the filesystem busy
        _release_locks(call, present, begun + call.limit_s - _RESERVE_S)
    discard_state(_state(call))
    return Exit.OK


def _release_locks(call: Call, exports: Sequence[Export], deadline: float) -> None:
    """Release the clients' locks and wait for their NFSv4 leases to expire, if the parameters request it."""
    unlock, lease = _KERNEL / "unlock_filesystem", _KERNEL / "nfsv4leasetime"
    if call.flag("unlock_on_stop") and unlock.exists():
        for export in exports:
            try:
                unlock.write_text(f"{export.directory}\n", encoding="utf-8")
            except OSError as error:
                sys.stderr.write(f"cannot release the locks on {export.directory}: {error.strerror}\n")
    if call.flag("wait_for_leasetime_on_stop") and lease.exists():
        wait_s = int(lease.read_text(encoding="ascii")) + 2
        if time.monotonic() + wait_s > deadline:
            sys.stderr.write(f"the stop timeout is too short to wait {wait_s} s for NFSv4 leases to expire\n")
        time.sleep(max(0.0, min(wait_s, deadline - time.monotonic())))


def _monitor(call: Call) -> Exit:
    wanted, table = _owned(call) or _recorded_exports(call), _exported()
    missing = [each for each in wanted if _find_export(each, table) is None]
    if len(missing) == len(wanted):
        return Exit.NOT_RUNNING
    if missing:
        fail(
            Exit.GENERIC, f"only some exports are active: {missing[0].directory} is not exported to {missing[0].client}"
        )
    if not call.is_probe:
        for export in wanted:
            _save_clients(call, export.directory)
    return Exit.OK


def _backup(call: Call, directory: str) -> Path | None:
    name = call.text("rmtab_backup")
    return None if name in ("", "none") else Path(directory, name)


def _clients(file: Path) -> list[str]:
    try:
        return file.read_text(encoding="utf-8", errors="surrogateescape").splitlines()
    except OSError:
        return []


def _save_clients(call: Call, directory: str) -> None:
    """Save the list of NFSv3 clients in the exported directory, so that it survives a failover.

    The file is written only if the list has changed.
    """
    backup = _backup(call, directory)
    if backup is None or not backup.parent.is_dir():
        return
    lines = [line for line in _clients(_RMTAB) if f":{directory}:" in line]
    if lines != _clients(backup):
        try:
            backup.write_text("".join(f"{line}\n" for line in lines), encoding="utf-8", errors="surrogateescape")
        except OSError as error:  # the exported directory may be read-only
            sys.stderr.write(f"cannot save the NFS clients of {directory} in {backup}: {error.strerror}\n")


def _restore_clients(call: Call, directory: str) -> None:
    backup = _backup(call, directory)
    known = _clients(_RMTAB)
    new = [line for line in (_clients(backup) if backup else []) if line not in known]
    if new:
        with _RMTAB.open("a", encoding="utf-8", errors="surrogateescape") as file:
            file.writelines(f"{line}\n" for line in new)


AGENT = Agent(
    name="exportfs",
    version="1.0",
    short="NFS exports",
    long="Exports directories through the kernel's NFS server, which must be running on the node.\n"
    "Start this resource after the filesystem and before the virtual IP, so that clients always find the export.",
    parameters=(
        Parameter(
            "clientspec",
            "Clients",
            "The clients that may mount the directories: a host, a network, a wildcard or *. See exports(5).\n"
            "Each resource accepts one value.",
            required=True,
        ),
        Parameter("options", "Options", "Comma-separated export options. See exports(5)."),
        Parameter("directory", "Directories", "Space-separated list of the directories to export.", required=True),
        Parameter(
            "fsid",
            "Filesystem identifier",
            "A number or UUID, unique among all exports, by which clients recognise the filesystem after a failover.\n"
            "Additional directories get consecutive numbers. Use 0 or 'root' for the NFSv4 root.\n"
            "Defaults to the fsid in options. Without either, the filesystem must have the same UUID on all nodes.",
        ),
        Parameter(
            "unlock_on_stop",
            "Release locks on stop",
            "Release the clients' locks on stop. They would otherwise prevent the filesystem from being unmounted.",
            kind="boolean",
            default="1",
        ),
        Parameter(
            "wait_for_leasetime_on_stop",
            "Wait for NFSv4 clients",
            "On stop, wait for the leases of NFSv4 clients to expire. The stop timeout must be longer than\n"
            "the value in /proc/fs/nfsd/nfsv4leasetime.",
            kind="boolean",
            default="0",
        ),
        Parameter(
            "rmtab_backup",
            "Client list backup",
            "File, relative to the exported directory, in which the list of NFSv3 clients is saved for a failover.\n"
            "Use 'none' to disable the backup.",
            default=".rmtab",
        ),
    ),
    actions=(
        Action("start", 40),
        Action("stop", 120),
        Action("monitor", 20, interval_s=10, depth=0),
        Action("meta-data", 5),
        Action("validate-all", 30),
    ),
    handlers={"start": _start, "stop": _stop, "monitor": _monitor, "validate-all": _check_node},
    validate=_validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
