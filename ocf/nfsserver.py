"""Resource agent that runs the kernel's NFS server through systemd and keeps its lock state on shared storage.

It accepts the parameters of the nfsserver agent in resource-agents, so existing configurations work unchanged.

A client can reclaim its locks after a failover under two conditions. The new server must have a record of the client
(nfsdcld for NFSv4, statd for NFSv3). It must also report the same server scope (RFC 8881, 8.4.2.1), which Linux derives
from the host name.
"""

import os
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

from ipc.system.programs import ProgramError, systemctl
from ocf import agent
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.lib import nfs_lock_recovery, selinux, watch
from ocf.lib.missing_packages import fail_not_installed
from ocf.lib.mounts import mounted_at, read_mounts
from ocf.lib.nfs_lock_recovery import STATE
from ocf.lib.run_program import PROGRAM_S, run
from ocf.lib.system_mounts import boot_devices
from ocf.state_file import read_state, write_state

_SERVER, _MOUNTD, _STATD, _TRACKING = "nfs-server.service", "nfs-mountd.service", "rpc-statd.service", "nfsdcld.service"
_UNITS = (_SERVER, _MOUNTD, _STATD, _TRACKING, "nfs-idmapd.service", "var-lib-nfs-rpc_pipefs.mount")
"""The systemd units that keep files open in the NFS state directory."""
_NEEDED = ("rpcbind.service", "rpcbind.socket", "run-rpc_pipefs.mount")
_STATE_ENTRIES = ("sm", "sm.bak", "statd", "state", "notify", "nfsdcld", "nfsdcltrack", "v4recovery", "etab", "rmtab",
                  ".etab.lock", ".rmtab.lock")  # fmt: skip
"""The files and directories that the NFS daemons write in their state directory."""
_RUNTIME = Path("/run/systemd/system")
_THREADS = Path("/proc/fs/nfsd/threads")
_ORDER = "[Unit]\nBefore=heartbeat.service pacekeeper-remoted.service\n"
"""A systemd drop-in that lets the cluster stop the NFS server, after its virtual IP, during a system shutdown."""
_SCOPE = """\
[Service]
ExecStart=
ExecStart=unshare --uts sh -c 'echo {scope} >/proc/sys/kernel/hostname && exec rpc.nfsd'
"""


def _validate(call: Call) -> None:
    nfs_lock_recovery.addresses_of(call, "nfs_ip")
    scope, shared = call.text("nfs_server_scope"), call.text("nfs_shared_infodir")
    if scope and not (nfs_lock_recovery.HOST.fullmatch(scope) and len(scope) <= 64):
        fail(Exit.NOT_CONFIGURED, f"parameter nfs_server_scope: {scope!r} is not a valid host name")
    if shared and not shared.startswith("/"):
        fail(Exit.NOT_CONFIGURED, f"parameter nfs_shared_infodir: {shared!r} is not an absolute path")


def _is_installed() -> bool:
    return _RUNTIME.is_dir() and shutil.which("rpc.nfsd") is not None


def _check_node(_: Call) -> Exit:
    if not _is_installed():
        fail_not_installed("systemd and rpc.nfsd are required", "nfs-kernel-server")
    return Exit.OK


def _unit_values(name: str, *units: str) -> list[str]:
    """Return the values of a systemd property for the units that have one."""
    return systemctl("show", "--value", f"--property={name}", *units, timeout_s=PROGRAM_S).output.split()


def _states() -> dict[str, str]:
    """Return the systemd ActiveState of each NFS unit."""
    return dict(zip(_UNITS, _unit_values("ActiveState", *_UNITS), strict=False))


def _serves() -> bool:
    return (read_state(_THREADS) or "0").strip() != "0"


def _is_bound(call: Call) -> bool:
    """Return whether the shared directory `nfs_shared_infodir` is mounted on the node's NFS state directory."""
    try:
        return STATE.samefile(call.text("nfs_shared_infodir"))
    except OSError:
        return False


def _cannot_have_started(call: Call) -> bool:
    """Return whether this resource cannot have started the NFS server, so that any running server is not the
    resource's.

    This is the case if the parameters are invalid, and neither the systemd drop-in nor the bind mount that a start
    creates exists.
    """
    try:
        call.strict().check()
        _validate(call)
    except agent.AgentError:
        return not _drop_in(_SERVER).exists() and not _is_covered()
    return False


