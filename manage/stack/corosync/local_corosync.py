"""Reads and writes the local corosync.conf, and runs Corosync's tools."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from heartbeat.config.cluster_stack import recorded_engine
from heartbeat.config.corosync_conf import BadConf, Section, encoded, parse
from heartbeat.config.ha_cf import read_ha_cf
from heartbeat.corosync import config_files
from ipc import exit_codes
from ipc.files.atomic_write import replace_file
from ipc.files.node_directories import NodeDirectories, other_corosync_conf
from ipc.system.linux_distribution import this_family
from ipc.system.node_name import local_node_name
from ipc.system.programs import ProgramResult, run_program
from ipc.tool_error import Failure
from manage.common.error_conversion import file_errors_as_failure

INSTALL = this_family().install("corosync")
_PLACES = (Path("/usr/sbin"), Path("/usr/bin"))
_TOOL_S = 120.0


def is_engine() -> bool:
    """Return whether this node uses Corosync. If ha.cf has errors, use the stack on which the node last ran."""
    directories = NodeDirectories.from_environment()
    path = directories.config / "ha.cf"
    if (config := read_ha_cf(path, local_node_name()).config) is not None:
        return config.engine == "corosync"
    with suppress(OSError, ValueError):
        return path.exists() and recorded_engine(directories.state) == "corosync"
    return False


def is_installed() -> bool:
    """Return whether Corosync is installed."""
    return config_files.PROGRAM.exists()


def conf_path() -> Path:
    """Return the path of corosync.conf."""
    return other_corosync_conf() or config_files.CONF


def read_text() -> str:
    """Return the text of corosync.conf. Raises Failure."""
    with file_errors_as_failure(exit_codes.IO_ERROR, "cannot read", conf_path()):
        return config_files.read_conf(conf_path())


def read_root() -> Section:
    """Parse corosync.conf and return its root section. Raises Failure."""
    with conf_errors_as_failure():
        return parse(read_text())


def write_text(text: str) -> None:
    """Replace corosync.conf atomically. Raises Failure."""
    with file_errors_as_failure(exit_codes.CANNOT_CREATE, "cannot write", conf_path()):
        replace_file(conf_path(), encoded(text))


@contextmanager
def conf_errors_as_failure() -> Iterator[None]:
    """Convert a BadConf error into a Failure that names corosync.conf."""
    try:
        yield
    except BadConf as error:
        raise Failure(exit_codes.CONFIG, error.at(conf_path())) from None


def real_program(name: str) -> Path | None:
    """Return the path of a genuine Corosync program, even if Pacekeeper has installed a replacement under its name."""
    for path in (place / each for place in _PLACES for each in (f"{name}.distrib", name)):
        if path.is_file() and not (path.is_symlink() and path.readlink().parent not in (Path(), *_PLACES)):
            return path
    return None


def run_tool(name: str, arguments: Sequence[str]) -> ProgramResult:
    """Run a Corosync tool. Raises Failure if it is missing, cannot be executed or times out."""
    program = real_program(name)
    if program is None:
        package = "corosync-qdevice" if "qdevice" in name else "corosync"
        raise Failure(exit_codes.NOT_INSTALLED, f"{name} is not installed. Run '{this_family().install(package)}'")
    return run_program([program, *arguments], check=False, timeout_s=_TOOL_S)


def reload() -> None:
    """Make Corosync reload its configuration on all nodes. Raises Failure."""
    done = run_tool("corosync-cfgtool", ["-R"])
    if done.code:
        said = tuple(f"  {line}" for line in (done.output + done.errors).splitlines() if "Reloading" not in line)
        raise Failure(
            exit_codes.ERROR, "Corosync failed to reload its configuration. Run 'crm corosync log' for details", said
        )
