"""Each wizard validates its parameters and generates a valid configuration."""

from __future__ import annotations

import json
import re
import subprocess
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import msgspec
import pytest

from cib.tree.xml import to_line
from crmd.classic_import.haresources import parse_haresources
from crmd.classic_import.to_cib import LegacySettings, plan_import
from crmd.recorded.fencer_adapter import devices_of
from crmd.remote_messages import Inspected
from crmsh.levels.configuration.wizards import run as run_wizard
from crmsh.levels.framework.command_framework import Cancelled, ShellSession
from crmsh.levels.root import LEVEL
from crmsh.shell.completion import complete_line
from ipc.system import linux_distribution
from manage.cib_backend import FileBackend
from manage.configuration.checks.agents_check import check_agents
from manage.configuration.checks.verify import verify_cib
from manage.configuration.editing.working_copy import WorkingCopy
from manage.wizards import autodetect, service_checks
from manage.wizards.apply import apply_wizard
from manage.wizards.arguments import WizardError, fill
from manage.wizards.definition import all_parameters, load, names
from manage.wizards.descriptions import page_text, preparations
from manage.wizards.parameter_types import KINDS, is_valid
from manage.wizards.preflight import apply_findings
from manage.wizards.unit_reports import UnitReport
from stonith.topology import levels_for
from tests.unit.crmsh.samples import EMPTY, TWO_NODES
from tests.unit.crmsh.shell import run

EXAMPLE = Path(__file__).parents[4] / "examples/web-ha"


@pytest.fixture
def cib(tmp_path: Path) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    return path


@pytest.mark.parametrize("name", names())
@pytest.mark.parametrize("everything", [False, True], ids=["what is required", "everything"])
def test_configuration_from_example_values_passes_all_checks(name: str, everything: bool) -> None:
    wizard = load(name)
    given = {
        slot.name: slot.parameter.example
        for slot in all_parameters(wizard)
        if (everything and not slot.prepares_disks) or (slot.required and (slot.part is None or slot.part.required))
    }
    copy = WorkingCopy.from_bytes(EMPTY.encode())
    copy.enter("property stonith-enabled=false")
    for there in (each.example for each in wizard.parameters if each.kind == "service"):
        copy.enter(f"primitive {there} ocf:pacekeeper:Dummy")
    apply_wizard(copy, fill(wizard, given))
    agents = [each for each in check_agents(copy, None, whole=True) if each.code != "agent.missing"]
    reports = [*verify_cib(to_line(copy.cib).encode()), *agents]
    assert [report.sentence() for report in reports] == []
    with pytest.raises(WizardError, match="is in use by"):
        apply_wizard(copy, fill(wizard, given))


@pytest.mark.parametrize("name", names())
def test_every_parameter_has_a_valid_example_or_default(name: str) -> None:
    for slot in all_parameters(load(name)):
        parameter = slot.parameter
        assert parameter.kind in KINDS
        assert parameter.example or parameter.default, slot.name
        for value in (parameter.example, slot.default):
            assert not value or "{{" in value or is_valid(parameter.kind, value), slot.name


@pytest.mark.parametrize("name", names())
def test_includes_are_one_level_deep(name: str) -> None:
    """The includes of an included wizard are ignored. A wizard that sets up a disk does not use them."""
    assert not any(load(each.wizard).includes for each in load(name).includes if not each.prepares_disks)


@pytest.mark.parametrize(
    ("kind", "good", "bad"),
    [
        ("resource", "web.1-a_b", "1web"),
        ("resource", "w", "a b"),
        ("ip_address", "2001:db8::1", "192.0.2"),
        ("ipv4_address", "192.0.2.1", "2001:db8::1"),
        ("node_map", "n1:i-1; n2.example.com:i-2;", "n1:i-1;n2"),
        ("node_map", "n1:i-1 n2:i-2", "n1:i-1,n2:i-2"),
        ("node_map", "n1:a", "n1:a;n1:b"),
        ("node_map", "n1:a", ";"),
        ("service", "dbs:Promoted", "dbs:start"),
        ("units", "a, b.timer", ","),
        ("url", "https://[::1]:8443/up", "/up"),
        ("tcp_address", "db.example.com:3306", "db"),
        ("command", "check 'a b'", "check 'a"),
        ("integer", "12", "-1"),
        ("integer", "0", "²"),
        ("port", "65535", "65536"),
        ("port", "1", "0"),
        ("path", "/srv/a b", "srv"),
        ("time", "2min", "soon"),
        ("boolean", "no", "maybe"),
        ("node", "n1.example.com", "n 1"),
        ("string", "any text", "two\nlines"),
    ],
)
def test_parameter_type_accepts_only_valid_values(kind: str, good: str, bad: str) -> None:
    assert is_valid(kind, good)
    assert not is_valid(kind, bad)


