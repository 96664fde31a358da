"""The command that `crm cluster health` prints for an unusable ticket lets the dependent resource start."""

import re

import pytest

from tests.unit.crmsh.destinations import destinations_of
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run

ONE_NODE = re.sub(r'<\w+ [^>]*"beta"[^>]*/>', "", TWO_NODES)


@pytest.mark.parametrize(
    ("steps", "expected"),
    [((), "grant"), (("grant", "revoke"), "grant"), (("grant", "standby"), "activate")],
)
def test_the_printed_command_lets_the_resource_start(steps, expected, tmp_path):
    cib = tmp_path / "cib.xml"
    cib.write_text(ONE_NODE.replace("</constraints>", '<rsc_ticket id="t" rsc="db" ticket="east"/></constraints>'))
    assert not run(cib, *(f"site ticket {step} east" for step in steps), force=True).failed
    assert destinations_of(cib.read_bytes(), "db") == []

    (line,) = (each for each in run(cib, "cluster health").out.splitlines() if "crm site ticket" in each)
    (command,) = re.findall(r"run 'crm (.+)'$", line)
    assert command == f"site ticket {expected} east"
    assert ("corrupt data" in line) == (expected == "grant")
    assert not run(cib, command, force=expected == "grant").failed  # A grant asks for confirmation.

    assert destinations_of(cib.read_bytes(), "db") == ["alpha"]
    assert "east" not in run(cib, "cluster health").out.replace("at least", "")
