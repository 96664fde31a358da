"""`stonith_admin` and `fence-test` agree with the fencer of a running cluster."""

import pytest
from lxml import etree

from cib.configuration import fencing_devices, fencing_topology
from crmd.client import ClientError
from crmd.messages import Failed, Fence, QueryDevices
from crmd.recorded.fencer_adapter import devices_of
from crmsh.tools import stonith_admin
from heartbeat.file_changes import NodeSnapshot, ReloadResult, WatchdogNow
from manage.cib_backend import BackendError
from manage.configuration.change.edit_configuration import edit
from manage.configuration.checks.fencing_check import fencing_device_sets
from manage.fencing.devices import fence_registration
from manage.fencing.devices.fence_device_checks import last_test
from manage.fencing.devices.fence_registration import register_level
from manage.resources.secrets import secret_parameters
from tests.unit.crmsh.staged import backend_of, cluster_with, crm, isolate

ENABLED = "property stonith-enabled=true"
DEVICE = "primitive fence stonith:fence_sim outlet=fence"


@pytest.fixture
def admin(monkeypatch, capsys):
    def run(cluster, line, user=""):
        monkeypatch.setattr(stonith_admin, "open_backend", lambda: backend_of(cluster, user=user))
        code = stonith_admin.main(line.split())
        return code, "".join(capsys.readouterr())

    return run


def hang(cluster, *actions):
    """Let the fence agent never answer these actions."""
    ask = cluster.power.ask
    cluster.power.ask = lambda node, operation, done: operation.action in actions or ask(node, operation, done)


@pytest.mark.parametrize(
    ("lines", "target", "can_fence"),
    [
        ([DEVICE], "n3", True),
        ([DEVICE], "ghost", False),
        ([f"{DEVICE} pcmk_host_list=n3 meta target-role=Stopped"], "n3", False),
        ([f"{DEVICE} pcmk_host_list=n2 pcmk_host_check=none"], "n3", True),
        ([f"{DEVICE} pcmk_host_check=static-list"], "n3", False),
        ([DEVICE, "primitive pdu stonith:fence_sim pcmk_host_list=n2", "fencing_topology n3: fence,pdu"], "n3", False),
    ],
)
def test_a_device_is_listed_exactly_if_it_can_fence(admin, lines, target, can_fence):
    cluster = cluster_with(ENABLED, *lines)
    code, listed = admin(cluster, f"--list {target}")
    assert (code, listed.splitlines()[0]) == (0, "fence" if can_fence else "No fence devices found")
    if target != "ghost":
        assert (
            bool(fencing_device_sets(devices_of(cluster.controller("n1").document, concurrent=True), target))
            == can_fence
        )
    assert (admin(cluster, f"--reboot {target}")[0] == 0) == can_fence


def test_last_ignores_failed_attempts(admin):
    cluster = cluster_with(ENABLED, DEVICE)
    cluster.fence_ok = False
    assert admin(cluster, "--reboot n3")[0]
    assert admin(cluster, "--last n3")[1].startswith("Node n3 has never been fenced\n")
    cluster.fence_ok = True
    assert admin(cluster, "--reboot n3")[0] == 0
    assert admin(cluster, "--last n3")[1].startswith("Node n3 last fenced at: ")


def test_a_query_obeys_its_timeout(admin):
    cluster = cluster_with(ENABLED, DEVICE)
    assert admin(cluster, "--query fence") == (0, "")
    assert admin(cluster, "--list-targets fence") == (0, "n1\nn2\nn3\n3 targets found\n")
    hang(cluster, "monitor")
    code, text = admin(cluster, "--query fence -t 2")
    assert (code, "no answer within 2 s" in text) == (1, True)


def test_fencing_takes_priority_over_a_query():
    cluster = cluster_with(ENABLED, DEVICE)
    hang(cluster, "monitor")
    cluster.ask("n1", QueryDevices(1, "monitor", "fence"))
    cluster.ask("n2", Fence(2, "n3", "reboot"))
    cluster.run_until(lambda: bool(cluster.fence_log))
    assert [type(reply) for node, _, reply in cluster.answers if node == "n1"] == [Failed]


def test_a_reader_cannot_make_the_controller_run_agents():
    cluster = cluster_with(ENABLED, DEVICE, "role r read cib", "acl_target joe r", "property enable-acl=true")
    with pytest.raises(ClientError, match="ACLs"):
        backend_of(cluster, user="joe").client().query_devices("monitor", "fence")


