"""The comparison of whole machines, the reference after a failover, and data that a failover would leave behind."""

import hashlib
import os

import pytest
from msgspec.structs import replace

from manage.health.failover_readiness.comparison import NodeComparison
from manage.health.failover_readiness.findings import about_failover
from manage.health.failover_readiness.node_facts import Listener, ResourceFacts
from manage.health.findings.background_health_results import decode_failover, encode_failover
from manage.resources.service_files import baselines, machine_facts, packages
from manage.resources.service_files.items import UP, Examined, Item, Machine, MachineQuestion, State
from manage.resources.service_files.setups import Setups
from manage.state.status.failover_readiness import (
    CERTAIN,
    DIFFERENCE,
    LOCAL_DATA,
    FailoverReason,
    ServiceFailover,
    start_risks,
)
from tests.unit.manage.failover_readiness.test_readiness import SITE, assess, facts

TREE = Item("content", "/etc/web")
USES = ResourceFacts(items=[TREE], packages=["web"], optional=["web-ldap"], listeners=[Listener("*", 443, "web")])
FILES = {TREE: Examined({b"/etc/web": State("directory")})}
INPUT = "firewall inet filter input:"


def differences(active, passive, changed=None, **fields):
    machines = {
        "n1": Machine(active),
        "n2": Machine(passive, changed={} if changed is None else {"web": changed}, **fields),
    }
    setups = Setups({"n1": FILES, "n2": FILES}, machines)
    return setups.differences("web", ("n1", USES), ("n2", ResourceFacts()), shares_files=False)


@pytest.mark.parametrize(
    ("active", "passive", "text"),
    [
        ({"package tool": "1"}, {}, "the package tool is not installed"),
        ({"user web": "web ssl"}, {"user web": "web"}, "the user web is not in the group ssl"),
        ({"group ssl": "present"}, {}, "the group ssl does not exist"),
        ({"unit milter.service": UP}, {}, "milter.service is inactive"),
        ({"unit web@a.service": "active"}, {"unit web@a.service": "masked"}, "web@a.service is masked"),
        ({"file /etc/localtime": "a"}, {"file /etc/localtime": "b"}, "/etc/localtime differs"),
        ({}, {f"{INPUT} type filter hook input priority 0; policy drop;": "present"}, "policy drop"),
    ],
)
def test_a_loss_is_reported_unless_the_service_has_run_with_it(active, passive, text):
    for changed in (None, [*active, *passive]):
        (found,) = differences(active, passive, changed)
        assert text in found.text
    assert differences(active, passive, changed=[]) == []


@pytest.mark.parametrize(
    ("active", "passive"),
    [
        ({}, {"package tool": "1", "user anna": "anna", "unit cups.service": UP}),
        ({"package tool": "1"}, {"package tool": "2"}),
        ({"unit user@0.service": "active"}, {}),
        ({}, {f"{INPUT} tcp dport 23 drop": "present", f"{INPUT} ip saddr 192.0.2.7 reject": "present"}),
        ({f"{INPUT} tcp dport 443 accept": "present"}, {}),
    ],
)
def test_differences_that_cannot_stop_the_service_are_not_reported(active, passive):
    assert differences(active, passive) == []


def test_what_the_service_uses_is_reported_although_the_node_has_not_changed():
    closed = {f"{INPUT} drop": "present"}
    active = closed | {"package web-ldap": "1", f"{INPUT} tcp dport {{ 80, 440-450 }} accept": "present"}
    assert [each.aspect for each in differences(active, closed, changed=[])] == ["library", "firewall"]


def test_an_acceptance_ends_when_a_value_changes():
    (found,) = differences({"setting vm.max_map_count": "9"}, {"setting vm.max_map_count": "5"})
    accepted = {"accepted": {"web": [found.fingerprint]}}
    assert differences({"setting vm.max_map_count": "5"}, {"setting vm.max_map_count": "9"}, **accepted) == []
    assert differences({"setting vm.max_map_count": "9"}, {"setting vm.max_map_count": "1"}, **accepted)