def _monitor(call: Call) -> Exit:
    if _cannot_have_started(call):
        return Exit.NOT_RUNNING
    if watch.is_immediate_run() and _may_be_restarting(call):
        watch.postpone("an NFS unit was stopped or is restarting")
    is_bound = _is_bound(call)
    if not _is_installed() or not (_serves() or (is_bound and _is_covered())):
        return Exit.NOT_RUNNING
    if not _serves():
        fail(Exit.GENERIC, "the kernel's NFS server has no running threads")
    if call.text("nfs_shared_infodir") and not is_bound:
        fail(
            Exit.GENERIC,
            "the NFS server is not using nfs_shared_infodir, so it may have been started outside the "
            "cluster. Run 'systemctl stop nfs-server'",
        )
    states = _states()
    for unit in _required_units(call):
        if states.get(unit) not in ("active", "reloading"):
            fail(Exit.GENERIC, f"{unit} is {states.get(unit, 'unknown')}")
    if states.get(_TRACKING) == "failed":
        fail(Exit.GENERIC, f"{_TRACKING} has failed")
    if watch.is_recurring_run():
        watch.pids(*map(int, filter(str.isdecimal, _unit_values("MainPID", *_required_units(call), _TRACKING))))
    return Exit.OK


def _required_units(call: Call) -> list[str]:
    return [_SERVER, _MOUNTD, *([] if call.flag("nfsv4_only") else [_STATD])]


def _may_be_restarting(call: Call) -> bool:
    """Return whether no NFS unit has failed, but a required unit is inactive or has a pending job."""
    units = _required_units(call)
    jobs = _unit_values("Job", *units)
    states = _states()
    has_failed = any(states.get(unit) == "failed" for unit in (*units, _TRACKING))
    return bool(jobs) or (not has_failed and any(states.get(unit) != "active" for unit in units))


def _is_covered() -> bool:
    """Return whether the node's NFS state directory is hidden by a bind mount that does not come from /etc/fstab."""
    mounts, directory = read_mounts(), os.path.realpath(STATE)
    if sum(each.directory == directory for each in mounts) <= len(boot_devices(directory)):
        return False
    top = mounted_at(mounts, directory)
    return top is not None and any(each.filesystem == top.filesystem and each is not top for each in mounts)


def _start(call: Call) -> Exit:
    _check_node(call)
    if _serves() and _monitor(call) == Exit.OK:
        return Exit.OK
    _stop_units()  # running units have the node's local state directory open
    if call.text("nfs_shared_infodir") and not _is_bound(call):
        _bind(Path(call.text("nfs_shared_infodir")))
    nfs_lock_recovery.defer_notification()
    _write_drop_ins(call.text("nfs_server_scope"))
    systemctl("start", _SERVER, timeout_s=PROGRAM_S)
    if not call.flag("nfs_no_notify"):
        retry = call.text("nfs_smnotify_retry_time")
        options = [*(["-d"] if call.flag("nfs_notify_foreground") else []), *(["-m", retry] if retry else [])]
        nfs_lock_recovery.notify_clients(nfs_lock_recovery.addresses_of(call, "nfs_ip"), options)
    return _monitor(call)


def _bind(shared: Path) -> None:
    owner = nfs_lock_recovery.owner()
    try:
        (shared / "v4recovery").mkdir(parents=True, exist_ok=True)
        nfs_lock_recovery.make_directories(shared / nfs_lock_recovery.statd_directory().relative_to(STATE), owner)
        (shared / "rmtab").touch()
        (shared / "etab").write_bytes(b"")  # the exportfs resources recreate the exports
    except OSError as error:
        fail(Exit.GENERIC, f"parameter nfs_shared_infodir: {error.filename}: {error.strerror}")
    selinux.copy_label(nfs_lock_recovery.statd_directory(), _state_files(shared))
    run(["mount", "--bind", str(shared), str(STATE)], f"cannot bind-mount {shared} on {STATE}")


def _state_files(shared: Path) -> Iterator[Path]:
    """Yield the shared directory and the NFS state in it, but not the exported data that it may also contain."""
    yield shared.resolve()
    for entry in (shared / name for name in _STATE_ENTRIES):
        yield entry
        if not entry.is_symlink():
            yield from entry.rglob("*")


def _drop_in(unit: str) -> Path:
    return _RUNTIME / f"{unit}.d/50-nfsserver.conf"


def _write_drop_ins(scope: str) -> None:
    for unit in (*_UNITS, *_NEEDED):
        write_state(_drop_in(unit), _ORDER + (_SCOPE.format(scope=scope) if scope and unit == _SERVER else ""))
    _reload()


