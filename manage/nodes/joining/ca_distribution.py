"""Distributes the certificate authority (CA) for remote nodes among the members, creating it on first use."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence
from pathlib import Path

from crmd.remote_access.credential_files import CA, CA_KEY
from crmd.remote_access.remote_node_certificates import DIRECTORY, MEMBER
from ipc.files.permissions import make_directory
from ipc.system.node_name import local_node_name
from manage.access.remote_node_certificates import provide_authority, read_file
from manage.common.atomic_files import write_atomically
from manage.nodes.joining.messages import Finding
from manage.nodes.remote_execution.run_on_nodes import command_error_text, put_file, run_on

_FILES = {CA_KEY: 0o600, CA: 0o644, MEMBER: 0o600}
"""The files and their modes, in the order of writing. A node that has the last file has all of them."""
_TIMEOUT_S = 30.0
_ABSENT = 66
_SHOW = f'[ -e "$1/{MEMBER}" ] || exit {_ABSENT}; exec cat "$1/$2"'


def distribute_ca(config: Path, members: Sequence[str], *, in_use: bool) -> list[Finding]:
    """Give all members the same CA files, and return any remaining problems. Raises Failure."""
    directory, others = config / DIRECTORY, _others(members)
    if not (directory / MEMBER).exists() and not fetch(config, members):
        if in_use:
            text = f"no reachable member has {directory}, which holds the certificates that the remote nodes trust"
            return [
                Finding(
                    text,
                    "start a node that has this directory, or restore it from a backup. If you create a "
                    "new certificate authority instead, all remote nodes must join again",
                )
            ]
        provide_authority(config)
    if in_use:  # Never overwrite a different CA, which may be the one that the remote nodes trust.
        others = [ran.node for ran in run_on(others, _show(directory, CA), _TIMEOUT_S) if ran.code == _ABSENT]
    for name, mode in _FILES.items():
        given = put_file(others, str(directory / name), read_file(directory / name), mode, _TIMEOUT_S)
        # Skip a member after a failed write, because the last file would mark its incomplete set as complete.
        others = [ran.node for ran in given if not ran.code]
    return list(compare(config, members))


def replace_on_all_members(config: Path, members: Sequence[str], files: dict[str, bytes]) -> dict[str, str]:
    """Replace the CA files on all members. Return an error message for each member that failed. Raises Failure."""
    directory, troubles = config / DIRECTORY, dict[str, str]()
    for name, mode in _FILES.items():
        write_atomically(directory / name, files[name], mode)
        others = [member for member in _others(members) if member not in troubles]
        given = put_file(others, str(directory / name), files[name], mode, _TIMEOUT_S)
        troubles |= {ran.node: command_error_text(ran) for ran in given if ran.code}
    return troubles


def fetch(config: Path, members: Sequence[str]) -> bool:
    """Copy the CA files from the first member that has them, and return whether any did. Raises Failure."""
    directory = config / DIRECTORY
    for member in _others(members):
        files = {}
        for name in _FILES:
            (ran,) = run_on([member], _show(directory, name), _TIMEOUT_S)
            if ran.code:
                break
            files[name] = ran.out.encode()
        else:
            make_directory(directory, 0o755)
            for name, content in files.items():
                write_atomically(directory / name, content, _FILES[name])
            return True
    return False


def compare(config: Path, members: Sequence[str]) -> Iterator[Finding]:
    """Report the members whose CA is missing or differs from this node's. Raises Failure."""
    directory, here = config / DIRECTORY, local_node_name()
    if not (directory / MEMBER).exists():
        yield Finding(f"{here} has no certificate for remote nodes", _copy_advice(directory, here))
        return
    own = read_file(directory / CA).decode(errors="replace")
    for ran in run_on(_others(members), _show(directory, CA), _TIMEOUT_S):
        if ran.code == _ABSENT:
            yield Finding(f"{ran.node} has no certificate for remote nodes", _copy_advice(directory, ran.node))
        elif ran.code:
            text = f"cannot check whether {ran.node} has the certificate for remote nodes ({command_error_text(ran)})"
            yield Finding(text, _copy_advice(directory, ran.node))
        elif ran.out != own:
            text = f"{ran.node} and {here} have different certificates for remote nodes"
            yield Finding(
                text,
                f"remove {directory} only on the member that cannot connect to the remote nodes. That "
                "member then fetches the certificates from the other member",
            )


def _copy_advice(directory: Path, node: str) -> str:
    return (
        f"run 'scp -rp {shlex.quote(str(directory))} root@{node}:{shlex.quote(str(directory.parent))}/' "
        "on a member that has the certificate"
    )


def _others(members: Sequence[str]) -> list[str]:
    return [member for member in members if member != local_node_name()]


def _show(directory: Path, name: str) -> list[str]:
    return ["sh", "-c", _SHOW, "sh", str(directory), name]