def test_damaged_packaged_files_are_found(tmp_path, monkeypatch):
    digest = hashlib.sha256(b"program").hexdigest()
    files = [packages.PackageFile(str(tmp_path / name), digest, 0) for name in ("good", "bad", "gone", "link")]
    monkeypatch.setattr(packages, "files_of", lambda names: {"web": files})
    (tmp_path / "good").write_bytes(b"program")
    (tmp_path / "bad").write_bytes(b"pragram")
    (tmp_path / "link").symlink_to("gone")
    states = {os.path.basename(path): state for path, (_, state) in machine_facts.damaged_files(["web"]).items()}
    assert states.pop("good", "") not in ("missing", "modified")
    assert states == {"bad": "modified", "gone": "missing", "link": "missing"}
    versions = {"package web": "1"}
    (found,) = differences(versions, versions, [], damaged={"/usr/bin/web": ("web", "root:root 0644")})
    assert "/usr/bin/web has the owner and mode root:root 0644" in found.text


def test_only_running_or_accepted_resources_get_a_new_baseline(tmp_path):
    path, question = tmp_path / "baselines", MachineQuestion(["web", "db"], [], [])
    baselines.update(path, {"package a": "1"}, replace(question, serving=["web", "db"]))
    stored = baselines.update(path, {}, replace(question, serving=["db"]))
    assert {name: stored.snapshots[each] for name, each in stored.of_resource.items()} == {
        "web": {"package a": "1"},
        "db": {},
    }
    stored = baselines.update(path, {}, replace(question, accepted=["abc"]))
    assert (list(stored.snapshots.values()), stored.accepted["web"]) == ([{}], ["abc"])


def test_the_result_has_every_difference_and_only_the_text_is_shortened():
    machines = {"n1": Machine({f"package tool{number}": "1" for number in range(9)}), "n2": Machine({})}
    nodes = {"n1": facts(web=USES), "n2": facts(web=ResourceFacts())}
    comparison = NodeComparison(nodes, Setups({"n1": FILES, "n2": FILES}, machines), shows_output=False)
    reasons = comparison.differences("web", "site", "n1", "n2", is_running=False, shares_files=False)
    result = ServiceFailover("site", "blocked", ("n1",), reasons=tuple(replace(one, nodes=("n2",)) for one in reasons))
    assert [each.text for each in result.reasons] == [f"the package tool{n} is not installed" for n in range(9)]
    assert about_failover([result])[0].cause.endswith("tool3 is not installed; 5 more reasons")
    assert next(start_risks([result], [("web", "n2")]))[0].endswith("; 5 more reasons")


@pytest.mark.parametrize(("services", "kept"), [(1, 5000), (60, 1000)])
def test_the_background_report_survives_a_node_that_lacks_thousands_of_files(services, kept):
    texts = (f"/srv/{'directory/' * 15}{number} is missing" for number in range(5000))
    missing = tuple(FailoverReason("blocks", DIFFERENCE, text, "web", nodes=("n2",)) for text in texts)
    data = FailoverReason("blocks", LOCAL_DATA, "/srv/mail is on the local disk of n1", "web", nodes=("n2",))
    sent = ServiceFailover("site", "blocked", ("n1",), blocked=("n2",), reasons=(*missing, data))
    received = replace(sent, reasons=(*missing[:kept], data), omitted_reasons=5000 - kept)
    assert decode_failover(encode_failover([sent] * services)) == (received,) * services


def test_local_data_is_never_ready_and_refuses_a_move():
    result, lines = assess(
        SITE, {"n1": facts(web=ResourceFacts(data={"/srv/mail": "local", "/srv/tmp": "disposable"}))}
    )
    assert result.state == "blocked"
    assert "failover.local-data WARNING site would start on n2 without its data: /srv/mail is" in " ".join(
        lines.split()
    )
    assert "/srv/tmp" not in lines
    assert list(start_risks([result], [("web", "n2")], CERTAIN))


def users_file(value, modified):
    return {TREE: Examined({b"/etc/web/users": State(value, modified=modified)})}


