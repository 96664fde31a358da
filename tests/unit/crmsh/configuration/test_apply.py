"""`crm configure apply` on CIB files, and the values that `load` keeps."""

import json
import time
from pathlib import Path

import pytest

from cib.tree.xml import parse_xml, to_text
from manage.cib_backend import FileBackend
from manage.state.simulation.cluster_plan import ClusterPlan
from tests.unit.crmsh.shell import Ran, run

pytestmark = pytest.mark.slow

CLUSTER = """\
<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1"
     dc-uuid="1">
  <configuration>
    <crm_config><cluster_property_set id="cib-bootstrap-options">
      <nvpair id="o1" name="cluster-name" value="shop"/><nvpair id="o2" name="last-node-id" value="2"/>
    </cluster_property_set></crm_config>
    <nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes><resources/><constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
"""
SITE = """\
primitive db Dummy params fake=1 op monitor interval=10s
primitive vip Dummy
primitive web Dummy
group site vip web
order db-first Mandatory: db site
property stonith-enabled=false
"""


class Site:
    """A CIB file and the file that is applied to it."""

    def __init__(self, directory: Path) -> None:
        self.cib, self.file = directory / "cib.xml", directory / "site"
        self.cib.write_text(CLUSTER)

    def crm(self, *lines: str) -> Ran:
        ran = run(self.cib, *lines)
        assert not ran.failed, ran.err
        return ran

    def apply(self, text: str, options: str = "", **how) -> Ran:
        self.file.write_text(text)
        return run(self.cib, f"configure apply {options} {self.file}", **how)

    def changes(self, text: str, options: str = "") -> Ran:
        ran = self.apply(text, options)
        assert (ran.failed, ran.out.splitlines()[-1:]) == (False, ["changed"]), ran.err
        self.matches(text, options)
        return ran

    def matches(self, text: str, options: str = "") -> Ran:
        before, ran = self.cib.read_text(), self.apply(text, options)
        assert (ran.failed, ran.out) == (False, "unchanged\n"), ran.out + ran.err
        assert ran.cib == before
        return ran

    def rejects(self, text: str, options: str = "", **how) -> str:
        before, ran = self.cib.read_text(), self.apply(text, options, **how)
        assert (ran.failed, ran.cib) == (True, before)
        return ran.err

    def show(self, terms: str = "") -> str:
        return self.crm(f"configure show {terms}").out

    def start(self) -> None:
        self.cib.write_text(to_text(ClusterPlan(parse_xml(self.cib.read_text()), int(time.time())).final_cib))


@pytest.fixture
def site(tmp_path: Path) -> Site:
    made = Site(tmp_path)
    made.changes(SITE)
    return made


def test_drift_is_found_and_corrected(site: Site) -> None:
    clean = site.show()
    drifted = site.crm("configure property no-quorum-policy=ignore", "configure primitive stray Dummy").cib
    checked = site.apply(SITE, "--check")
    assert "-\tno-quorum-policy=ignore" in checked.out
    assert (checked.cib, checked.out.splitlines()[-1]) == (drifted, "changed")
    site.changes(SITE)
    assert site.show() == clean
    assert "cluster-name=shop" in clean
    assert "last-node-id=2" in clean


@pytest.mark.parametrize(
    ("command", "state"),
    [
        ("resource stop db", "target-role=Stopped of db"),
        ("resource unmanage site", "is-managed=false of site"),
        ("resource maintenance db on", "maintenance=true of db"),
        ("configure property maintenance-mode=true", "maintenance-mode=true of the cluster"),
        ("node standby n1", "standby=on of n1"),
        ("resource ban db n2", "the constraint cli-ban-db-on-n2 of db"),
    ],
)
def test_operator_state_is_kept_until_it_is_discarded(site: Site, command: str, state: str) -> None:
    site.crm(command)
    edited = SITE.replace("fake=1", "fake=2") + "node n1 attributes rack=a\nproperty batch-limit=5\n"
    site.matches(SITE)
    site.changes(edited)
    assert f"keeping {state}" in site.matches(edited).err
    assert f"removes or overrides {state}" in site.changes(edited, "--discard-operator-state").err
    assert site.matches(edited).err == ""


def test_a_file_overrides_operator_state_and_takes_back_only_its_own(site: Site) -> None:
    stopped, started = (SITE.replace("fake=1", f"fake=1 meta target-role={role}") for role in ("Stopped", "Started"))
    site.changes(stopped)
    site.changes(SITE)
    assert "target-role" not in site.show()
    site.crm("resource stop db")
    assert "overrides target-role=Stopped of db" in site.changes(started, "--discard-operator-state").err
    site.crm("resource stop db")
    assert "keeping target-role=Stopped of db" in site.matches(SITE).err


