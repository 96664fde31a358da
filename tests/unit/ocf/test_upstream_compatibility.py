"""Built-in agents accept the configurations of the upstream agents that they replace."""

import importlib
import os
import subprocess
from xml.etree import ElementTree

import pytest

from ocf import PROVIDERS
from tests.lab.agent_room import UPSTREAM as OCF_ROOT

WITHOUT_UPSTREAM = ("ipvs", "postgresql", "routing", "track", "vmac")
OTHER_DEFAULTS = {"check_link_status", "lvs_ipv6_addrlabel", "httpd", "preferred_lft"}
"""The first two keep the behaviour of released clusters. Upstream's nginx agent declares Apache's path."""


@pytest.mark.parametrize("name", [name for name in PROVIDERS if name not in WITHOUT_UPSTREAM])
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
    for each in theirs.iter("parameter"):
        own = ours.find(f".//parameter[@name='{each.get('name')}']")
        defaults = [side.find("content").get("default") for side in (own, each)]
        if all(defaults) and each.get("name") not in OTHER_DEFAULTS:
            assert defaults[0] == defaults[1], each.get("name")
        if name in ("Dummy", "Filesystem", "IPaddr2"):
            for flag in ("required", "unique"):
                assert own.get(flag) == each.get(flag, "0"), each.get("name")