@pytest.mark.parametrize(
    ("state", "failed", "message"),
    [
        (WatchdogNow(5000, 3000, 0, True, True), False, ""),
        (WatchdogNow(0, 3000, 0, True, False), True, "watchdog fencing does not work for n3"),
        (None, True, "fencing could not be checked for n3"),
    ],
)
def test_fence_test_checks_watchdogs(state, failed, message):
    def take_files(node, request):
        watchdog = state if node == "n3" else WatchdogNow(5000, 3000, 0, True, True)
        return ReloadResult(request.number, True, now=NodeSnapshot("1", 0, (), (), watchdog=watchdog))

    cluster = cluster_with(f"{ENABLED} fencing-watchdog-timeout=10s", take_files=take_files)
    result = crm(cluster, "cluster fence-test")
    assert (result.failed, result.out.count("armed")) == (failed, 3 - failed), result.err
    assert message in result.err


@pytest.mark.parametrize(
    "change", ["primitive more stonith:fence_sim pcmk_host_list=n3", "set fence.pcmk_host_list n1,n2,n3"]
)
def test_outdated_test_failure_is_ignored_once_the_node_has_a_device(change):
    cluster = cluster_with(ENABLED, f"{DEVICE} pcmk_host_list=n1,n2")
    assert "no fence device can fence n3" in crm(cluster, "cluster fence-test").err
    assert last_test(backend_of(cluster)).out_of_reach == ["n3"]
    assert not crm(cluster, f"configure {change}", force=True).failed
    assert last_test(backend_of(cluster)).out_of_reach == []


def test_levels_with_the_same_target_and_index_need_all_their_devices(admin):
    levels = "".join(
        f'<fencing-level id="l-{name}" target="n3" index="1" devices="{name}"/>' for name in ("fence", "b")
    )
    cluster = cluster_with(ENABLED, DEVICE, f"xml <fencing-topology>{levels}</fencing-topology>")
    assert admin(cluster, "--fence n3")[0]
    assert not cluster.fence_log


@pytest.mark.slow
def test_the_exit_code_names_the_cause_of_a_failed_fencing(admin):
    cluster = cluster_with(ENABLED, f"{DEVICE} pcmk_host_list=n3")
    assert admin(cluster, "--fence n2")[0] == 105
    with pytest.raises(ClientError) as raised:
        backend_of(cluster).client().fence("n2")
    assert raised.value.rc == 1, "released tools would take 105 for a lost DC"
    cluster.fence_ok = False
    assert admin(cluster, "--fence n3")[0] == 1
    hang(cluster, "off")
    assert admin(cluster, "--fence n3 -t 1")[0] == 124


def test_a_delay_passes_before_the_request_is_sent(admin, monkeypatch):
    cluster, waits = cluster_with(ENABLED, DEVICE), []
    monkeypatch.setattr(stonith_admin.time, "sleep", lambda seconds: waits.append((seconds, len(cluster.fence_log))))
    assert admin(cluster, "--fence n3 --delay -2")[0] == 64
    assert admin(cluster, "--fence n3 --delay 7") == (0, "")
    assert waits == [(7, 0)]


def test_device_delays_can_be_skipped_on_every_member(admin):
    cluster = cluster_with(ENABLED, f"{DEVICE} pcmk_delay_base=20s")
    cluster.fence_ok, start = False, cluster.now
    code, text = admin(cluster, "--fence n3 --delay -1")
    assert (code, text.count("off by fence")) == (1, 2)
    assert cluster.now - start < 20_000


def test_history_xml_has_the_elements_of_pacemakers_schema(admin):
    def answer(line):
        return etree.fromstring(admin(cluster, f"--output-as=xml {line}")[1])[:-1]

    cluster = cluster_with(ENABLED, DEVICE)
    assert answer("--last n3") == []
    for cluster.fence_ok in (False, True):
        admin(cluster, "--fence n3")
    assert [each.tag for each in answer("--last n3")] == ["last-fenced"]
    (events,) = answer("--history n3")
    assert (events.tag, dict(events.attrib)) == ("list", {"name": "Fencing history", "count": "2"})
    assert {each.get("status"): "exit-reason" in each.attrib for each in events} == {"failed": True, "success": False}


REGISTER = "--register spare --agent fence_sim --option outlet=fence"


def levels_of(cluster):
    return [(level.index, level.devices) for level in fencing_topology(cluster.controller("n2").document)]


def test_a_registered_device_fences_until_it_is_deregistered(admin):
    cluster = cluster_with(ENABLED)
    assert admin(cluster, REGISTER)[0] == 0
    assert admin(cluster, "--fence n3")[0] == 0
    assert admin(cluster, "--deregister spare")[0] == 0
    assert admin(cluster, "--query spare")[0] == 105
    assert admin(cluster, "--deregister spare --quiet") == (0, "")