@pytest.mark.parametrize(
    ("command", "text"),
    [
        ("resource stop db", SITE.replace("fake=1", "fake=1 meta target-role=Started")),
        ("node standby n1", f"{SITE}node n1 attributes standby=off\n"),
        ("configure property maintenance-mode=true", f"{SITE}property maintenance-mode=false\n"),
    ],
    ids=["stop", "standby", "maintenance"],
)
def test_an_export_does_not_end_the_work_of_an_operator(site: Site, command: str, text: str) -> None:
    site.changes(text)
    site.crm(command)
    assert "which an operator has set" in site.rejects(text)


def test_a_file_removes_a_resource_that_an_operator_has_stopped(site: Site) -> None:
    site.crm("configure primitive old Dummy", "resource stop old")
    site.changes(SITE)


def test_an_earlier_start_of_a_member_does_not_defeat_the_file(site: Site) -> None:
    site.crm("resource start web")
    assert site.matches(SITE).err == ""
    site.changes(SITE.replace("vip web", "vip web meta target-role=Stopped"))
    assert "Started" not in site.show()


def test_state_that_a_member_loses_by_leaving_its_group_is_reported(site: Site) -> None:
    site.crm("resource ban site n1", "resource stop site")
    text = SITE.replace("vip web", "vip").replace("web Dummy", "web Dummy meta target-role=Started")
    ran = site.apply(text, force=True)
    assert "overrides the constraint cli-ban-site-on-n1 of web" in ran.err
    assert "overrides target-role=Stopped of web" in ran.err


def test_operator_state_that_overrides_a_default_of_the_file_is_listed(site: Site) -> None:
    site.crm("resource unmanage site", "resource manage site")
    assert "keeping is-managed=true of site" in site.changes(SITE + "rsc_defaults more: is-managed=false\n").err


def test_members_of_a_renamed_group_stay_stopped(site: Site) -> None:
    site.crm("resource stop site")
    site.changes(SITE.replace("site", "shop"))
    assert site.show("vip web").count("target-role=Stopped") == 2


