"""Missing agents and missing or unknown parameters are reported before a commit."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from crmd.client import ClientError
from lrmd.systemd import drop_in
from manage.configuration.checks.agents_check import check_agents
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.agents import agent_process, metadata
from manage.resources.agents.metadata import agent_types, providers_of, read_metadata
from tests.unit.crmsh.samples import EMPTY, TWO_NODES

AGENT = """\
#!/bin/sh
echo '<resource-agent name="Own" version="1"><parameters><parameter name="disk" required="1"><shortdesc>The disk'
echo '</shortdesc><content type="string"/></parameter></parameters></resource-agent>'
"""


class NobodyKnows:
    """An executor that has no other agents than this process finds."""

    def metadata(self, agent: str) -> bytes:
        raise ClientError(1, f"no agent {agent}")


class KnowsDumy:
    """An executor with other directories than this process."""

    def metadata(self, agent: str) -> bytes:
        assert agent == "ocf:heartbeat:Dumy"
        return b"<resource-agent name='Dumy'/>"


@pytest.fixture(autouse=True)
def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """A node with one installed agent, ocf:own:Own."""
    script = tmp_path / "ocf/resource.d/own/Own"
    script.parent.mkdir(parents=True)
    script.write_text(AGENT)
    script.chmod(0o755)
    monkeypatch.setenv("OCF_ROOT", str(tmp_path / "ocf"))
    monkeypatch.setenv("PACEKEEPER_RUN_DIR", str(tmp_path / "run"))
    for cached in (agent_process.finder, metadata.read_metadata):
        cached.cache_clear()
    yield
    for cached in (agent_process.finder, metadata.read_metadata):
        cached.cache_clear()


def sentences(*lines: str, base: str = EMPTY) -> list[str]:
    copy = WorkingCopy.from_bytes(base.encode())
    for line in lines:
        copy.enter(line)
    return [f"{report.severity}: {report.sentence()}" for report in check_agents(copy, NobodyKnows())]


def test_installed_and_shipped_agents_are_listed_together() -> None:
    assert {"heartbeat", "own"} <= set(providers_of("ocf"))
    assert agent_types("ocf", "own") == ["Own"]
    assert "IPaddr2" in agent_types("ocf", "pacekeeper")


def test_builtin_metadata_is_read_without_a_subprocess() -> None:
    found = read_metadata("ocf", "heartbeat", "IPaddr2")
    assert found is not None
    assert "ip" in {parameter.name for parameter in found.parameters}


def test_a_misspelt_agent_is_an_error_with_the_nearest_name() -> None:
    assert sentences("primitive y ocf:heartbeat:Dumy") == [
        "error: primitive 'y': there is no agent 'Dumy' on this node; did you mean 'Dummy'?"
    ]


def test_duplicate_unique_parameter_is_rejected() -> None:
    address, mount = "IPaddr2 params ip=192.0.2.10", "Filesystem params directory=/srv fstype=ext4 device=/dev/"
    stop = "op stop timeout=100s"
    assert sentences(f"primitive vip2 ocf:pacekeeper:{address} {stop}", base=TWO_NODES) == [
        "error: primitive 'vip2': ip=192.0.2.10 is also used by vip, but 'ip' must be unique"
    ]
    [told] = sentences(*(f"primitive {name} ocf:pacekeeper:{mount}{name} {stop}" for name in ("sda", "sdb")))
    assert (
        told == "warning: primitive 'sdb': directory=/srv is also used by sda. "
        "Make sure that these resources never run on the same node"
    )


def test_existing_duplicate_is_only_a_warning() -> None:
    copy = WorkingCopy.from_bytes(EMPTY.encode())
    for name in ("one", "two"):
        copy.enter(f"primitive {name} ocf:pacekeeper:IPaddr2 params ip=192.0.2.10 nic=eth0 op stop timeout=100s")
    copy = WorkingCopy.from_bytes(copy.text.encode())
    copy.set_value("one.nic", "eth1")
    assert [report.severity for report in check_agents(copy, None)] == ["warning"]


def test_agent_known_only_to_the_executor_is_accepted() -> None:
    copy = WorkingCopy.from_bytes(EMPTY.encode())
    copy.enter("primitive y ocf:heartbeat:Dumy")
    assert check_agents(copy, KnowsDumy()) == []


def test_misspelt_provider_and_unsupported_class_are_errors() -> None:
    provider, standard = sentences("primitive a ocf:heartbeet:Dummy", "primitive b upstart:nginx")
    assert "there is no provider 'heartbeet' on this node; did you mean 'heartbeat'?" in provider
    assert "the class 'upstart' is not supported" in standard


def test_an_umbrella_unit_whose_member_starts_at_boot_is_warned_of(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As Debian's PostgreSQL: a generator ties each database to postgresql.service, which runs nothing."""
    own, generated = tmp_path / "system", tmp_path / "generator"
    monkeypatch.setenv("SYSTEMD_UNIT_PATH", f"{own}:{generated}")
    for place in (own / "multi-user.target.wants", generated / "db.service.wants"):
        place.mkdir(parents=True)
    (own / "db.service").write_text("[Service]\nType=oneshot\nExecStart=/bin/true\nRemainAfterExit=on\n")
    (own / "db@.service").write_text("[Service]\nExecStart=/usr/bin/db %i\n")
    (generated / "db.service.wants/db@main.service").symlink_to(own / "db@.service")
    timely = "op stop timeout=100s"
    assert sentences(f"primitive a systemd:db@main {timely}") == []
    assert sentences(f"primitive b systemd:db {timely}") == []
    (own / "multi-user.target.wants/db@main.service").symlink_to(own / "db@.service")
    assert sentences(f"primitive b systemd:db {timely}") == [
        "warning: primitive 'b': db does not stop or monitor the units that also start at boot: db@main. "
        "To include them in the resource, run 'systemctl disable db@main' on every node",
    ]
    (own / "db@.service").write_text("[Unit]\nPartOf=db.service\n[Service]\nExecStart=/usr/bin/db %i\n")
    assert sentences(f"primitive b systemd:db {timely}") == []


