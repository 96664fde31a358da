"""The read-only checks of a passive node, on files in a temporary directory."""

import math

import pytest

from ipc.system import read_only_process
from lrmd.systemd.resource_units import units_of
from manage.health.failover_readiness import servers
from manage.health.failover_readiness.local_checks import check_local_node
from manage.health.failover_readiness.node_facts import NodeFacts
from manage.health.failover_readiness.requirements import Requirements
from manage.health.failover_readiness.units import check_unit
from manage.state.status.conditions import cluster_of
from tests.unit.manage.failover_readiness.certificates import certificate_and_key
from tests.unit.manage.failover_readiness.test_readiness import NOW, document_of


def checked(text, deadline=math.inf):
    cluster, facts = cluster_of(document_of(f"node n2\n{text}"), NOW), NodeFacts()
    for part in check_local_node(cluster, cluster.nodes[0], deadline):
        facts.add(part)
    return {
        name: [(one.kind, one.certainty) for one in each.unmet if one.kind != "port"]
        for name, each in facts.resources.items()
    }


def test_only_what_the_failover_cannot_provide_is_missing(tmp_path):
    (tmp_path / "link").symlink_to(tmp_path / "shared")
    text = f"""
primitive volume ocf:nobody:LVM-activate
primitive fs ocf:pacekeeper:Filesystem params device=/dev/absent/data directory={tmp_path}/shared
primitive shared ocf:pacekeeper:anything params binfile={tmp_path}/link/server
group service volume fs shared
primitive disk ocf:pacekeeper:Filesystem params device=/dev/absent/other directory={tmp_path}/other
primitive local ocf:pacekeeper:anything params binfile={tmp_path}/server
primitive ip ocf:pacekeeper:IPaddr2 params ip=192.0.2.1 nic=absent0
primitive locked ocf:pacekeeper:Dummy params fake=lrm://
primitive db ocf:pacekeeper:postgresql params pgdata={tmp_path}/not-cloned-yet
"""
    assert checked(text) == {
        "volume": [("agent", "certain")],
        "fs": [("device", "not-checked")],
        "shared": [("shared-storage", "not-checked")],
        "disk": [("device", "certain")],
        "local": [("program", "if-different")],
        "ip": [("interface", "certain")],
        "locked": [("secret", "certain")],
        "db": [],
    }
    assert checked(text, deadline=0) == {}


@pytest.mark.parametrize(("encoding", "end"), [("utf-8", "\n"), ("utf-8-sig", "\r\n"), ("latin-1", "\r")])
def test_certificates_are_found_through_includes(tmp_path, encoding, end):
    (tmp_path / "old.pem").write_bytes(b"".join(reversed(certificate_and_key(days=-1))))
    (tmp_path / "main.conf").write_text("include *.conf;\n# é ssl_certificate x;\n", encoding, newline=end)
    (tmp_path / "site.conf").write_text('server { ssl_certificate "old.pem"; ssl_certificate_key $name; }')
    needs = Requirements({}, lambda _: "")
    servers.check_nginx(needs, ["nginx", "-c", f"{tmp_path}/main.conf"], is_passive=False)
    assert [(each.kind, each.subject) for each in needs.facts.unmet] == [("certificate", f"{tmp_path}/old.pem")]


@pytest.mark.parametrize("has_landlock", [True, False])
def test_a_configuration_test_cannot_write(tmp_path, monkeypatch, has_landlock):
    if not has_landlock:
        monkeypatch.setattr(read_only_process, "_CREATE_RULESET", -1)
    script = tmp_path / "nginx"
    script.write_text(text := 'echo more >>"$0"; rm -f "$0"; mkdir "$0.d"; touch "$0.pid"')
    needs = Requirements({}, lambda _: "")
    servers.check_nginx(needs, ["/bin/sh", str(script)], is_passive=True)
    assert [each.read_text() for each in tmp_path.iterdir()] == [text]
    assert [each.certainty for each in needs.facts.unmet] == ["not-checked"]


def test_optional_parts_of_a_unit_may_be_missing():
    unit = {
        "LoadState": ["loaded"],
        "User": ["absent"],
        "BindReadOnlyPaths": ["/dev/log:/var/lib/app/dev/log:rbind"],
        "DynamicUser": ["yes"],
        "EnvironmentFiles": ["/absent/optional (ignore_errors=yes)", "/absent/required (ignore_errors=no)"],
        "ExecStartPre": ["{ path=/absent/pre ; argv[]=/absent/pre ; ignore_errors=yes ; pid=0 }"],
        "ExecStart": ["{ path=/absent/app ; argv[]=/absent/app -x ; ignore_errors=no ; pid=0 }"],
    }
    check_unit(needs := Requirements({}, lambda _: ""), "app.service", unit, is_passive=True)
    assert [each.subject for each in needs.facts.unmet] == ["/absent/required", "/absent/app"]


def test_an_earlier_unit_does_not_excuse_a_missing_certificate():
    needs = Requirements({}, lambda _: "shop")
    needs.certificate("/etc/haproxy/absent.pem")
    needs.file("/srv/generated")
    assert [each.certainty for each in needs.facts.unmet] == ["if-different", "not-checked"]


@pytest.mark.parametrize(
    ("standard", "name", "unit"),
    [("service", "a.service", "a.service"), ("service", "a.timer", "a.timer"), ("service", "a.sh", "a.service"),
     ("lsb", "a.timer", "a.timer.service")],
)  # fmt: skip
def test_a_service_name_is_resolved_as_by_the_executor(standard, name, unit):
    assert units_of(standard, name) == [unit]