def test_kept_values_are_masked_by_the_obscure_pattern(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("crmsh.levels.framework.command_framework.ShellSession.obscured", ("pin",))
    site.crm("node attribute n1 set pin 4711")
    assert "keeping pin=****** of n1" in site.matches(SITE).err


def test_a_secret_survives_even_a_discard(site: Site) -> None:
    site.crm("resource param db set passwd lrm://")
    ran = site.changes(SITE.replace("params fake=1", ""), "--discard-operator-state")
    assert "keeping the secret passwd of db" in ran.err
    assert "lrm://" in ran.cib


@pytest.mark.parametrize("form", ["", "xml", "json"])
def test_an_old_export_does_not_restore_replication_state(site: Site, form: str) -> None:
    site.crm("node attribute n1 set db-data-status LATEST", "configure property redis_replication: db_REPL_INFO=n1")
    export = site.show(form)
    site.crm("node attribute n1 set db-data-status DISCONNECT", "configure property redis_replication: db_REPL_INFO=n2")
    assert "db-data-status=LATEST of n1 in the file is ignored" in site.matches(export).err


def test_only_node_attributes_from_a_file_are_removed(site: Site) -> None:
    site.changes(SITE + "node 7: n1 attributes rack=a\n")
    site.crm("node attribute n1 set agent-state x")
    assert "keeping agent-state=x of n1" in site.changes(SITE).err
    assert site.show("type:node") == "node 1: n1 \\\n\tattributes agent-state=x\nnode 2: n2\n"


def test_a_drill_keeps_its_attribute_set_to_itself(site: Site) -> None:
    pairs = '<nvpair id="d" name="drill" value="x"/><nvpair id="s" name="standby" value="yes"/>'
    node = f'<node id="1" uname="n1"><instance_attributes id="drill-1">{pairs}</instance_attributes></node>'
    site.cib.write_text(site.cib.read_text().replace('<node id="1" uname="n1"/>', node))
    after = site.changes(SITE + "node n1 attributes rack=a standby=off\n", "--discard-operator-state").cib
    assert parse_xml(after).xpath("//*[@id='drill-1']/*/@id") == ["d", "s"]
    assert '"off"' not in after


def test_a_rolling_restart_keeps_the_standby_of_another_node(site: Site) -> None:
    site.crm("node attribute n1 set rolling-restart x", "node attribute n2 set standby yes")
    site.matches(SITE + "node n2 attributes standby=off\n", "--discard-operator-state")


DRBD = SITE + "primitive disk Stateful\nclone disks disk meta promotable=true\n"
DRBD_FENCE = "location drbd-fence-by-handler-r0-disks disks rule $role=Promoted -inf: #uname ne {}"


@pytest.mark.parametrize("in_file", ["", DRBD_FENCE.format("n2")], ids=["omitted", "outdated"])
@pytest.mark.parametrize(
    "command", ["apply", "apply --discard-operator-state", "load replace", "load push", "load update"]
)
def test_a_file_cannot_allow_the_promotion_of_an_outdated_drbd_peer(site: Site, command: str, in_file: str) -> None:
    site.changes(DRBD)
    site.crm(f"configure {DRBD_FENCE.format('n1')}")
    site.file.write_text(DRBD + in_file)
    after = site.crm(f"configure {command} {site.file}").cib
    assert parse_xml(after).xpath("//rsc_location[@rsc='disks']//@value") == ["n1"]


def test_apply_does_not_restore_a_drbd_fence_after_the_resynchronisation(site: Site) -> None:
    site.changes(DRBD)
    site.matches(DRBD + DRBD_FENCE.format("n1"))


def test_only_the_fence_device_of_a_removed_node_needs_no_stop(site: Site) -> None:
    needed, obsolete = (f"primitive fence-{name} stonith:fence_none pcmk_host_list={name}\n" for name in ("n2", "n3"))
    site.apply(SITE + needed + obsolete, force=True)
    site.start()
    assert "fence-n2 is running" in site.rejects(SITE + obsolete)
    site.changes(SITE + needed)


def test_renaming_a_clone_keeps_its_drbd_fence(site: Site) -> None:
    site.changes(DRBD)
    site.crm(f"configure {DRBD_FENCE.format('n1')}")
    assert "the constraint drbd-fence-by-handler-r0-disks" in site.changes(DRBD.replace("disks", "mirror")).err
    assert "location drbd-fence-by-handler-r0-disks mirror" in site.show()


def test_a_remote_node_gets_no_vote(site: Site) -> None:
    site.changes(SITE + "primitive far ocf:pacemaker:remote\nnode far attributes rack=b\n")
    assert "node far:remote" in site.show()


@pytest.mark.parametrize("form", ["", "json"])
def test_masked_passwords_keep_their_values_and_are_never_stored(site: Site, form: str) -> None:
    sets = "params 2: rule #uname eq n1 passwd=hush1 params 1: passwd=hush2 meta note=original"
    assert "hush" not in site.changes(SITE.replace("params fake=1", sets)).out
    export = site.show(form)
    assert "hush" not in export
    site.matches(export)
    after = site.changes(export.replace("original", "edited")).cib
    assert parse_xml(after).xpath("//*[@name='passwd']/@value") == ["hush1", "hush2"]
    assert "'other': passwd is masked" in site.rejects(export.replace("db", "other"))


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("# nothing\n", "contains no objects"),
        (SITE + "primitve x Dummy\n", "site:7:"),
        (SITE + "location l missing 5: n1\n", "site:7:"),
        (SITE + "primitive db Dummy\n", "site:7: 'db' is defined twice"),
        (SITE + "node elsewhere\n", "site:7: node elsewhere is not in the cluster"),
        (SITE + "node n1:remote\n", "site:7: the type of node n1 cannot be changed"),
        ("<configuration><crm_config/><nodes/><constraints/></configuration>", "expected one section <resources>"),
        (CLUSTER.replace("<resources/>", "<resources/><tagz/>"), "site:7: unknown section <tagz>"),
        ("[]", "expected a non-empty array"),
        ('[{"kind": "group",\n', "site:2:1: invalid JSON"),
        ('[\n{"kind": "grup", "id": "g"}]', "site:2: object g: 'kind' has the unknown value 'grup'"),
        ('[{"kind": "group", "id": "g", "members": ["g"]}]', "'g' cannot be a member"),
        ('[{"kind": "group", "id": "g", "id": "h"}]', "'id' occurs twice"),
        ('[{"kind": "primitive", "id": "p", "parms": {}}]', "'parms' is an object"),
    ],
)
def test_a_bad_file_changes_nothing(site: Site, text: str, message: str) -> None:
    assert message in site.rejects(text)


