"""`crm configure apply` rejects files whose impact is too large, and its errors hide secrets."""

from unittest.mock import Mock

import pytest

from cib.errors import CibError
from cib.tree.xml import parse_xml, to_text
from crmd.client_errors import NotConnected
from ipc.tool_error import Failure
from manage.configuration.apply.procedure import ApplyRun
from manage.state.simulation.cluster_plan import ClusterPlan
from tests.unit.crmsh.configuration.test_apply import SITE, Site
from tests.unit.crmsh.shell import run

pytestmark = pytest.mark.slow
RESTARTING = SITE.replace("fake=1", "fake=2")


@pytest.fixture
def running(tmp_path):
    site = Site(tmp_path)
    site.changes(SITE)
    site.cib.write_text(to_text(ClusterPlan(parse_xml(site.cib.read_bytes()), 1_700_000_000).final_cib))
    return site


@pytest.mark.parametrize("check", ["", "--check"])
def test_only_named_resources_may_be_interrupted(running, check):
    assert "would restart db" in running.rejects(RESTARTING, f"{check} --may-interrupt=")
    error = running.rejects(RESTARTING, f"{check} --may-interrupt db")
    assert ("would restart web" in error, "would restart db" in error) == (True, False)
    assert "did you mean 'site'" in running.rejects(RESTARTING, f"{check} --may-interrupt db,sit")
    assert not running.apply(RESTARTING, f"{check} --may-interrupt db,site").failed


@pytest.mark.parametrize("error", [CibError("the CIB is too large"), NotConnected("the connection was lost")])
def test_unknown_service_state_causes_no_rollback(error):
    watch = Mock()
    watch.wait.side_effect = error
    with pytest.raises(Failure) as caught:
        ApplyRun(Mock(), Mock(), Mock(rollback=True), Mock())._verify(Mock(), watch)  # noqa: SLF001
    assert caught.value is error


def test_tag_permits_only_its_current_members(running):
    tag = "tag shop db site\n"
    running.rejects(RESTARTING + tag, "--may-interrupt shop")
    running.changes(SITE + tag, "--may-interrupt=")
    running.changes(RESTARTING + tag, "--may-interrupt shop")


def test_removal_counts_as_an_interruption(running):
    assert "would stop web" in running.rejects(SITE.replace("web", "www"), "--check --stop-removed --may-interrupt db")


def test_file_of_another_cluster_needs_force(running):
    name = "property cluster-name=staging\n"
    for options in ("", "--check"):
        assert "changes resources (db), but this cluster is named shop" in running.rejects(RESTARTING + name, options)
    assert not running.apply(RESTARTING + name, "--check", force=True).failed
    running.changes(SITE + name)


def test_check_of_a_saved_cib_gives_the_verdict_of_a_cluster(running, monkeypatch):
    address = "primitive {} ocf:pacekeeper:IPaddr2 {}=192.0.2.10\n".format
    assert "has errors" in running.rejects(SITE + address("a", "ipp"), "--check")
    assert "has errors" in running.rejects(SITE + address("a", "ip") + address("b", "ip"), "--check")
    assert not running.apply(SITE + "primitive a ocf:site:Elsewhere\n", "--check").failed
    monkeypatch.setattr("manage.configuration.apply.impact_limits.CONFIGURATION_BYTES_MAX", 100)
    assert "the limit is" in running.rejects(RESTARTING, "--check")


@pytest.mark.parametrize(
    "line",
    [
        'primitive a Dummy params password="hush op monitor interval=10s',
        "primitive a Dummy params password='hush op hush",
        'primitive a Dummy params user="me password=hush',
        'primitive a Dummy params password=hush"hush op monitor',
        "primitive a Dummy params password = hush",
        "primitive a Dummy params password=hush #hush",
        "primitive a Dummy params password=<hush hush>",
        "primitive a Dummy params password=“hush hush”",
        "primitive a Dummy params password=hush op",
        "primitive a password=hush",
        'primitive a Dummy params url="ftp://me:hush@example.org',
        "password=hush",
        'xml <nvpair name="password" value="a&hush;"/>',
        'set a.password "hush',
    ],
)
def test_syntax_error_hides_the_password(tmp_path, line):
    site = Site(tmp_path)
    for ran in (site.apply(f"{line}\n"), run(site.cib, f"configure {line}")):
        assert ran.failed
        assert "hush" not in ran.out + ran.err


def test_xml_error_hides_the_password(tmp_path):
    assert "hush" not in Site(tmp_path).rejects('<cib><nvpair name="password" value="a&hush;"/></cib>')


def test_error_after_a_password_is_still_shown(tmp_path):
    *_, line, carets = Site(tmp_path).rejects("primitive a Dummy password=hush-hush-hush op monitor =5\n").splitlines()
    assert line[carets.index("^") :] == "=5"
