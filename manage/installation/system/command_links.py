"""Links the standard command names, such as `crm_mon`, to Pacekeeper's tools.

Pacemaker and crmsh install the same names. On installation, `link_free_names` links only the unused names, which a
later package may overwrite. A cluster node needs all of them, so `place` diverts the other packages' files to
`NAME.distrib`, and `restore_originals` restores them.

Every function can be repeated after an interruption. A diversion is registered first and removed last, the original
file always exists at one of its two paths, and each name is replaced atomically.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from crmd import corosync_conf, pacemaker_cib_mirror
from ipc.files.descriptors import exclusive_lock
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import make_directory
from manage.installation.system import pacemaker_detection
from manage.installation.system.errors import InstallError
from manage.installation.system.file_diversions import PACKAGE, Diversion, Diversions
from manage.installation.system.installed_paths import OWN_NAME, PROGRAMS, grammars, own_program, programs

MACHINE = Path("/")
MARK = corosync_conf.PLACED
"""While this file exists, systemd does not start the real Pacemaker, which would run all resources a second time."""
_OF_COROSYNC = "corosync"
"""The name prefix of Corosync's tools, manual pages and processes."""


def place(root: Path = MACHINE, *, beside_others: bool = False, keeps_corosync: bool = False) -> list[Path]:
    """Replace cluster commands such as `crm` with links to Pacekeeper.

    Return the sorted paths at which another package's file was moved aside (diverted). With `keeps_corosync`, Corosync
    keeps its own tools and may be running. Raise `InstallError`, before changing anything, if another package or the
    administrator has already diverted a command. Do the same if Pacemaker or Corosync is running, unless
    `beside_others` is set. Errors from dpkg or the file system also raise `InstallError`.
    """
    running = [] if beside_others else pacemaker_detection.running_daemons()
    if running := [name for name in running if not (keeps_corosync and name.startswith(_OF_COROSYNC))]:
        raise InstallError(
            f"other cluster software is still running on this machine ({', '.join(running)}). Stop it first"
        )
    with locked(root):
        diversions, wanted = Diversions(root), programs()
        left = {path for path in wanted if keeps_corosync and path.name.startswith(_OF_COROSYNC)}
        wanted = {path: ours for path, ours in wanted.items() if path not in left}
        listed = diversions.listed()
        _reject_conflicts(root, wanted, diversions, listed)
        mark = below(root, MARK)
        make_directory(mark.parent, 0o750)
        mark.touch(mode=0o644)
        for path, ours in wanted.items():
            if diversions.is_possible and path not in listed:
                diversions.add(path, _aside(path))
            _drop_outdated(diversions, below(root, path), ours)
            _put_aside(below(root, path), ours)
            _link(below(root, path), ours)
        for path in left & listed.keys():
            if listed[path].package == PACKAGE:
                _drop_outdated(diversions, below(root, path), programs()[path])
                restore(below(root, path), below(root, listed[path].aside))
                diversions.remove(path)
        _fill(root, grammars())
        with suppress(OSError):  # This step is optional. The controller retries it and logs any error.
            if pacemaker_cib_mirror.take_over(root):
                pacemaker_cib_mirror.update_mirror(root, below(root, NodeDirectories.from_environment({}).cib))
        return sorted(path for path in wanted if os.path.lexists(below(root, _aside(path))))


def restore_originals(root: Path = MACHINE) -> list[Path]:
    """Restore the commands of other packages that Pacekeeper's links replaced, and return their sorted paths.

    Commands that no other package provides stay linked while Pacekeeper is installed. Raises `InstallError`.
    """
    with locked(root):
        restored, diversions, known = [], Diversions(root), programs()
        for path, diversion in diversions.listed().items():
            if diversion.package == PACKAGE:
                if path in known:
                    _drop_outdated(diversions, below(root, path), known[path])
                if restore(below(root, path), below(root, diversion.aside)):
                    restored.append(path)
                diversions.remove(path)
        is_offered = _is_ours(below(root, OWN_NAME), own_program())  # If not, no links existed before.
        for path, ours in (programs() | grammars()).items():
            temporary_path(below(root, path)).unlink(missing_ok=True)
            if not is_offered:
                _unlink(below(root, path), ours)
        below(root, MARK).unlink(missing_ok=True)
        corosync_conf.restore_original(root)
        pacemaker_cib_mirror.restore_originals(root)
        return sorted(restored)


def link_free_names(root: Path = MACHINE) -> None:
    """Create links to Pacekeeper for the cluster commands, such as `crm`, that no other package provides.

    Raises `InstallError`.
    """
    with locked(root):
        _fill(root, {OWN_NAME: own_program()} | programs() | grammars())