def test_running_resources_are_removed_only_on_request_and_unmanaged_ones_are_not(site: Site) -> None:
    site.start()
    renamed = SITE.replace("db", "sql")
    assert "db is running but not in the new configuration" in site.rejects(renamed)
    assert "--stop-removed" in site.rejects(renamed, "--check")
    assert "cannot stop db" in site.rejects(renamed, "--stop-removed")
    plan = site.apply(renamed, "--check --stop-removed").out
    assert plan.index("will stop db") < plan.index("will start sql")
    site.crm("resource unmanage db")
    assert "cannot remove resources that are unmanaged" in site.rejects(renamed, "--stop-removed")


def test_a_resource_in_maintenance_may_have_been_started_by_hand(site: Site) -> None:
    site.crm("resource maintenance db on")
    assert "unknown state: db" in site.rejects(SITE.replace("db", "sql"), "--stop-removed")


def test_check_predicts_restarts_outages_and_lost_redundancy(site: Site) -> None:
    site.start()
    restart = site.apply(SITE.replace("db Dummy params", "db Dummy params state=/run/x"), "--check")
    assert "will restart db on n1" in restart.out
    assert "the loss of" not in restart.err
    pinned = site.apply(SITE + "location l db -inf: n1\n", "--check")
    assert "will move db from n1 to n2" in pinned.out
    assert "the loss of n2 would leave db, site down" in pinned.err
    site.crm("node standby n2")
    assert "db would be down" in site.apply(SITE + "location l db rule -inf: defined #uname\n", "--check").err


@pytest.mark.parametrize(
    "line",
    [
        "primitive x Dummy meta target-role=Stopped\ncolocation c inf: db x",
        "primitive x Dummy meta target-role=Stopped\norder o Mandatory: x db",
        "primitive x Dummy meta target-role=Stopped\nprimitive y Dummy\ngroup g x y",
        "rsc_ticket t berlin: db",
        "property maintenance-mode=true",
        "property stop-all-resources=true",
        "rsc_defaults is-managed=false",
        "primitive x Dummy meta maintenance=true",
        "primitive x Stateful\nclone m x meta promotable=true target-role=Unpromoted\ncolocation c inf: db m:Promoted",
        "primitive x Dummy\nclone xs x\nnode n1 attributes standby=on\nnode n2 attributes standby=on",
        "bundle b podman image=i meta target-role=Stopped\norder o Mandatory: b db",
        "node n1 attributes standby=on\nlocation l db -inf: n2",
    ],
)
def test_an_intended_stop_is_no_outage(site: Site, line: str) -> None:
    ran = site.apply(f"{SITE}{line}\n", "--check")
    assert not ran.failed
    assert "be down" not in ran.err


@pytest.mark.parametrize(
    ("line", "resource"),
    [
        ("property stonith-enabled=true", "db"),
        ("primitive x stonith:fence_none\nlocation l x rule -inf: defined #uname", "x"),
        ("bundle x podman image=i\nlocation l x rule -inf: defined #uname", "x"),
        ("primitive x Dummy\nclone xs x\nlocation l xs rule -inf: defined #uname", "x"),
    ],
)
def test_a_resource_that_cannot_start_is_an_outage(site: Site, line: str, resource: str) -> None:
    assert f"{resource} would be down" in site.apply(f"{SITE}{line}\n", "--check", force=True).err


@pytest.mark.parametrize(
    "parent", ["clone c x meta globally-unique=true", "bundle c podman image=i network control-port=3122 primitive x"]
)
def test_a_running_resource_stops_before_its_instances_are_replaced(site: Site, parent: str) -> None:
    plain = SITE + "primitive x Dummy\n"
    site.changes(plain)
    site.start()
    assert "x is running" in site.rejects(plain + parent)
    plan = site.apply(plain + parent, "--check --stop-removed").out
    assert plan.index("will stop x") < plan.index("will start x")
    site.changes(plain + "clone c x")


def test_a_running_bundle_is_not_removed(site: Site) -> None:
    site.changes(SITE + "bundle box podman image=i\n")
    site.start()
    assert "box is running" in site.rejects(SITE)
    assert "will stop box-podman-0" in site.apply(SITE, "--check --stop-removed").out


def test_a_syntax_error_shows_no_password(site: Site) -> None:
    assert "hush" not in site.rejects(SITE + "primitive x Dummy params passwd=hush op\n")


class Raced(FileBackend):
    """Runs another client's command just before the first write."""

    def __init__(self, site: Site, command: str) -> None:
        super().__init__(str(site.cib))
        self._site, self._commands = site, [command]

    def apply(self, requests, force=False):
        if self._commands:
            self._site.crm(self._commands.pop())
        return super().apply(requests, force)