@pytest.mark.parametrize(
    ("modified", "has_run", "is_inherited"),
    [(200, True, True), (400, True, False), (200, False, False), (5, True, False)],
)
def test_a_change_from_before_the_failover_counts_against_the_active_node(modified, has_run, is_inherited):
    starts = {("web", "n1"): 300} | ({("web", "n2"): 10} if has_run else {})
    setups = Setups({"n1": users_file("a", 100), "n2": users_file("b", modified)}, starts=starts)
    result, lines = assess(SITE, {"n1": facts(web=USES)}, setups=setups)
    assert (result.state == "ready") is is_inherited
    assert (
        "site runs on n1, which was not ready for it: n2 has an uncopied change of /etc/web/users" in lines
    ) is is_inherited


@pytest.mark.parametrize(("changed", "is_inherited"), [(200, True), (400, False)])
def test_an_old_file_that_was_put_on_the_passive_node_later_does_not_count(changed, is_inherited):
    passive = {TREE: Examined({b"/etc/web/users": State("b", modified=200, changed=changed)})}
    setups = Setups({"n1": users_file("a", 100), "n2": passive}, starts={("web", "n1"): 300, ("web", "n2"): 10})
    assert ("uncopied change" in assess(SITE, {"n1": facts(web=USES)}, setups=setups)[1]) is is_inherited


def test_an_unready_active_node_is_not_the_reference():
    setups = Setups({"n1": users_file("a", 0), "n2": users_file("b", 0)}, references={"web": "n2"})
    result, lines = assess(SITE, {"n1": facts(web=USES), "n2": facts(web=USES)}, setups=setups)
    assert result.state == "ready"
    assert "site runs on n1, which was not ready for it: compared with n2, /etc/web/users differs" in lines
    alone = assess(SITE, {"n1": facts(web=USES)}, setups=Setups(references={"web": ""}))[1]
    assert "no other node is now both online and ready" in alone


@pytest.mark.parametrize(("program", "state"), [("systemd", "ready"), ("python3", "blocked")])
def test_a_service_s_own_socket_unit_does_not_occupy_its_port(program, state):
    active = facts(web=ResourceFacts(listeners=[Listener("*", 80, "systemd")]))
    passive = replace(facts(), listeners=[Listener("*", 80, program)])
    assert assess(SITE, {"n1": active, "n2": passive})[0].state == state


@pytest.mark.parametrize(("modified", "is_reported"), [(200, True), (5, False)])
def test_a_new_application_file_that_stayed_on_the_previous_node_is_reported(modified, is_reported):
    tree = Item("content", "/opt/web")
    files = {"n1": {tree: Examined()}, "n2": {tree: Examined({b"/opt/web/plugin": State("a", modified=modified)})}}
    setups = Setups(files, starts={("web", "n1"): 300, ("web", "n2"): 10})
    result, lines = assess(SITE, {"n1": facts(web=ResourceFacts(items=[tree]))}, setups=setups)
    assert (result.state, "n2 has an uncopied change of /opt/web/plugin" in lines) == ("ready", is_reported)


@pytest.mark.parametrize(("equal_at", "is_reported"), [(100, True), (250, False)])
def test_a_change_on_the_new_node_does_not_hide_an_uncopied_one(equal_at, is_reported):
    files = {"n1": users_file("a", 400), "n2": users_file("b", 200)}
    machines = {"n1": Machine(), "n2": Machine(equal_at={"web": equal_at})}
    setups = Setups(files, machines, starts={("web", "n1"): 300, ("web", "n2"): 10})
    lines = assess(SITE, {"n1": facts(web=USES)}, setups=setups)[1]
    assert ("n2 has an uncopied change of /etc/web/users" in lines) is is_reported


@pytest.mark.parametrize(("changed", "count"), [({}, 0), ({"web": []}, 1)])
def test_owners_in_a_root_server_s_directory_matter_once_it_has_run_there(changed, count):
    item = Item("data", "/var/web")
    files = {
        node: {item: Examined({b"/var/web/body": State("", user)})} for node, user in (("n1", "www"), ("n2", "bin"))
    }
    setups = Setups(files, {"n2": Machine(changed=changed)})
    assert (
        len(setups.differences("web", ("n1", ResourceFacts(items=[item])), ("n2", USES), shares_files=False)) == count
    )
