"""Creates a backup from the files of the local node, without contacting other nodes."""

from __future__ import annotations

import os
import shlex
import shutil
import stat
import tempfile
import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path, PurePosixPath

from cib.configuration import resources
from cib.document import Document
from cib.schema import validate
from cib.store import Store
from heartbeat.config.ha_cf import read_ha_cf
from heartbeat.ip_addresses import is_ipv6
from heartbeat.network.links import LinkError, own_ipv6_addresses
from ipc import exit_codes
from ipc.access.secret_files import MARK
from ipc.files.atomic_write import read_whole
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.system.programs import run_program
from ipc.tool_error import Failure
from ipc.version import VERSION
from manage.backups import corosync_files, required_files
from manage.backups.archive import BYTES_MAX, Backup, BackupOrigin, Place, SavedFile, from_bytes, to_bytes
from manage.common.atomic_files import write_atomically
from manage.common.error_conversion import file_errors_as_failure
from manage.common.file_acls import mode_without_acl
from manage.geo_tickets.tickets import tickets
from manage.installation.system.system_files import CONSOLE
from manage.nodes.joining.config_file_transfer import AUTHKEYS, BACKUP_PREFIX, HA_CF, belongs_to_one_cluster
from manage.nodes.joining.host_facts import interfaces
from manage.nodes.joining.messages import Finding, Interface
from stonith import sbd

_UNITS = "etc/systemd/system"
_ASK_S = 60.0


def stored_document(directories: NodeDirectories) -> Document:
    """Return the stored CIB with which this node would start. Raises Failure, CibError and OSError."""
    if not (directories.cib / "cib.xml").exists():
        raise Failure(exit_codes.NO_SUCH, f"no cluster has run on this machine: {directories.cib}/cib.xml is missing")
    # The latest change may be only in the journal. Opening the store writes to it, so open a copy.
    with tempfile.TemporaryDirectory(dir=directories.state) as folder:
        copy = shutil.copytree(directories.cib, Path(folder, "cib"), copy_function=_copy_if_present)
        return Store.open(copy, validate).document


def _copy_if_present(source: str, target: str) -> None:
    with suppress(FileNotFoundError):  # A running store renames temporary files and deletes old archives.
        shutil.copy2(source, target)


def create_backup(document: Document, directories: NodeDirectories, root: Path = Path("/")) -> Backup:
    """Return a backup of a CIB and this node's files. Raises Failure and OSError."""
    here = local_node_name()
    ha_cf = read_ha_cf(directories.config / HA_CF, here).config
    if ha_cf is None or not (directories.config / AUTHKEYS).exists():
        text = (
            f"cannot create a backup: ha.cf or authkeys in {directories.config} is missing or invalid. Run "
            "'heartbeat check' for details"
        )
        raise Failure(exit_codes.CONFIG, text)
    has_sbd = any((root / _UNITS).glob("heartbeat.service.requires/sbd.service"))
    of_ring = _corosync_paths(root) if ha_cf.engine == "corosync" else []
    # The usual setup under Pacemaker.
    if of_ring and any((root / _UNITS).glob("corosync.service.requires/sbd.service")):
        has_sbd = bool(sbd.disks_of(sbd.read_settings(_text(root / sbd.SETTINGS.lstrip("/")))))
    config = [path for path in _below(directories.config) if not _is_left_over(path.relative_to(directories.config))]
    called = required_files.referenced_paths(
        _text(root / name.relative_to("/")) for name in required_files.files_with_references(document)
    )
    programs = [
        path for name in (*required_files.programs(document), *called) if _is_file(path := root / name.relative_to("/"))
    ]
    beside = [path for name in required_files.directories(document) for path in _below(root / name.relative_to("/"))]
    beside = [path for path in beside if PurePosixPath("/", path.relative_to(root)) not in required_files.PLACED]
    # Save cluster files such as ha.cf even if a package owns them.
    scripts = [
        path for path in config if not belongs_to_one_cluster("config", str(path.relative_to(directories.config)))
    ]
    packages = _packages([*scripts, *programs, *beside])
    settings = [path for name in required_files.SETTINGS if (path := root / name.relative_to("/")).is_file()]
    machine = [*settings, *of_ring, *(path for path in (*programs, *beside) if path not in packages)]
    files = (
        *_saved("config", directories.config, (path for path in config if path not in packages)),
        *_saved("state", directories.state, _below(directories.state / "secrets")),
        *_saved("machine", root, (path for path in machine if not path.is_relative_to(directories.config))),
    )
    origin = BackupOrigin(
        here,
        int(time.time()),
        VERSION,
        _interfaces(directories, here),
        {f"/{path.relative_to(root)}": packages[path] for path in programs if path in packages}
        | (corosync_files.PACKAGED if of_ring else {}),
        tuple(name for name, ticket in tickets(document.root).items() if ticket.granted),
        has_console=any((root / _UNITS).glob(f"*.wants/{CONSOLE}")),
        has_sbd=has_sbd,
    )
    return Backup(origin, document.to_disk_bytes(), files)


def _corosync_paths(root: Path) -> list[Path]:
    """Return the existing Corosync files to save. Raises Failure and OSError."""
    corosync = corosync_files.read((root / corosync_files.CONF.relative_to("/")).read_bytes())
    named = [root / name.relative_to("/") for name in corosync.files]
    below = [path for name in corosync_files.DIRECTORIES for path in _below(root / name.relative_to("/"))]
    return [*filter(Path.is_file, named), *below]


