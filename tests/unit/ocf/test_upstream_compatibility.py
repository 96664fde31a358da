"""Built-in agents accept the configurations of the upstream agents that they replace."""

import importlib
import os
import subprocess
from pathlib import Path
from xml.etree import ElementTree

import pytest

from ocf import PROVIDERS

OCF_ROOT = Path("/usr/lib/ocf")
NEW = ("anything", "apache", "controld", "exportfs", "nfsnotify", "nfsserver", "nginx", "ping", "remote")


@pytest.mark.parametrize("name", NEW)
def test_every_upstream_parameter_and_action_is_supported(name: str) -> None:
    original = OCF_ROOT / "resource.d" / PROVIDERS[name] / name
    if not original.exists():
        pytest.skip(f"{original} is not installed")
    environ = {**os.environ, "OCF_ROOT": str(OCF_ROOT)}
    done = subprocess.run([str(original), "meta-data"], env=environ, capture_output=True, text=True, check=True)
    theirs = ElementTree.fromstring(done.stdout)
    ours = ElementTree.fromstring(importlib.import_module(f"ocf.{name}").AGENT.metadata())
    for tag in ("parameter", "action"):
        assert {each.get("name") for each in theirs.iter(tag)} <= {each.get("name") for each in ours.iter(tag)}
    required = {each.get("name") for each in ours.iter("parameter") if each.get("required") == "1"}
    assert required <= {each.get("name") for each in theirs.iter("parameter") if each.get("required") == "1"}