def test_special_characters_do_not_split_a_value() -> None:
    copy = WorkingCopy.from_bytes(EMPTY.encode())
    device = 'UUID="a b" op monitor \\ {{ id }}'
    apply_wizard(copy, fill(load("filesystem"), {"id": "fs", "device": device, "directory": "/d", "fstype": "ext4"}))
    element = copy.find("fs")
    assert element is not None
    assert {pair.get("name"): pair.get("value") for pair in element.iterfind("instance_attributes/nvpair")} == {
        "device": device,
        "directory": "/d",
        "fstype": "ext4",
    }


def test_web_service_matches_the_haresources_example() -> None:
    nodes = "node1.example.com", "node2.example.com"
    text = (EXAMPLE / "haresources").read_bytes().replace(b"DEVICE", b"/dev/sdb1")
    lines = parse_haresources(text, EXAMPLE / "haresources", nodes).lines
    imported = plan_import(lines, LegacySettings(EXAMPLE, nodes, "on"), lambda name: "init.d").groups[0].members
    given = {"node": nodes[0], "virtual-ip:ip": "172.16.20.100", "filesystem:device": "/dev/sdb1"}
    more = {"virtual-ip:cidr_netmask": "16", "virtual-ip:nic": "eth0"}
    copy = WorkingCopy.from_bytes(EMPTY.encode())
    apply_wizard(copy, fill(load("web-ha"), given | more))
    made = [element for element in copy.objects() if element.tag == "primitive"]
    assert [element.get("type") for element in made] == [member.type for member in imported]
    for element, member in zip(made, imported, strict=True):
        parameters = {pair.get("name"): pair.get("value") for pair in element.iterfind("instance_attributes/nvpair")}
        assert parameters == {name: value for name, value in member.parameters if name != "iflabel"}


def dialog(cib: Path, answers: list[str], *arguments: str, agree: bool = False) -> tuple[list[str], str]:
    """A wizard at the prompt, which is given these answers. Returns the questions and the CIB."""
    questions: list[str] = []

    def ask(question: str) -> str:
        questions.append(question)
        return answers[len(questions) - 1]

    session = ShellSession(FileBackend(str(cib)), display="plain", interactive=True, ask=ask, agree=agree)
    session.path = [LEVEL]
    with suppress(Cancelled):
        run_wizard(session, list(arguments))
    return questions, cib.read_text()


def test_wizard_prompts_until_missing_values_are_valid(cib: Path, capsys: pytest.CaptureFixture[str]) -> None:
    answers = ["vip", "address", "192.0.2.300", "192.0.2.30", "y"]
    questions, text = dialog(cib, answers, "virtual-ip")
    twice = ["Resource ID of the virtual IP, for example vip: "] * 2 + [
        "Virtual IP address, for example 192.0.2.10: "
    ] * 2
    assert questions == [*twice, "Commit this configuration? (y/n) "]
    told = capsys.readouterr().err
    assert "the id 'vip' is in use" in told
    assert "ip=192.0.2.300: expected an IPv4 or IPv6 address" in told
    assert 'value="192.0.2.30"' in text


def test_interactive_wizard_requires_confirmation_unless_given_in_advance(cib: Path) -> None:
    arguments = "virtual-ip", "id=address", "ip=192.0.2.30"
    assert dialog(cib, ["n"], *arguments)[1] == TWO_NODES
    questions, text = dialog(cib, [], *arguments, agree=True)
    assert questions == []
    assert 'id="address"' in text


def test_a_dry_run_changes_nothing(cib: Path) -> None:
    ran = run(cib, "script run virtual-ip id=address ip=192.0.2.30 --dry-run")
    assert "will start address on alpha" in ran.out
    assert ran.cib == TWO_NODES


