"""Reads the files that the haresources import needs: ha.cf, resource scripts and fencing parameter files."""

import os
import re
import sys
from collections.abc import Mapping
from pathlib import Path

import msgspec

from crmd.classic_import.haresources import read_haresources
from crmd.classic_import.import_plan import ImportPlan
from crmd.classic_import.primitives import FindScript, KnowsStatus, executable, script_finder
from crmd.classic_import.to_cib import ImportRefused, LegacySettings, plan_import
from heartbeat.config.cib_import_settings import ForImport, StonithLine
from ipc.system.node_name import local_node_name
from ipc.system.programs import ProgramError, run_program
from ipc.text.config_file_errors import has_errors, render
from lrmd.classes.heartbeat import HeartbeatClass
from lrmd.classes.lsb import init_directories
from lrmd.classes.stonith import StonithClass
from lrmd.classes.systemd import SystemdClass

_FILE_BYTES_MAX = 64 * 1024
_SCRIPT_BYTES = 256 * 1024
_STATUS = re.compile(rb"status|monitor|\$\{?[@*]|(?:init\.d/|\b(?:service|systemctl|exec)\b).*\$")
"""Matches a script line that handles the `status` action or passes the arguments to another program."""
_READ_HA_CF = """
import sys
from pathlib import Path
import msgspec
from heartbeat.config.ha_cf import read_ha_cf
from ipc.text.config_file_errors import render
result = read_ha_cf(Path(sys.argv[1]), sys.argv[2])
for problem in result.problems:
    print(render(problem), file=sys.stderr)
if result.config is None:
    sys.exit(1)
sys.stdout.buffer.write(msgspec.json.encode(result.config.for_import()))
"""


class HaCfUnusable(ValueError):
    """Raised if ha.cf is invalid. The message has one line per error."""


def read_ha_cf_in_subprocess(config: Path, node: str = "") -> ForImport:
    """Return the ha.cf settings that are needed to convert haresources to a CIB, or raise `HaCfUnusable`.

    The ha.cf parser runs in a subprocess, because the project's layering rules forbid the controller to import that
    module of the `heartbeat` package.
    """
    command = [sys.executable, *(["-I"] if sys.flags.isolated else []), "-c", _READ_HA_CF]
    try:
        done = run_program([*command, config / "ha.cf", node or local_node_name()], timeout_s=30)
    except ProgramError as error:
        raise HaCfUnusable("\n".join(error.details) or f"cannot read {config / 'ha.cf'}") from error
    return msgspec.json.decode(done.raw_output, type=ForImport)


def has_lines(config: Path, nodes: tuple[str, ...]) -> bool:
    """Return whether haresources exists and has any resource lines, valid or not."""
    result = read_haresources(config / "haresources", nodes)
    return bool(result.lines or has_errors(result.problems))


def read_plan(config: Path, ha_cf: ForImport, labels: Mapping[str, str] | None = None) -> ImportPlan | None:
    """Return the import plan for the files in `config`, or None if haresources is missing or empty.

    Raise `ImportRefused` with all errors in haresources and in the stonith lines of ha.cf.
    """
    path = config / "haresources"
    result = read_haresources(path, ha_cf.nodes)
    if has_errors(result.problems):
        raise ImportRefused(result.problems)
    if not result.lines:
        return None
    legacy = LegacySettings(
        config=config,
        nodes=ha_cf.nodes,
        auto_failback=ha_cf.auto_failback,
        stonith=ha_cf.stonith,
        stonith_files=parameter_files(ha_cf.stonith),
        labels=labels or {},
    )
    plan = plan_import(result.lines, legacy, finder_of(config), status_reader_of(config))
    told = tuple(render(problem) for problem in result.problems)
    return msgspec.structs.replace(plan, warnings=told + plan.warnings)


def finder_of(config: Path) -> FindScript:
    """Return a function that locates a script or systemd unit on this node by name."""
    return script_finder(config / "resource.d", tuple(init_directories(os.environ)), SystemdClass({}, os.environ).has)


def status_reader_of(config: Path) -> KnowsStatus:
    """Return a function that checks whether a service on this node supports the `status` action."""
    by_text = status_reader((config / "resource.d", *init_directories(os.environ)))
    scripts = HeartbeatClass({}, os.environ, config)
    return lambda name: by_text(name) or scripts.has_own_unit(name)


def status_reader(directories: tuple[Path, ...]) -> KnowsStatus:
    """Return a function that checks whether a named script supports the `status` action.

    The function reads the first script of that name in `directories`, and never runs it. It assumes that `status` is
    supported if the script is unreadable or passes its actions on to other code.
    """

    def knows_status(name: str) -> bool:
        path = next((directory / name for directory in directories if executable(directory / name)), None)
        if path is None:
            return True
        try:
            with path.open("rb") as file:
                text = file.read(_SCRIPT_BYTES)
        except OSError:
            return True
        lines = [line for line in text.splitlines() if not line.lstrip().startswith(b"#")]
        return not text.startswith(b"#!") or any(_STATUS.search(line) for line in lines)

    return knows_status


def can_fence_with(agent: str) -> bool:
    """Return whether a fence agent or classic STONITH plugin is installed on this node."""
    return any(each.type == agent for each in StonithClass({}, os.environ).find())


def parameter_files(lines: tuple[StonithLine, ...]) -> dict[str, str]:
    """Return the contents of the readable parameter files that `stonith` lines refer to."""
    found: dict[str, str] = {}
    for words in (stonith.words for stonith in lines):
        if words[0] != "stonith" or len(words) != 3:
            continue
        try:
            with Path(words[2]).open("rb") as file:
                found[words[2]] = file.read(_FILE_BYTES_MAX).decode(errors="replace")
        except OSError:
            continue  # The import reports the unreadable file.
    return found