def with_units(directory: Path, monkeypatch: pytest.MonkeyPatch, units: dict[str, str]) -> None:
    """A node that systemd runs; what begins with `->` is a link."""
    monkeypatch.setenv("SYSTEMD_UNIT_PATH", str(directory))
    monkeypatch.setattr(drop_in, "UNITS", directory)
    for name, text in units.items():
        (directory / name).parent.mkdir(exist_ok=True)
        if text.startswith("->"):
            (directory / name).symlink_to(directory / text.removeprefix("->"))
        else:
            (directory / name).write_text(text)


def test_an_alias_that_needs_an_enabled_unit_is_warned_of(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with_units(tmp_path, monkeypatch, {"web.service": "[Install]\nAlias=www.service\n", "www.service": "->web.service"})
    (found,) = sentences("primitive a systemd:www")
    assert "only while web is enabled. Use the agent systemd:web instead" in found


@pytest.mark.parametrize("setting", ["OnBootSec", "OnStartupSec"])
def test_a_new_timer_that_counts_from_the_boot_is_rejected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, setting: str
) -> None:
    with_units(tmp_path, monkeypatch, {"daily.timer": f"[Timer]\n{setting}=1min\nOnUnitActiveSec=1d\n"})
    (found,) = sentences("primitive a systemd:daily.timer")
    assert found.startswith(f"error: primitive 'a': daily.timer has {setting}=")
    assert "OnCalendar=" in found
    copy = WorkingCopy.from_bytes(EMPTY.encode())
    copy.enter("primitive a systemd:daily.timer")
    assert [each.severity for each in check_agents(WorkingCopy(copy.cib), None, whole=True)] == ["warning"]
    with_units(tmp_path, monkeypatch, {"daily.timer.d/override.conf": "[Timer]\nOnCalendar=\nOnCalendar=daily\n"})
    assert sentences("primitive a systemd:daily.timer") == []


def test_an_enabled_unit_causes_no_warning(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    enabled = {"nginx.service": "[Service]\n", "multi-user.target.wants/nginx.service": "->nginx.service"}
    with_units(tmp_path, monkeypatch, enabled)
    assert sentences("primitive a systemd:nginx", "primitive b ocf:pacekeeper:nginx") == []


def test_short_stop_timeout_gives_a_warning(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SYSTEMD_UNIT_PATH", str(tmp_path))
    (tmp_path / "web.service").write_text("[Service]\n")
    assert sentences("primitive a systemd:web") == []
    assert sentences("op_defaults timeout=1min", "primitive a systemd:web") == [
        "warning: primitive 'a': op_defaults sets the stop timeout to 1min, but the agent advises 100s. "
        "If a stop times out, the node is fenced. Apply the advised timeouts: run 'crm configure default-timeouts a'"
    ]
    assert sentences("op_defaults timeout=1min", "primitive a systemd:web op stop timeout=30s") == []
    assert sentences("op_defaults timeout=2min", "primitive a systemd:web") == []


def test_a_missing_parameter_is_an_error_and_an_unknown_one_a_warning() -> None:
    assert sentences("primitive d ocf:own:Own params dsk=/dev/sdb trace_ra=1") == [
        "error: primitive 'd': the agent needs the parameter 'disk' (The disk)",
        "warning: primitive 'd': the agent does not know the parameter 'dsk'; did you mean 'disk'?",
    ]


BOTH_NAMES = """\
#!/bin/sh
echo '<resource-agent name="Own" version="1"><parameters>'
echo '<parameter name="ip" required="1" obsoletes="ipaddr"><content type="string"/></parameter>'
echo '<parameter name="ipaddr" required="1" deprecated="1"><content type="string"/></parameter>'
echo '<parameter name="size" required="1"><content type="string"/></parameter>'
echo '<parameter name="length" required="1"><deprecated><replaced-with name="size"/></deprecated></parameter>'
echo '</parameters></resource-agent>'
"""
"""As the agents of Debian's fence-agents tell the present and the older name of a parameter, and as OCF 1.1 does."""


@pytest.mark.parametrize("given", ["ip=192.0.2.1 size=1", "ipaddr=192.0.2.1 length=1"])
def test_either_alias_satisfies_a_required_parameter(tmp_path: Path, given: str) -> None:
    (tmp_path / "ocf/resource.d/own/Own").write_text(BOTH_NAMES)
    assert sentences(f"primitive d ocf:own:Own params {given}") == []
    assert sentences("primitive d ocf:own:Own params ip=192.0.2.1") == [
        "error: primitive 'd': the agent needs the parameter 'size' (string)"
    ]


def test_parameters_may_come_from_the_template() -> None:
    assert sentences("rsc_template t ocf:own:Own params disk=/dev/sdb", "primitive d @t") == []


def test_unchanged_resources_are_not_checked() -> None:
    base = TWO_NODES.replace('type="Dummy"', 'type="Gone"')
    assert sentences("property no-quorum-policy=stop", base=base) == []
