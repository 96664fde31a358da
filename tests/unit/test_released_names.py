"""The Python names that released versions documented are still available."""

import ast
import re
import shutil
import subprocess
from importlib import import_module

import pytest

from crmd import client, messages, peer_messages
from heartbeat import file_changes
from tests.lab.released import ROOT

CONTRACTS = {
    "729425f": "docs/design/0001-contracts.md",
    "42f28545": "docs/design/contracts.md",
    "aa54cb90": "docs/design/contracts.md",
    "6b56b6b0": "docs/design/contracts.md",
    "e4d20ff0": "docs/design/contracts.md",
    "2e132445": "docs/design/contracts.md",
}
OLDEST = "729425f"
OF_VALUES = ("messages", "packets", "wire", "graph", "supervision")
FOR_AGENTS = ("ocf.agent", "ocf.page_check", "ocf.processes", "ocf.promotion", "ocf.state_file")
"""What docs/user/agents.md offers to those who write one."""
ALSO = (*FOR_AGENTS, "lab.namespaces.lab.Lab", "crmd.client.AsyncClient")


def released(commit, path):
    """Return a file of a commit, or None if the commit lacks it. Skip the test without git."""
    if shutil.which("git") is None:
        pytest.skip("git is not installed")
    done = subprocess.run(["git", "show", f"{commit}:{path}"], cwd=ROOT, capture_output=True, text=True, check=False)
    return None if done.returncode else done.stdout


def offered(commit, page):
    """Module and name: what the page names, and all classes of the later releases' modules of values."""
    for dotted in sorted({*re.findall(r"`(?:python -m )?([a-z]+(?:\.\w+)+)", page), *ALSO}):
        module, _, name = dotted.rpartition(".")
        if (text := released(commit, f"{dotted.replace('.', '/')}.py")) is not None:
            yield dotted, "__name__"
            whole = commit != OLDEST and dotted.endswith((*OF_VALUES, *FOR_AGENTS))
            kinds = (ast.ClassDef, ast.FunctionDef) if dotted in FOR_AGENTS else ast.ClassDef
            defined = (each.name for each in ast.parse(text).body if whole and isinstance(each, kinds))
            yield from ((dotted, each) for each in defined if not each.startswith("_"))
        elif re.search(rf"^(class|def) {name}\b", released(commit, f"{module.replace('.', '/')}.py") or "", re.M):
            yield module, name


@pytest.mark.parametrize("commit", CONTRACTS)
def test_released_names_can_be_imported(commit):
    page = released(commit, CONTRACTS[commit])
    if page is None:
        pytest.skip("the released version is not in the history")
    names = list(offered(commit, page))
    assert ("cib.document", "Document") in names
    assert [f"{module}.{name}" for module, name in names if not hasattr(import_module(module), name)] == []


def test_renamed_types_keep_their_released_names():
    assert client.Client.look_around is client.Client.inspect_node
    assert (messages.Errand, messages.LookAround) == (messages.NodeTask, messages.InspectNode)
    assert peer_messages.ERRANDS == peer_messages.NODE_TASKS
    assert peer_messages.OfFencer is peer_messages.FencerEnvelope
    assert peer_messages.OfReplica is peer_messages.ReplicaEnvelope
    assert file_changes.FilesTaken is file_changes.ReloadResult
    assert file_changes.NodeNow is file_changes.NodeSnapshot
    assert file_changes.RingNow is file_changes.CorosyncSnapshot