def test_json_output_has_one_value_per_line_including_errors(cib: Path) -> None:
    ran = run(cib, """script json '["list"]'""")
    assert [json.loads(line)["name"] for line in ran.out.splitlines()] == names()
    shown = json.loads(run(cib, """script json '["show", "apache"]'""").out)
    assert [step["required"] for step in shown["steps"]] == [True, True, False]
    assert shown["steps"][1]["parameters"][0]["value"] == "{{ id }}-vip"
    request = '["run", "virtual-ip", {"id": "address", "ip": "192.0.2.30", "cidr_netmask": 24}]'
    ran = run(cib, f"script json '{request}'")
    assert json.loads(ran.out)["rc"] is True
    assert 'id="address"' in ran.cib
    ran = run(cib, f"script json '{request}'")
    assert "the id 'address' is in use by a primitive" in json.loads(ran.out)["error"]
    assert ran.failed
    assert "expected [" in json.loads(run(cib, """script json '["run", "virtual-ip"]'""").out)["error"]


def test_wizards_their_parameters_and_values_are_completed(cib: Path) -> None:
    session = ShellSession(FileBackend(str(cib)), path=[LEVEL])

    def candidates(line: str) -> list[str]:
        return [candidate.text for candidate in complete_line(session, line)]

    assert candidates("script run virt") == ["virtual-ip"]
    assert candidates("script show ap") == ["apache"]
    assert candidates("script run virtual-ip id=a ")[0] == "ip="
    assert "id=" not in candidates("script run virtual-ip id=a ")
    assert candidates("script verify web-ha node=") == ["node=alpha", "node=beta"]


def test_each_wizard_has_a_lab_test_that_follows_its_page() -> None:
    sources = "".join(file.read_text() for file in (Path(__file__).parents[3] / "lab").rglob("test_*.py"))
    assert set(names()) - set(re.findall(r'\bfollow\(\s*(?:site,\s*)?page\(\s*"([\w-]+)"', sources)) == set()


def test_preparation_steps_use_the_given_values(cib: Path) -> None:
    said = run(cib, "script show service unit=shop@main id=shop").out
    assert "\nsystemctl stop shop@main\n" in said
    assert said.endswith("Example: crm script run service id=shop unit=shop@main virtual-ip:ip=192.0.2.10\n")
    assert run(cib, "script show service all").out == run(cib, "script show service").out
    assert "did you mean 'unit'" in run(cib, "script show service unti=shop").err


@pytest.fixture
def be_of(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[[str], None]]:
    """Makes this a machine of a distribution, by its ID."""

    def forget() -> None:
        linux_distribution.this_family.cache_clear()
        load.cache_clear()

    def become(name: str) -> None:
        (tmp_path / "os-release").write_text(f"ID={name}\n")
        forget()

    monkeypatch.setattr(linux_distribution, "_FILES", (tmp_path / "os-release",))
    monkeypatch.setattr(autodetect, "ROOT", tmp_path)
    yield become
    forget()


@pytest.mark.parametrize("system", ["fedora", "rhel", "sles"])
def test_pages_for_other_distributions_have_no_debian_specifics(system: str, be_of: Callable[[str], None]) -> None:
    be_of(system)
    debians = r"apt-get|pg_conftool|/postgresql/\d|sites-available|kdump-tools|apache2\.conf|googleapi|fence-agents\s"
    for name in names():
        given = {slot.name: slot.parameter.example for slot in all_parameters(load(name)) if slot.name == "status10url"}
        assert not re.findall(debians, page_text(load(name), given)), name
        script = "\n".join(commands for _, commands in preparations(load(name), given))
        subprocess.run(["sh", "-n"], input=script, text=True, check=True)


@pytest.mark.parametrize(
    ("system", "wizard", "lines"),
    [
        (
            "rhel",
            "apache",
            [
                "Run first on each node, to install the RHEL packages:",
                "dnf install httpd",
                "systemctl stop httpd",
            ],
        ),
        ("sles", "apache", ["zypper install apache2", "systemctl stop apache2"]),
        ("fedora", "drbd", ["dnf install drbd-utils drbd-pacemaker rsync"]),
        ("fedora", "nfsserver", ["dnf install nfs-utils"]),
        ("rhel", "azure-ip", ["dnf install resource-agents resource-agents-cloud socat"]),
        ("sles", "aws-fencing", ["zypper install fence-agents-aws"]),
        ("ubuntu", "postgresql", ["apt-get install postgresql resource-agents-base resource-agents-extra"]),
        ("debian", "azure-fencing", ["apt-get install fence-agents python3-azure"]),
    ],
)
def test_a_page_names_the_packages_and_units_of_this_distribution(
    system: str, wizard: str, lines: list[str], be_of: Callable[[str], None]
) -> None:
    be_of(system)
    assert set(lines) <= set(page_text(load(wizard), {}).splitlines())


