"""`crm cluster init -g` and `-o` check the machine before they format a disk."""

from __future__ import annotations

import subprocess
from collections.abc import Sequence
from pathlib import Path
from unittest.mock import Mock

import pytest

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.setup import cluster_init_filesystem as filesystem
from crmsh.levels.setup.cluster_init_options import parse_arguments
from host.stack import cluster_filesystem
from ipc.tool_error import Failure
from manage.actions.run_on_nodes import NodeResult
from manage.cib_backend import FileBackend


@pytest.mark.parametrize("state", ["is-enabled lvmlockd", "is-active lvmlockd", "is-enabled lvmlocks"])
def test_only_shared_lvm_requires_disabled_lvm_units(
    state: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    programs = f'command() {{ :; }}; vgs() {{ false; }}; systemctl() {{ [ "$*" = "{state}" ]; }}; '

    def run_on(nodes: Sequence[str], command: Sequence[str], timeout_s: float) -> list[NodeResult]:
        code = subprocess.run(["sh", "-c", programs + command[2], *command[3:]], check=False).returncode
        return [NodeResult(node, code, "", "") for node in nodes]

    monkeypatch.setattr(cluster_filesystem, "run_on", run_on)
    monkeypatch.setattr(cluster_filesystem, "run_everywhere", Mock())
    monkeypatch.setattr(cluster_filesystem, "shared_disks", Mock(with_partitions=lambda node, disks: set(disks)))
    session = ShellSession(FileBackend(str(tmp_path / "cib.xml")))
    arguments = ["-n", "demo", "-s", "/dev/one", "-g", "/dev/two", "-m", str(tmp_path / "data")]
    filesystem.check(session, parse_arguments(arguments))
    with pytest.raises(Failure, match="systemctl disable --now dlm lvmlockd lvmlocks"):
        filesystem.check(session, parse_arguments([*arguments, "-C"]))