def _remove_drop_ins() -> None:
    """Remove the systemd drop-ins that order the NFS units relative to the cluster. Call this before stopping NFS.

    Otherwise, a system shutdown would deadlock: the NFS units would wait for heartbeat.service to stop, while
    heartbeat.service waits for this resource to stop.
    """
    if files := [_drop_in(unit) for unit in _UNITS if _drop_in(unit).exists()]:
        for file in files:
            file.unlink()
        try:
            _reload()
        except ProgramError as error:  # systemd refuses to reload while /run is full, but still stops units
            sys.stderr.write("".join(f"{line}\n" for line in (error.text, *error.details)))


def _reload() -> None:
    systemctl("daemon-reload", timeout_s=PROGRAM_S)


def _stop_units() -> None:
    _remove_drop_ins()
    if busy := [unit for unit, state in _states().items() if state not in ("inactive", "failed")]:
        systemctl("stop", *busy, timeout_s=PROGRAM_S)
    if _serves():  # started outside systemd
        run(["rpc.nfsd", "0"], "cannot stop the NFS server")


def _stop(call: Call) -> Exit:
    if not _is_installed() or _cannot_have_started(call):
        return Exit.OK
    try:
        nfs_lock_recovery.save_clients()
    except OSError as error:  # a failed disk must not prevent the stop
        sys.stderr.write(f"cannot save the list of NFS clients that hold locks: {error}\n")
    nfs_lock_recovery.stop_notification()
    _stop_units()
    if call.text("nfs_shared_infodir") and _is_covered():
        run(["umount", str(STATE)], f"cannot unmount {STATE}")
    return Exit.OK


AGENT = Agent(
    name="nfsserver",
    version="1.0",
    short="NFS server",
    long="Starts and stops the kernel's NFS server through systemd.\n"
    "To preserve client locks across a failover, set nfs_shared_infodir,\n"
    "nfs_server_scope and nfs_no_notify, and use a group of Filesystem, nfsserver, exportfs, IPaddr2 and\n"
    "nfsnotify.",
    parameters=(
        Parameter(
            "nfs_shared_infodir",
            "Shared state directory",
            "Directory in which the server records the clients that hold locks. It must fail over with the server.",
        ),
        Parameter(
            "nfs_server_scope",
            "Server scope",
            "The identity that the NFS server presents to clients, whichever node it runs on. After a "
            "failover,\nNFSv4 clients reclaim their locks only if this identity is unchanged.",
        ),
        Parameter(
            "nfs_no_notify",
            "Do not notify clients",
            "Do not notify NFSv3 clients to reclaim their locks, and let an nfsnotify resource do so "
            "instead.\nSet this if the virtual IP starts after the server.",
            kind="boolean",
            default="false",
        ),
        Parameter(
            "nfs_ip",
            "Server addresses",
            "Comma-separated source addresses for notifying NFSv3 clients. They must be up before the server starts.",
        ),
        Parameter(
            "nfs_notify_foreground",
            "Wait for notifications",
            "Make the start wait until all NFSv3 clients have been notified.",
            kind="boolean",
            default="false",
        ),
        Parameter(
            "nfs_smnotify_retry_time",
            "Notification retry period",
            "Number of minutes for which the server keeps trying to notify unreachable NFSv3 clients to "
            "reclaim their locks. Use 0 to retry indefinitely.",
            kind="integer",
        ),
        Parameter(
            "nfsv4_only",
            "NFSv4 only",
            "Do not require rpc.statd, which NFSv4 does not use, to be running. This parameter does not "
            "disable NFSv3.\nTo select the NFS versions that the server offers, edit /etc/nfs.conf.",
            kind="boolean",
            default="false",
        ),
        Parameter(
            "nfs_init_script",
            "Init script",
            "Accepted for compatibility and ignored. The server is started through systemd.",
        ),
        Parameter(
            "rpcpipefs_dir",
            "Directory of rpc_pipefs",
            "Accepted for compatibility and ignored. Set the rpc_pipefs mount point in /etc/nfs.conf.",
        ),
    ),
    actions=(
        Action("start", 90),
        Action("stop", 90),
        Action("monitor", 30, interval_s=10, depth=0),
        Action("meta-data", 5),
        Action("validate-all", 30),
    ),
    handlers={"start": _start, "stop": _stop, "monitor": _monitor, "validate-all": _check_node},
    validate=_validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