def test_registering_again_replaces_the_parameters_but_keeps_a_device_disabled(admin, monkeypatch, tmp_path):
    monkeypatch.setenv("PACEKEEPER_STATE_DIR", str(tmp_path))
    monkeypatch.setattr(secret_parameters, "other_nodes", lambda backend: [])
    monkeypatch.setattr(fence_registration, "can_store_secrets", lambda backend: True)
    cluster = cluster_with(ENABLED)
    admin(cluster, f"{REGISTER} -o old=1")
    assert not crm(cluster, "resource stop spare").failed
    monkeypatch.setenv("OCF_RESKEY_password", "a b='<c>")
    code, text = admin(cluster, f"{REGISTER} -e password")
    (device,) = fencing_devices(cluster.controller("n2").document)
    assert (code, device.parameters) == (0, {"outlet": "fence", "password": "lrm://"})
    assert (tmp_path / "secrets/spare/password").read_text() == "a b='<c>"
    assert device.meta["target-role"] == "Stopped"
    assert "<c>" not in text
    assert admin(cluster, f"{REGISTER} -o password=next")[0] == 0
    assert (tmp_path / "secrets/spare/password").read_text() == "next"


@pytest.mark.parametrize("target", ["N3", "@^n[3]$", "rack=4"])
@pytest.mark.slow
def test_a_registered_level_needs_all_its_devices(admin, target):
    cluster = cluster_with(ENABLED, DEVICE, "node n3 attributes rack=4")
    for line in (REGISTER, f"-r {target} -i 2 -v spare", f"-r {target} -i 1 -v fence", f"-r {target} -i 1 -v spare"):
        assert admin(cluster, line)[0] == 0
    assert "there is no fencing device 'spare'" in admin(cluster, "-D spare")[1]
    assert levels_of(cluster) == [(1, ("fence", "spare")), (2, ("spare",))]
    assert admin(cluster, "--fence n3")[0] == 105
    admin(cluster, f"-d {target} -i 1")
    assert levels_of(cluster) == [(2, ("spare",))]
    admin(cluster, f"-d {target}")
    assert admin(cluster, "--fence n3")[0] == 0


def test_concurrent_additions_to_a_level_do_not_overwrite_each_other(admin):
    cluster = cluster_with(ENABLED, DEVICE)
    admin(cluster, "-r n3 -i 1 -v a")
    slow = backend_of(cluster)
    apply = slow.apply

    def overtaken(*arguments, **options):
        assert admin(cluster, "-r n3 -i 1 -v b")[0] == 0
        return apply(*arguments, **options)

    slow.apply = overtaken
    with pytest.raises(BackendError):
        edit(slow, lambda copy: register_level(copy, "n3", 1, ["c"]))
    assert levels_of(cluster) == [(1, ("a", "b"))]


def test_rejected_commands_change_nothing(admin, monkeypatch):
    cluster = cluster_with(ENABLED, DEVICE, "primitive web Dummy", "fencing_topology n3: fence")
    monkeypatch.setenv("OCF_RESKEY_lines", "x\naction=off")
    expected = {
        "-R fence -a fence_sim": 108, "-R web -a fence_sim": 108, "-D fence": 107, "-D web": 107,
        "-r N3 -i 1 -v other": 107, "-d n3": 107, "-R 1,2 -a fence_sim": 2, "-r n2 -i 10 -v fence": 2,
        "-r @( -i 1 -v fence": 2, "-r rack= -i 1 -v fence": 2, "-R spare": 64, "-r n2 -i 1": 64,
        f"{REGISTER} -e unset": 64, f"{REGISTER} -e lines": 64, f"{REGISTER} ip=192.0.2.1": 64,
        f"{REGISTER} -F n3": 64, "-Q fence -F n3": 64, "-F n2 -F n3": 64, "-F n3 N2": 64, "-r n2 -i 1 -v a b": 64,
    }  # fmt: skip
    before = backend_of(cluster).read()
    assert {line: admin(cluster, line)[0] for line in expected} == expected
    assert backend_of(cluster).read() == before
    assert not cluster.fence_log


def test_registration_requires_write_access_and_quorum(admin):
    cluster = cluster_with(ENABLED, "role r read cib", "acl_target joe r", "property enable-acl=true")
    assert admin(cluster, REGISTER, user="joe")[0] == 4
    isolate(cluster, "n1")
    assert admin(cluster, REGISTER)[0] == 106


def test_a_meaningless_argument_is_ignored_with_a_warning(admin):
    code, text = admin(cluster_with(ENABLED, DEVICE), "--fence n3 now")
    assert (code, text.endswith("belong to no option: now\n")) == (0, True)


def test_html_and_no_output(admin):
    cluster = cluster_with(ENABLED, DEVICE)
    assert admin(cluster, "-L --output-as=none") == (0, "")
    page = etree.HTML(admin(cluster, "-L --output-as=html --html-title=<PDUs>")[1])
    assert (page.findtext("head/title"), page.findtext("body/p")) == ("<PDUs>", "fence")
