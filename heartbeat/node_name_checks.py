"""Check that a node whose name differs from its host name can start safely."""

import re
import shlex
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from heartbeat.config.ha_cf_values import BadValue, node_name
from heartbeat.daemon import state_file
from heartbeat.environment_file import read_assignments
from ipc.files.node_directories import NodeDirectories
from ipc.system.linux_distribution import this_family
from ipc.system.node_name import FILE_NAME, host_name, stored_node_name
from ipc.system.programs import ProgramError, run_program
from ipc.text.config_file_errors import Problem

_WATCHER = re.compile(r"sbd: watcher: (/.+) - slot: (\d+)")
"""Matches the process title of an SBD disk watcher."""
_NAME_OPTION = re.compile(r"(?:^|\s)-n\s*(\S+)")
_COMMAND_S_MAX = 10.0
_PATH = "/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin"


def name_problems(directories: NodeDirectories, node: str, nodes: Sequence[str]) -> Iterator[Problem]:
    """Yield the conflicts between the stored name `node`, the host name and the configured `nodes`."""
    path, host = directories.state / FILE_NAME, host_name()
    if node == host or node != stored_node_name(directories):
        return
    way_out = f"To use the host name {host} as the node name, run 'rm {shlex.quote(str(path))}'"
    try:
        node_name(node)
    except BadValue as error:
        yield Problem("error", path, 1, "invalid node name", node, f"{error.expected}, encoded in UTF-8. {way_out}")
        return
    if host in nodes:
        text = f"this machine is the node {node}, but its host name is the name of another node"
        yield Problem("error", path, 1, text, host, f"a different host name. {way_out}")
    elif nodes and node not in nodes:
        yield Problem("error", path, 1, "unknown node name", node, f"one of {', '.join(nodes)}")


def leftover_voter_problems(directories: NodeDirectories, nodes: Sequence[str]) -> Iterator[Problem]:
    """Yield a warning if the saved voters, which take precedence over ha.cf, are all missing from its `nodes`."""
    try:
        voters = state_file.read_state(directories.state).nodes
    except OSError, state_file.StateUnreadable:
        return  # The daemon reports this.
    if voters and set(voters).isdisjoint(nodes):
        text = f"the file belongs to an earlier cluster of {', '.join(voters)}, so this node will not reach quorum"
        expected = f"an empty {directories.state} for a new cluster. Stop all nodes before you delete its contents"
        yield Problem("warning", directories.state / state_file.FILE_NAME, 0, text, expected=expected)


def sbd_slot_problems(directories: NodeDirectories, node: str) -> Iterator[Problem]:
    """Yield an error if sbd watches the wrong slot, because fencing would then succeed without resetting this node."""
    if node == host_name() or node != stored_node_name(directories):
        return
    settings = Path(this_family().settings, "sbd")
    options = " ".join(each.value for each in read_assignments(settings) if each.name == "SBD_OPTS")
    wanted = [node, *_NAME_OPTION.findall(options)][-1]
    for disk, slot in _WATCHER.findall(_output("pgrep", "-ax", "sbd")):
        owner = re.search(rf"^{slot}\t(\S+)", _output("sbd", "-d", disk, "list"), re.MULTILINE)
        if owner and owner[1].lower() != wanted.lower():
            text = f"sbd watches the slot of {owner[1]} on {disk}, so it could miss a fencing message for {node}"
            expected = f"sbd to be restarted with '-n {wanted}' in SBD_OPTS, or with the slot name from pcmk_host_map"
            yield Problem("error", settings, 0, text, expected=expected)
            return


def _output(*command: str) -> str:
    """Return a program's output, or "" if it fails to answer, so that one hung disk does not hide the other disks."""
    with suppress(ProgramError):
        return run_program(command, check=False, timeout_s=_COMMAND_S_MAX, env={"PATH": _PATH}).output
    return ""
