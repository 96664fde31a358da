"""Installs the files of a backup on this machine and starts the node."""

from __future__ import annotations

import grp
import os
import pwd
import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path

from heartbeat.config.cluster_stack import record_engine, recorded_engine
from heartbeat.messages import Engine
from heartbeat.systemd_unit import SYSTEMD
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import make_directory
from ipc.system.programs import systemctl
from manage.backups.archive import Backup, BackupOrigin, SavedFile, is_booth_file
from manage.common.atomic_files import write_atomically
from manage.nodes.file_transfer.packed_files import Account
from manage.nodes.joining import node_service_control
from manage.nodes.joining.config_file_transfer import JoinFiles, belongs_to_one_cluster
from manage.nodes.joining.messages import File, Finding
from manage.nodes.joining.new_node_client import roll_back_join
from manage.stack.corosync import service_control


def missing_packages(origin: BackupOrigin, root: Path = Path("/")) -> Iterator[Finding]:
    """Report the files that came from packages on the backed-up node but are not installed on this machine.

    If such a file is a resource agent, its resources cannot run here.
    """
    for name, package in origin.packaged.items():
        if not (root / name.lstrip("/")).exists():
            yield Finding(f"the configuration needs {name}, which is missing", f"install the package {package}")


def missing_accounts(backup: Backup) -> Iterator[Finding]:
    """Report the accounts that own a saved file, or are in its ACL, and that this machine lacks."""
    uses = {
        each: file.name for file in backup.files for each in (Account("user", file.user), Account("group", file.group))
    }
    uses |= {each: path for path, file in backup.services.files.items() for each in file.accounts()}
    for account, path in sorted(uses.items()):
        try:
            (pwd.getpwnam if account.kind == "user" else grp.getgrnam)(account.name)
        except KeyError, ValueError:
            yield Finding(f"the permissions of {path} refer to the missing {account}", "create the account")


def restore(
    files: Sequence[SavedFile],
    origin: BackupOrigin,
    directories: NodeDirectories,
    tell: Callable[[str], None],
    root: Path = Path("/"),
    engine: Engine = "heartbeat",
    put_services: Callable[[ExitStack], None] = lambda _: None,
) -> None:
    """Install the files from a backup and start the node. `put_services` installs the resources' files.

    On error, undo all changes and raise Failure or OSError. On success, the caller must commit the `JoinFiles`
    transaction to make the file changes permanent.
    """
    entrance = JoinFiles(directories)
    tops = {"config": directories.config, "state": directories.state, "machine": root}
    of_cluster = []
    with ExitStack() as undo:
        # Callbacks run in reverse order, so systemd reloads after the previous unit files are back.
        undo.callback(_reload_systemd)
        for file in files:
            if file.place != "machine" and belongs_to_one_cluster(file.place, file.name):
                of_cluster.append(File(file.place, file.name, file.content, file.mode))
            elif aside := _put(file, tops[file.place] / file.name, undo):
                tell(f"replaced {tops[file.place] / file.name}; the previous file is saved as {aside}")
        put_services(undo)
        _mask_booth_units(files, root, undo)
        # Registered first, because `put` can fail after it has moved the previous files aside.
        undo.callback(roll_back_join, entrance)
        entrance.put(of_cluster)
        if recorded_engine(directories.state) != engine:
            record_engine(directories.state, engine)
        if origin.has_sbd:
            # The node must not start without sbd. Fencing it would report success through a slot that no daemon reads.
            link = root / "etc/systemd/system/heartbeat.service.requires/sbd.service"
            if not link.is_symlink():
                undo.callback(link.unlink, missing_ok=True)
            systemctl("add-requires", "heartbeat.service", "sbd.service", timeout_s=node_service_control.TIMEOUT_S)
        _reload_systemd()
        if engine == "corosync":
            service_control.stop()  # The package may have started Corosync with its default configuration.
            undo.callback(service_control.stop)
            undo.callback(node_service_control.stop)
        node_service_control.start()
        if engine == "corosync":
            service_control.sync_qdevice()
        undo.pop_all()


def _mask_booth_units(files: Sequence[SavedFile], root: Path, undo: ExitStack) -> None:
    """Prevent Debian from starting booth at boot for each restored configuration. Only the cluster may start it."""
    for file in files:
        if is_booth_file(file.place, file.name) and file.name.endswith(".conf"):
            link = root / f"etc/systemd/system/booth@{Path(file.name).stem}.service"
            if not os.path.lexists(link):
                link.parent.mkdir(parents=True, exist_ok=True)
                link.symlink_to(os.devnull)
                undo.callback(link.unlink)


def _put(file: SavedFile, path: Path, undo: ExitStack) -> Path | None:
    """Restore one supporting file from a backup, and add a step to `undo` that reverts this.

    If a different file already exists at `path`, move it aside and return its new path. The cluster's own files are not
    restored here, but through `JoinFiles`.
    """
    if path.is_file() and path.read_bytes() == file.content:
        return None
    aside = Path(f"{path}~") if os.path.lexists(path) else None
    if aside is not None:
        path.replace(aside)
        undo.callback(aside.replace, path)
    for directory in reversed(path.parents):
        if not directory.exists():
            make_directory(directory, 0o700 if directory.name == ".ssh" else 0o755)
            undo.callback(directory.rmdir)
    write_atomically(path, file.content, file.mode)
    undo.callback(path.unlink)
    with suppress(LookupError):  # The administrator has accepted that root owns the file instead.
        shutil.chown(path, file.user, file.group)
    return aside


def _reload_systemd() -> None:
    if SYSTEMD.is_dir():
        systemctl("daemon-reload", timeout_s=node_service_control.TIMEOUT_S)