def test_values_are_quoted_in_preparation_commands() -> None:
    unit = "a;echo'c'$HOME"
    ((_, command),) = preparations(load("service"), {"unit": unit})
    printing = f'systemctl() {{ printf "%s\\n" "$@"; }}; {command}'
    words = subprocess.run(["sh", "-c", printing], capture_output=True, text=True, check=True).stdout.splitlines()
    assert words == ["stop", unit]


def service_copy(*existing: str, **given: str) -> WorkingCopy:
    copy = with_devices("property stonith-enabled=false", *existing)
    apply_wizard(copy, fill(load("service"), {"id": "shop", "virtual-ip:ip": "192.0.2.30", **given}))
    return copy


def test_service_units_keep_their_order_and_the_first_service_gets_the_check() -> None:
    command = 'check "a b" {{ id }}'
    copy = service_copy(unit="shop.socket,shop worker@1,nightly.timer", check_command=command, files="/a /b")
    members = [(each.get("id"), each.get("type")) for each in copy.root.iterfind("resources/group/primitive")]
    assert members[1:] == [
        ("shop-socket", "shop.socket"),
        ("shop", "shop"),
        ("shop-worker-1", "worker@1"),
        ("shop-nightly-timer", "nightly.timer"),
    ]
    assert copy.root.xpath("//primitive[.//nvpair[@name='check_command']]/@id") == ["shop"]
    assert copy.root.xpath("//nvpair[@name='check_command' or @name='files']/@value") in (
        [command, "/a /b"],
        ["/a /b", command],
    )


def test_single_unit_that_runs_on_another_node_is_an_error(monkeypatch: pytest.MonkeyPatch) -> None:
    copy = WorkingCopy.from_bytes(
        b'<cib><configuration><nodes><node id="2" uname="n2"/></nodes></configuration>'
        b'<status><node_state id="2" uname="n2" join="member"/></status></cib>'
    )
    monkeypatch.setattr(service_checks, "_unit_states", lambda units, node: ["running shop"])
    monkeypatch.setattr(service_checks, "inspect_node", lambda *_: Inspected(0, b"{}"))
    (problem,) = service_checks.check_service_units(copy, {"id": "shop", "unit": "shop", "node": "n1"}).problems
    assert problem.startswith("shop is already running on n2")


def test_service_gets_its_subunit_and_checks_and_must_declare_its_data(monkeypatch: pytest.MonkeyPatch) -> None:
    reports = {
        "mail": UnitReport(True, ["mail@-.service"], ["25", "587"], {"/var/spool/mail": "local"}),
        "imap": UnitReport(True, [], ["143"], {"/var/lib/imap": "disposable"}),
    }
    monkeypatch.setattr(service_checks, "inspect_node", lambda *_: Inspected(0, msgspec.json.encode(reports)))
    copy = service_copy(unit="mail,imap")
    checked = service_checks.check_service_units(copy, {"id": "shop", "unit": "mail,imap", "node": "n1"})
    assert checked.problems[:-1] == ("a failover would leave the data in /var/spool/mail behind",)
    apply_findings(copy, checked)
    checks = copy.root.xpath(".//nvpair[@name='check_tcp']/@value")
    assert (copy.find("shop").get("type"), checks) == ("mail@-", ["25,587", "143"])


