"""Preserve the list of NFSv3 lock holders across a failover, and notify them to reclaim their locks.

statd keeps one file per client in `sm`. Clients in `sm.bak` still have to be notified. A client accepts a notification
only from the address that it mounted. See statd(8) and sm-notify(8).
"""

import os
import re
import shutil
from collections.abc import Callable, Sequence
from pathlib import Path
from signal import SIGKILL, SIGTERM

from ipc.text.address_parsing import parse_address
from ocf import processes
from ocf.agent import Call, Exit, fail
from ocf.lib.missing_packages import fail_not_installed
from ocf.lib.process_table import ProcessInfo
from ocf.lib.run_program import run

STATE = Path("/var/lib/nfs")
HOST = re.compile(r"[\w:][\w.:-]*", re.ASCII)
_HOLDING, _PENDING = "sm", "sm.bak"
_BY_ADDRESS = "notify"
"""The directory that holds one sm-notify state directory per source address.

In statd's own directory, sm-notify would also remove the files of clients that connected after the start, and statd
would not write them again.
"""
_HOSTS = Path("/etc/hosts")
_SYSTEM_NOTIFY_PIDFILE = Path("/run/sm-notify.pid")


def addresses_of(call: Call, parameter: str) -> list[str]:
    """Return the IP addresses or host names listed in a parameter. Raise AgentError for an invalid entry."""
    found = call.text(parameter).replace(",", " ").split()
    for address in found:
        if not HOST.fullmatch(address):
            fail(Exit.NOT_CONFIGURED, f"parameter {parameter}: {address!r} is not an IP address or host name")
    return found


def statd_directory() -> Path:
    """Return statd's state directory, which differs between distributions."""
    return STATE / "statd" if (STATE / "statd").is_dir() else STATE


def defer_notification() -> None:
    """Postpone the restart notifications to NFS clients that hold locks. Call this before the NFS server starts.

    This saves the client list and disables the sm-notify that the system would run. That sm-notify would send from the
    node's own address instead of the virtual IP, and then discard the list. With an empty list, it would end the lock
    grace period early.

    sm-notify is disabled by creating its pid file, because it does nothing if that file exists.
    """
    save_clients()
    for file in (statd_directory() / _HOLDING).iterdir():
        file.unlink()
    _SYSTEM_NOTIFY_PIDFILE.touch()


def save_clients() -> None:
    """Save the list of NFS clients that hold locks.

    Call this before the NFS server stops, because stopping clears statd's list.
    """
    _copy_files(statd_directory() / _HOLDING, statd_directory() / _PENDING)


def make_directories(directory: Path, owner: os.stat_result) -> None:
    """Create the directories for statd and sm-notify and set their owner, whose uid may differ between nodes."""
    for name in (_HOLDING, _PENDING):
        (directory / name).mkdir(parents=True, exist_ok=True)
    (directory / "state").touch()
    for path in (directory / _HOLDING, directory / _PENDING, directory / "state", *directory.glob("sm*/*")):
        os.chown(path, owner.st_uid, owner.st_gid)


def owner() -> os.stat_result:
    """Return the stat(2) data of statd's client directory, which shows the user and group that statd runs as.

    Raise AgentError if statd is not installed.
    """
    try:
        return (statd_directory() / _HOLDING).stat()
    except FileNotFoundError:
        fail_not_installed(f"{statd_directory() / _HOLDING} does not exist", "nfs-kernel-server")


def notify_clients(addresses: Sequence[str], options: Sequence[str], mark: Callable[[], None] | None = None) -> None:
    """Start sm-notify to inform NFS clients that the server has restarted.

    One process is started for each source address in `addresses`. If the list is empty, the node's own address is used.
    """
    stop_notification()
    untold, user = statd_directory() / _PENDING, owner()
    directories = {address: STATE / _BY_ADDRESS / (address or "node") for address in addresses or [""]}
    for directory in directories.values():
        make_directories(directory, user)
        os.chown(directory, user.st_uid, user.st_gid)
        _copy_files(untold, directory / _PENDING)
    for file in untold.iterdir():
        file.unlink()
    for address, directory in directories.items():
        command = ["sm-notify", "-f", *options, "-P", str(directory)]
        if address:
            command = _with_source_address(address, directory, command)
        run(command, "cannot notify the NFS clients", mark)


def _with_source_address(address: str, directory: Path, command: Sequence[str]) -> list[str]:
    """Return the sm-notify command that sends NFS restart notifications from `address`.

    sm-notify rejects a source address that does not resolve to a host name. The command therefore runs with a private
    copy of /etc/hosts that has an entry for the address.
    """
    if parse_address(address) is None:
        return [*command, "-v", address]
    hosts = directory / "hosts"
    hosts.write_bytes(_HOSTS.read_bytes() + f"\n{address} {address}\n".encode())
    seeing = f'mount --bind "$0" {_HOSTS} && exec "$@"'
    return ["unshare", "--mount", "--propagation", "slave", "sh", "-c", seeing, str(hosts), *command, "-v", address]


def stop_notification() -> None:
    """Terminate sm-notify processes that are still trying to notify NFS clients, because they keep the shared disk
    busy.

    The records of the clients that were not reached are kept for the next start.
    """
    if left := processes.end(processes.matching(is_our_notifier), [(SIGTERM, 2.0), (SIGKILL, 5.0)]):
        fail(Exit.GENERIC, f"process {left[0].pid} is still running after SIGKILL")


def is_our_notifier(process: ProcessInfo) -> bool:
    """Return whether a process is an sm-notify that `notify_clients` started."""
    return process.program().endswith("/sm-notify") and str(STATE / _BY_ADDRESS) in process.title()


def _copy_files(source: Path, target: Path) -> None:
    for file in source.iterdir():
        try:
            user = file.stat()
            shutil.copy(file, target)
        except FileNotFoundError:  # statd has just removed the client
            continue
        os.chown(target / file.name, user.st_uid, user.st_gid)
        _fsync(target / file.name)
    _fsync(target)


def _fsync(path: Path) -> None:
    handle = os.open(path, os.O_RDONLY)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)
