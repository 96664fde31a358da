"""`configure operations` shows the timeouts and monitors in effect, and `default-timeouts` restores the defaults."""

import pytest

from tests.unit.crmd.stack import cib
from tests.unit.crmsh.shell import run

MOUNT = "configure primitive fs ocf:pacekeeper:Filesystem device=/dev/sdb1 directory=/srv fstype=ext4"
REPORTED = (
    '<status><node_state id="1" uname="n1"><lrm id="1"><lrm_resources>'
    '<lrm_resource id="db" class="systemd" type="db" advice="start=100 stop=910 monitor=100"/>'
    "</lrm_resources></lrm></node_state></status>"
)


@pytest.fixture
def path(tmp_path):
    path = tmp_path / "cib.xml"
    path.write_text(cib().replace("<status/>", REPORTED))
    return path


def operations(path, name):
    return [line.strip() for line in run(path, f"configure operations {name}").out.splitlines()[1:]]


def test_a_bare_primitive_shows_its_agents_advice(path):
    assert run(path, MOUNT, "verify").err == ""
    assert operations(path, "fs") == [
        "default monitor every 20s: timeout 40s (advised)",
        "start: timeout 60s (advised)",
        "stop: timeout 60s (advised)",
    ]


def test_configured_values_take_precedence(path):
    run(path, f"{MOUNT} op monitor enabled=false op start timeout=2min", "configure op_defaults timeout=30s")
    assert operations(path, "fs") == [
        "monitor: disabled",
        "start: timeout 2min (configured)",
        "stop: timeout 30s (op_defaults); the default is 60s",
    ]


def test_the_promoted_role_gets_a_copy_of_the_monitor(path):
    run(path, "configure primitive a ocf:pacekeeper:Stateful op monitor interval=5s timeout=1min")
    run(path, "configure clone c a meta promotable=true")
    assert "default monitor every 4s when Promoted: timeout 1min (configured)" in operations(path, "a")


def test_default_timeouts_leave_a_probed_unit_its_own_timeouts(path):
    run(path, "configure primitive db systemd:db op stop timeout=100s", "configure default-timeouts db")
    assert "stop: timeout 910s (advised)" in operations(path, "db")
    run(path, "configure op_defaults timeout=2min", "configure default-timeouts db")
    assert "stop: timeout 910s (configured)" in operations(path, "db")


def test_default_timeouts_write_the_advice_that_no_node_has_reported(path):
    run(path, f"{MOUNT} op stop timeout=5s", "configure default-timeouts fs")
    assert {"start: timeout 60s (configured)", "stop: timeout 60s (configured)"} < set(operations(path, "fs"))