def withdraw(root: Path = MACHINE) -> None:
    """Remove all command links before Pacekeeper is uninstalled. Raises `InstallError`."""
    with locked(root):
        _unlink(below(root, OWN_NAME), own_program())
    restore_originals(root)


def is_placed(root: Path = MACHINE) -> bool:
    """Return whether all the standard cluster commands, such as `crm` and `cibadmin`, now run Pacekeeper."""
    return below(root, MARK).exists()


def _reject_conflicts(
    root: Path, wanted: dict[Path, Path], diversions: Diversions, listed: dict[Path, Diversion]
) -> None:
    """Check that Pacekeeper can put its command links at the `wanted` paths.

    Raise `InstallError` if a path holds a file that must not or cannot be moved aside.
    """
    for path, ours in wanted.items():
        found, aside = listed.get(path), _aside(path)
        if found is not None and found.package != PACKAGE:
            whose = f"the package {found.package}" if found.package else "the administrator"
            raise InstallError(f"{path} is diverted by {whose}: see 'dpkg-divert --list {path}'")
        if found is None and os.path.lexists(below(root, aside)):
            raise InstallError(
                f"{aside} already exists and is not registered with dpkg-divert. Move it elsewhere and try again"
            )
        if not diversions.is_possible and not _is_free(below(root, path), ours):
            way = "remove that package, or install Pacekeeper's RPM"
            raise InstallError(
                f"{path} belongs to another package and cannot be renamed safely without dpkg-divert: {way}"
            )


def _drop_outdated(diversions: Diversions, path: Path, ours: Path) -> None:
    """Delete the saved original of a program that Pacekeeper replaced, if rpm has since installed a newer version at
    `path`.
    """
    if not diversions.are_heeded and not _is_free(path, ours):
        _aside(path).unlink(missing_ok=True)


def _put_aside(path: Path, ours: Path) -> None:
    """Preserve another package's file before Pacekeeper replaces it, by hard-linking it to a name such as
    `crm.distrib`.

    Do nothing if dpkg has already installed a newer version under that name.
    """
    aside = _aside(path)
    if not _is_free(path, ours) and not os.path.lexists(aside):
        os.link(path, aside, follow_symlinks=False)


def restore(path: Path, aside: Path) -> bool:
    """Move another package's original file from `aside` back to `path`.

    Return whether `path` now holds another package's file.
    """
    if not os.path.lexists(aside):
        return os.path.lexists(path) and not _is_link_of_ours(path)
    if os.path.lexists(path) and os.path.samestat(os.lstat(path), os.lstat(aside)):
        aside.unlink()  # Both names are hard links to one file, so a rename would do nothing.
    else:
        os.replace(aside, path)
    return True


def _fill(root: Path, wanted: dict[Path, Path]) -> None:
    for path, ours in wanted.items():
        if _is_free(below(root, path), ours):
            _link(below(root, path), ours)


def _link(path: Path, ours: Path) -> None:
    """Atomically replace `path` with a symbolic link to `ours`."""
    if _is_ours(path, ours):
        return
    path.parent.mkdir(parents=True, exist_ok=True)
    new = temporary_path(path)
    new.unlink(missing_ok=True)
    new.symlink_to(ours)
    os.replace(new, path)


def _unlink(path: Path, ours: Path) -> None:
    if _is_ours(path, ours):
        path.unlink()


def _is_ours(path: Path, ours: Path) -> bool:
    return path.is_symlink() and path.readlink() == ours


def _is_link_of_ours(path: Path) -> bool:
    return path.is_symlink() and path.readlink() in (*programs().values(), own_program())


def _is_free(path: Path, ours: Path) -> bool:
    """Return whether a path is missing, a dangling link, or already linked to Pacekeeper's file."""
    return _is_ours(path, ours) or not path.exists()


def temporary_path(path: Path) -> Path:
    """Return the temporary path that is used to replace `path` atomically."""
    return path.with_name(f".{path.name}.{PACKAGE}")


def _aside(path: Path) -> Path:
    """Return the path at which another package's file is kept while Pacekeeper replaces it, such as `crm.distrib`.

    A man page keeps its extension, as in `crm.distrib.8.gz`, so that `man` can still read it.
    """
    name, dot, ending = path.name.partition(".")
    return path.with_name(f"{name}.distrib{dot}{ending}")


def below(root: Path, path: Path) -> Path:
    """Return an absolute path relocated under the directory `root`."""
    return root / path.relative_to("/")


@contextmanager
def locked(root: Path) -> Iterator[None]:
    """Hold the installation lock, and convert OSError to `InstallError`."""
    try:
        with exclusive_lock(below(root, PROGRAMS)):
            yield
    except OSError as error:
        raise InstallError(f"{error.filename}: {error.strerror}") from None