def _text(path: Path) -> str:
    return path.read_text("utf-8", "replace") if path.is_file() else ""


def missing_secrets(document: Document, backup: Backup) -> Iterator[Finding]:
    """Report the secret parameters that are missing from a backup because this node does not have them."""
    saved = {file.name for file in backup.files if file.place == "state"}
    for resource in resources(document):
        for name, value in resource.parameters.items():
            if value == MARK and f"secrets/{resource.id}/{name}" not in saved:
                text = f"this node has no value for the secret parameter {name} of {resource.id}"
                yield Finding(
                    text,
                    f"run 'crm resource secret {resource.id} set {shlex.quote(name)}', or create the "
                    "backup on another node",
                )


def write(backup: Backup, path: Path, *, replaces_any: bool = False) -> None:
    """Write a backup to a file that only its owner can read.

    An existing backup is overwritten, but any other file only if `replaces_any` is set. Raises Failure and OSError.
    """
    data = to_bytes(backup)
    if os.path.lexists(path):
        if not stat.S_ISREG(path.lstat().st_mode):
            raise Failure(exit_codes.CANNOT_CREATE, f"cannot write the backup to {path}: it is not a regular file")
        if not replaces_any and path.stat().st_size:
            try:
                read(path)
            except Failure:
                raise Failure(
                    exit_codes.EXISTS, f"{path} exists and is not a backup. Use 'crm -F' to overwrite it"
                ) from None
        # The new file inherits the owner and mode of the old one.
        os.chown(path, os.geteuid(), os.getegid(), follow_symlinks=False)
        path.chmod(0o600)
    write_atomically(path, data, 0o600)


def read(path: Path) -> Backup:
    """Read and verify a backup file. Raises Failure."""
    with file_errors_as_failure(exit_codes.NO_INPUT, "cannot read", path):
        return from_bytes(read_whole(path, BYTES_MAX), str(path))


def _below(directory: Path) -> list[Path]:
    return sorted(path for path in directory.rglob("*") if _is_file(path))


def _is_file(path: Path) -> bool:
    """Return whether a path is a file that belongs in a backup.

    Symbolic links that alias or mask systemd units do not.
    """
    return path.is_file() and not (path.is_symlink() and path.parent.match("systemd/system"))


def _is_left_over(name: Path) -> bool:
    return name.parts[0].startswith(BACKUP_PREFIX) or name.name.endswith("~")


def _saved(place: Place, top: Path, paths: Iterable[Path]) -> Iterator[SavedFile]:
    for path in dict.fromkeys(paths):
        about = path.stat()
        if about.st_size > BYTES_MAX:
            raise Failure(exit_codes.ERROR, f"{path} is too large for a backup: expected {BYTES_MAX >> 20} MiB at most")
        owner: tuple[str, ...] = ()
        with suppress(KeyError):  # A numeric ID without a name is meaningless on another machine.
            owner = path.owner(), path.group()
        yield SavedFile(place, str(path.relative_to(top)), path.read_bytes(), mode_without_acl(path), *owner)


def _packages(paths: list[Path]) -> dict[Path, str]:
    """Map each path that a package owns to the package name. Sources: dpkg-query(1), rpm(8)."""
    # If /lib is a link to /usr/lib, a package may list its file under either path.
    aliases = [(str(name), path) for path in paths for name in (path.parent.resolve() / path.name, path)]
    names, owners = dict(aliases), dict[str, str]()
    if names and shutil.which("dpkg-query"):
        lines = (line.partition(": ") for line in _output_lines(["dpkg-query", "--search", "--", *names]))
        owners = {name: owner for owner, _, name in lines if not owner.startswith("diversion")}
    elif names and shutil.which("rpm"):
        asked = ["rpm", "--query", "--queryformat", "[%{=NAME}: %{FILENAMES}\n]", "--file", *names]
        lines = (line.partition(": ") for line in _output_lines(asked))
        owners = {name: owner for owner, _, name in lines}
    return {path: owners[name] for name, path in aliases if name in owners}


def _output_lines(command: list[str]) -> list[str]:
    """Run a dpkg or rpm query for the packages that own some files, and return its output lines.

    The exit status is ignored, because it is non-zero if any file belongs to no package.
    """
    done = run_program(command, check=False, timeout_s=_ASK_S, env=os.environ | {"LC_ALL": "C"})
    return os.fsdecode(done.raw_output).splitlines()


def _interfaces(directories: NodeDirectories, node: str) -> tuple[Interface, ...]:
    """Return the local interface addresses to record in a backup.

    IPv6 addresses are included only if a cluster link uses them. IPv4 addresses are included for every interface,
    unless the interface carries cluster links and all of them use IPv6.
    """
    config = read_ha_cf(directories.config / HA_CF, node).config
    links = () if config is None else config.links
    ipv6 = {}
    with suppress(LinkError):
        ipv6 = own_ipv6_addresses(links)
    ends = {(link.device, address) for link, address in ipv6.items()}
    without_ipv4 = {link.device for link in ipv6} - {link.device for link in links if link not in ipv6}
    return tuple(
        each
        for each in interfaces()
        if ((each.device, each.address) in ends if is_ipv6(each.address) else each.device not in without_ipv4)
    )