def test_a_concurrent_edit_is_a_conflict(site: Site) -> None:
    ran = site.apply(SITE.replace("fake=1", "fake=2"), backend=Raced(site, "resource param db set fake 3"))
    assert ran.failed
    assert "another client changed primitive db" in ran.err
    assert "fake=3" in site.show()


def test_concurrent_operator_state_is_kept(site: Site) -> None:
    ran = site.apply(SITE + "clone dbs db\n", backend=Raced(site, "resource stop db"))
    assert not ran.failed, ran.err
    assert "target-role=Stopped" in site.show("db dbs")


def test_a_user_with_a_partial_view_cannot_apply(site: Site) -> None:
    text = SITE + "property enable-acl=true\nrole r write xpath:/cib deny ref:db\nacl_target nobody r\n"
    site.changes(text)
    assert "your ACLs hide part" in site.rejects(text, backend=FileBackend(str(site.cib), user="nobody"))


@pytest.mark.parametrize("method", ["push", "replace"])
def test_load_keeps_cluster_values_and_warns_about_operator_state(site: Site, method: str) -> None:
    site.crm("resource stop db", "resource param db set passwd lrm://", "configure property maintenance-mode=true")
    site.file.write_text("primitive db Dummy\nproperty other: stonith-enabled=false\n")
    ran = site.crm(f"configure load {method} {site.file}")
    for state in ("target-role=Stopped of db", "the secret passwd of db", "maintenance-mode=true"):
        assert f"removes or overrides {state}" in ran.err
    assert site.crm("configure get_property cluster-name last-node-id").out.split() == ["shop", "2"]
    assert site.crm(f"configure load {method} {site.file}").cib == ran.cib


def test_json_export_keeps_order_types_rules_and_precedence(site: Site) -> None:
    lines = (
        "rsc_defaults later: rule date gt 2030-01-01 resource-stickiness=3\n"
        "property a: batch-limit=1\nproperty b: batch-limit=2\n"
    )
    site.changes(SITE.replace("params fake=1", "params 1: fake=low params 2: fake=high") + lines)
    objects = {each["id"]: each for each in json.loads(site.show("json"))}
    assert (objects["db-first"]["kind"], objects["db-first"]["order-kind"]) == ("order", "Mandatory")
    assert objects["later"]["rule"][0]["date_expression"][0]["start"] == "2030-01-01"
    assert objects["db"]["params"] == {"fake": "high"}
    assert [name for name, each in objects.items() if "xml" in each] == ["db"]
    assert site.crm("configure get_property batch-limit").out == "2\n"
    site.matches(json.dumps({"objects": list(objects.values())}, sort_keys=True))
    objects["db"]["params"]["fake"] = "edited"
    assert "'params' does not match the object's XML" in site.rejects(json.dumps(list(objects.values())))


def test_load_reads_json(site: Site) -> None:
    site.file.write_text(site.show("json db").replace('"1"', "1.10"))
    site.crm(f"configure load update {site.file}")
    assert "fake=1.10" in site.show("db site")


POLICY = "configure rsc_defaults resource-stickiness=1 migration-threshold=3 start-retry-delay=5s"


def test_the_defaults_of_a_new_cluster_are_kept_unless_the_file_sets_them(site):
    site.crm(POLICY)
    assert "keeping migration-threshold=3 of rsc_defaults" in site.matches(SITE, "--discard-operator-state").err

    site.changes(f"{SITE}rsc_defaults resource-stickiness=100\n")
    assert {"resource-stickiness=100", "migration-threshold=3", "start-retry-delay=5s"} <= set(site.show().split())

    site.changes(f"{SITE}rsc_defaults day: rule date spec hours=8-17 migration-threshold=9\n")
    assert ("migration-threshold=3" in site.show(), "start-retry-delay=5s" in site.show()) == (False, True)


def test_health_offers_the_defaults_and_wizards_then_inherit_them(site):
    site.start()
    offer = run(site.cib, "cluster health")
    assert (offer.failed, f"run 'crm {POLICY}'" in offer.out) == (False, True)

    site.crm(POLICY, "script run virtual-ip id=address ip=192.0.2.9")

    assert "recovery policy" not in run(site.cib, "cluster health").out
    assert "meta" not in site.show("address")


def test_load_update_registers_a_new_remote_node_but_keeps_the_certificate_of_a_known_one(site: Site) -> None:
    for fingerprint in ("first", "second"):
        site.file.write_text(f"node far:remote attributes certificate={fingerprint}\n")
        site.crm(f"configure load update {site.file}")
        assert 'value="first"' in site.show("xml far")