def test_service_prefers_the_local_node_only_if_it_is_a_member(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("manage.nodes.remote_execution.run_on_nodes.local_node_name", lambda: "n2")
    assert autodetect.with_detected_values("service", {}, ["n1", "n2"]) == {"node": "n2"}
    assert autodetect.with_detected_values("service", {"node": "n1"}, ["n1", "n2"]) == {"node": "n1"}
    assert autodetect.with_detected_values("service", {}, ["n1"]) == {}


def test_nfs_clients_are_notified_from_the_virtual_ip_after_it_starts(cib: Path) -> None:
    run(cib, "script run nfsserver directory=/srv/nfs clientspec=* virtual-ip:ip=192.0.2.30")
    shown = run(cib, "configure show").out
    assert "group g-nfs nfs nfs-export nfs-vip nfs-notify" in shown
    assert all(word in shown for word in ("nfs_no_notify=true", "source_host=192.0.2.30", "scope=192.0.2.30"))


def test_the_database_asks_for_its_disk_and_warns_without_one(cib: Path, capsys: pytest.CaptureFixture[str]) -> None:
    questions, text = dialog(cib, ["/var/db/data", "192.0.2.30", "", "n"], "postgresql")
    assert questions[2].endswith("for example /dev/sdb1 (empty: none): ")
    assert "each node uses a separate local database" in capsys.readouterr().err
    _, text = dialog(cib, ["/var/db/data", "192.0.2.30", "/dev/sdc", "xfs", "y"], "postgresql")
    assert all(f'value="{value}"' in text for value in ("/dev/sdc", "xfs"))
    assert "separate local database" not in capsys.readouterr().err


DEBIAN = {
    "usr/lib/postgresql/9.6/bin/pg_ctl": "",
    "usr/lib/postgresql/13/bin/pg_ctl": "",
    "usr/lib/postgresql/15/bin/pg_ctl": "",
    "etc/postgresql/13/shop/postgresql.conf": (
        "data_directory = '/srv/shop'  # here\n#port = 1\nport = 5433\nunix_socket_directories = '/run/shop, /tmp'\n"
    ),
    "srv/old/PG_VERSION": "9.6\n",
}


@pytest.mark.parametrize(
    ("files", "given", "found"),
    [
        (DEBIAN, {"pgdata": "/srv/shop/"}, {
            "config": "/etc/postgresql/13/shop/postgresql.conf", "pgctl": "/usr/lib/postgresql/13/bin/pg_ctl",
            "pgport": "5433", "socketdir": "/run/shop", "logfile": "/var/log/postgresql/postgresql-13-shop.log"}),
        (DEBIAN, {"pgdata": "/srv/old", "logfile": "/l", "pgctl": ""}, {
            "pgctl": "/usr/lib/postgresql/9.6/bin/pg_ctl", "socketdir": "/var/run/postgresql"}),
        (DEBIAN, {"pgdata": "/var/db/data"}, {
            "pgctl": "/usr/lib/postgresql/15/bin/pg_ctl", "socketdir": "/var/run/postgresql",
            "logfile": "/var/log/postgresql/postgresql-data.log"}),
        (DEBIAN, {"pgdata": "/opt/data", "pgctl": "/opt/bin/pg_ctl"}, {}),
        ({"usr/bin/pg_ctl": ""}, {"pgdata": "/var/lib/pgsql/data"}, {}),
    ],
    ids=["a cluster of Debian's", "by its data", "its disk is elsewhere", "built by hand", "another distribution"],
)  # fmt: skip
def test_database_settings_are_detected_on_the_machine(
    files: dict[str, str], given: dict[str, str], found: dict[str, str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.setattr(autodetect, "ROOT", tmp_path)
    assert autodetect.with_detected_values("postgresql", given) == given | found


def test_cloud_address_uses_the_default_route_interface(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(autodetect, "ROOT", tmp_path)
    assert autodetect.with_detected_values("aws-ip", {}) == {}
    (tmp_path / "proc/net").mkdir(parents=True)
    (tmp_path / "proc/net/route").write_text(
        "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n"
        "ens6\t00000000\t0101000A\t0003\t0\t0\t1000\t00000000\t0\t0\t0\n"
        "ens5\t00000000\t0100000A\t0003\t0\t0\t200\t00000000\t0\t0\t0\n"
        "br0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0\n"
    )
    assert autodetect.with_detected_values("gcp-ip", {}) == {"interface": "ens5"}
    assert autodetect.with_detected_values("aws-ip", {"interface": "ens6"}) == {"interface": "ens6"}


@pytest.mark.parametrize("name", ["aws-fencing", "gcp-fencing", "azure-fencing"])
def test_cloud_fence_device_has_a_delay_only_for_two_nodes_and_rejects_unknown_nodes(name: str) -> None:
    wizard = load(name)
    mapped = next(each.name for each in wizard.parameters if each.kind == "node_map")
    given = {each.name: each.example for each in wizard.parameters if each.required}
    assert fill(wizard, given).lines().count("pcmk_delay_max") == 1
    assert "pcmk_delay_max" not in fill(wizard, given | {mapped: "n1:a;n2:b;n3:c"}).lines()
    with pytest.raises(WizardError, match="there is no node 'n2'; nodes: n1, n3"):
        fill(wizard, given, ["n1", "n3"])


def test_google_cloud_instances_default_to_short_node_names() -> None:
    lines = fill(load("gcp-fencing"), {"zones": "n1.example.com:b;n2:c", "instances": "n2:vm-2"}).lines()
    assert re.findall(r"plug=(\S+) zone=(\S+)", lines) == [("n1", "b"), ("vm-2", "c")]


def test_cloud_address_follows_a_promoted_instance() -> None:
    lines = fill(load("azure-ip"), {"ip": "192.0.2.1", "port": "62500", "service": "dbs:Promoted"}).lines()
    assert lines.endswith("\ncolocation vip-with-dbs inf: g-vip dbs:Promoted\n")


def with_devices(*lines: str) -> WorkingCopy:
    copy = WorkingCopy.from_bytes(EMPTY.encode())
    for line in ("node n1", "node n2 attributes rack=4", *lines):
        copy.enter(line)
    return copy


DEVICES = (
    "primitive a stonith:fence_apc pcmk_host_list=n1,n2",
    "primitive b stonith:fence_apc pcmk_host_list=n1,n2 priority=5",
    "primitive c stonith:fence_apc pcmk_host_list=n2",
)


@pytest.mark.parametrize(
    ("before", "n1", "n2"),
    [
        ("", "kdump b a", "kdump b a c"),
        ("n1: a,b", "kdump a,b", "kdump b a c"),
        ("n1: a b n2: c a,b", "kdump a b", "kdump c a,b"),
        ("pattern:^n a,b n2: c", "kdump a,b", "kdump c"),
        ("attr:rack=4 c a,b", "kdump b a", "kdump c a,b"),
    ],
)
def test_kdump_precedes_all_existing_fencing_levels(before: str, n1: str, n2: str) -> None:
    copy = with_devices(*DEVICES, *([f"fencing_topology {before}"] if before else []))
    apply_wizard(copy, fill(load("kdump"), {}))
    levels = devices_of(copy.document, concurrent=True, watchdog_ms=0).levels
    assert [" ".join(",".join(each.devices) for each in levels_for(name, levels)) for name in ("n1", "n2")] == [n1, n2]
    assert verify_cib(to_line(copy.cib).encode()) == []


def test_kdump_is_rejected_without_a_fallback_device() -> None:
    copy = with_devices(DEVICES[2])
    with pytest.raises(WizardError, match="no fence device can fence n1 as a fallback if the first fencing level"):
        apply_wizard(copy, fill(load("kdump"), {}))
    assert copy.find("kdump") is None


def test_only_a_new_replicated_database_gets_an_access_rule(tmp_path: Path, be_of: Callable[[str], None]) -> None:
    be_of("debian")
    for name, text in DEBIAN.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    new = autodetect.with_detected_values("postgresql-ha", {})
    assert new == {"pgdata": "/var/lib/postgresql/15/db", "hba": "host all all samenet scram-sha-256"}
    existing = autodetect.with_detected_values("postgresql-ha", {"pgdata": "/srv/shop"})
    config = "/etc/postgresql/13/shop/postgresql.conf"
    assert existing == {"pgdata": "/srv/shop", "port": "5433", "config": config, "copy_config": "true"}


def test_a_generated_password_is_in_the_configuration_only_with_a_warning() -> None:
    wizard, given = load("postgresql-ha"), {"node": "n1", "virtual-ip:ip": "192.0.2.30"}
    plain, secret = fill(wizard, given), fill(wizard, given, uses_secrets=True)
    assert plain.passwords != secret.passwords
    assert plain.passwords["replication_password"] in plain.lines()
    assert "crm resource secret db stash replication_password" in plain.warnings()[0]
    assert secret.passwords["replication_password"] not in secret.lines()
    assert ("lrm://" in secret.lines(), secret.warnings()) == (True, [])
