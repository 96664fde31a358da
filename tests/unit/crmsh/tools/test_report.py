"""Tests for the contents of `crm report` and the masking of secrets."""

from __future__ import annotations

import ast
import io
import os
import re
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from cib.values.parameter_digests import FEATURE_SET, operation_digest, secure_digest
from crmsh.shell.report_arguments import read_request
from ipc.log.record import Note
from ipc.tool_error import Failure
from manage.common.secrets_in_files import Masking
from manage.stack.corosync import log_reading
from manage.state.history.log_entry import LogEntry
from manage.state.history.log_locations import unpack
from manage.state.history.scheduler_inputs import saved_input
from manage.state.history.scheduler_replay import SchedulerReplay
from manage.support_report.log_analysis import LogAnalysis
from pengine.local_timezone import local_zone
from tests.unit.crmsh.past import BEGAN, BETA_IS_BACK, PastNode
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run

HERE = os.uname().nodename
FRAME = "-f '2026-03-01 10:00' -t '2026-03-01 11:00'"
SECRET = "open-sesame"
WITH_SECRET = TWO_NODES.replace('name="ip" value="192.0.2.10"', f'value="{SECRET}" name="passwd"')


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A node with a past and secrets; the configuration that is in force."""
    monkeypatch.setenv("TZ", "UTC")
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.setattr("crmsh.invocation.preferences.SYSTEM_FILE", str(tmp_path / "crm.conf"))
    for name in ("config", "state", "run", "log"):
        (tmp_path / name).mkdir()
        monkeypatch.setenv(f"PACEKEEPER_{name.upper()}_DIR", str(tmp_path / name))
    node = PastNode(tmp_path / "log/ha-log", tmp_path / "state/pengine", HERE)
    node.decided(0, WITH_SECRET)
    node.wrote(10, Note("warning", "operation.failed", f"db: start failed (1); db said: password={SECRET}"))
    node.decided(60, BETA_IS_BACK)
    (tmp_path / "config/ha.cf").write_text(f"node alpha beta\nstonith_host * external/ipmi alpha ::1 root {SECRET}\n")
    (tmp_path / "config/authkeys").write_text(f"auth 1\n1 sha256 {SECRET}\n")
    path = tmp_path / "cib.xml"
    path.write_text(WITH_SECRET)
    return path


def test_report_contains_the_events_and_no_secrets(cib: Path, tmp_path: Path) -> None:
    ran = run(cib, f"report -S -M {FRAME} {tmp_path}/outage")
    assert ran.out == f"{tmp_path}/outage.tar.bz2\n"
    unpack(Path(ran.out.strip()), tmp_path / "unpacked")
    part = tmp_path / "unpacked/outage" / HERE
    names = {path.name for path in part.iterdir()}
    assert names == {
        "cib.xml", "configuration.txt", "crm_mon.txt", "ha-log.txt", "ha.cf", "pengine", "system.txt", "timezone.txt",
        "versions.txt", "incidents.json",
    }  # fmt: skip
    kept = [saved_input(path, HERE).read() for path in sorted((part / "pengine").iterdir())]
    assert len(kept) == 2
    assert not any(SECRET.encode() in data for data in kept)
    assert not any(SECRET in path.read_text() for path in part.iterdir() if path.is_file())
    analysis = (tmp_path / "unpacked/outage/analysis.txt").read_text()
    assert f"Error output of agents (1):\n  2026-03-01 10:00:10 {HERE}: db: start failed (1)" in analysis


def test_report_includes_cib_versions_of_its_period_and_the_preceding_version(cib: Path, tmp_path: Path) -> None:
    (tmp_path / "state/cib").mkdir()
    for number, second in enumerate((-900, -600, 60, 120, 7200)):
        path = tmp_path / f"state/cib/cib-{number}.raw"
        path.write_text(WITH_SECRET.partition("<status>")[0] + "</cib>")
        os.utime(path, (BEGAN + second, BEGAN + second))
    run(cib, f"report -S -d -M {FRAME} {tmp_path}/outage")
    kept = sorted((tmp_path / "outage" / HERE / "cib").iterdir())
    assert [path.name for path in kept] == ["cib-1.raw", "cib-2.raw", "cib-3.raw"]
    assert not any(SECRET in path.read_text() for path in kept)


def test_peer_data_is_collected_over_ssh_and_missing_nodes_are_reported(
    cib: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # In the place of ssh: alpha answers as this machine does, beta can't be reached.
    ssh = tmp_path / "bin/ssh"
    ssh.parent.mkdir()
    ssh.write_text(f"""#!/bin/sh
for word; do command=$word; [ "$word" = beta ] && {{ echo "beta: no route to host" >&2; exit 255; }}; done
cd {Path(__file__).parents[4]} && eval "exec {sys.executable} -m crmsh.shell.${{command}}"
""")
    ssh.chmod(0o755)
    monkeypatch.setenv("PATH", f"{ssh.parent}:{os.environ['PATH']}")
    monkeypatch.setenv("CIB_file", str(cib))
    ran = run(cib, f"report -v -d -M -n 'alpha beta' -L 'start f.iled' {FRAME} {tmp_path}/outage")
    assert "INFO: collecting data from alpha, beta" in ran.err
    assert re.search(r"INFO: alpha: \d+ files, \d+ KiB, in ", ran.err)
    assert ran.out == f"{tmp_path}/outage\n"
    assert "cannot collect data from beta: beta: no route to host. Run 'crm report -S -d " in ran.err
    assert (tmp_path / "outage/alpha/ha-log.txt").read_text().count("transition.begins") == 2
    analysis = (tmp_path / "outage/analysis.txt").read_text()
    assert "cannot collect data from beta" in analysis
    assert "Lines that match the search pattern (1):\n  2026-03-01 10:00:10 alpha: db: start failed (1)" in analysis
    assert sorted(path.name for path in (tmp_path / "outage").iterdir()) == ["alpha", "analysis.txt"]


def test_crmsh_5_finds_its_archive_and_the_version_on_a_line_of_its_own(cib: Path, tmp_path: Path) -> None:
    cib.write_text(re.sub(r">\s+<", "><", cib.read_text()))  # as the controller gives it
    assert not run(cib, f"report -S -M -Z -Q -f 'Sun Mar  1 10:00:00 2026' {tmp_path}/live").failed
    for packing in ("bz2", "gz"):
        with tarfile.open(tmp_path / f"live.tar.{packing}", f"r:{packing}") as archive:
            lines = archive.extractfile(f"live/{HERE}/cib.xml").readlines()
        assert [line.count(b"<") for line in lines if b"dc-version" in line] == [1]


def test_existing_report_is_replaced_only_on_request(cib: Path, tmp_path: Path) -> None:
    (tmp_path / "outage.tar.bz2").write_text("precious")
    assert "exists: name another destination, or replace it with -Z" in run(cib, f"report -S -M {tmp_path}/outage").err
    assert (tmp_path / "outage.tar.bz2").read_text() == "precious"
    assert not run(cib, f"report -S -M -Z {tmp_path}/outage").failed
    assert "not a report, so it was not replaced" in run(cib, f"report -S -M -Z -d {tmp_path}/state").err
    assert (tmp_path / "state/pengine").is_dir()


def test_stopped_node_reports_from_its_files_on_disk(cib: Path, tmp_path: Path) -> None:
    (tmp_path / "state/cib").mkdir()
    cib.rename(tmp_path / "state/cib/cib.xml")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("CIB_")}
    command = [sys.executable, "-m", "crmsh.shell.crm", "report", "-S", "-M", "-d", str(tmp_path / "outage")]
    ran = subprocess.run(command, env=environment, capture_output=True, text=True, check=True)
    assert "the status is missing, and the configuration was read from disk" in ran.stderr
    assert "primitive vip IPaddr2" in (tmp_path / "outage" / HERE / "configuration.txt").read_text()


def test_values_are_masked_by_their_names_and_nothing_else_changes() -> None:
    masking = Masking(("pin_*",))
    pairs = b"""<nvpair id="a" name='PassWord' value='a > "b"'/><nvpair id="b" value="1" name="pin_2"/>"""
    assert masking.document(pairs) == (
        b"""<nvpair id="a" name="PassWord" value="******"/><nvpair id="b" value="******" name="pin_2"/>"""
    )
    others = b'<nvpair id="passwd" name="ip" value="1"/><nvpair id="c" name="passwd"/><op name="passwd" value="1"/>'
    assert masking.document(others) == others
    assert (
        masking.text("passwd=x, password: 'a b' pin_1=2 compass=3")
        == "passwd=******, password: ****** pin_1=****** compass=3"
    )


def test_legacy_s_option_takes_a_value_only_if_an_argument_is_left_over() -> None:
    assert read_request(["-s", "/tmp/x"]).destination == "/tmp/x"
    both = read_request(["-s", "pin*", "/tmp/x.tar.bz2"])
    assert (both.patterns, both.destination) == (("pin*",), "/tmp/x")


def view(at: float, node: str, members: str) -> LogEntry:
    """A view that a node installed."""
    return LogEntry(at, node, "", "notice", "", "heartbeat", "view.installed", {"members": members})


def test_network_partition_is_reported_with_both_sides_and_its_duration() -> None:
    findings = LogAnalysis(local_zone("UTC"))
    everybody = "n1,n2,n3"
    findings.read(
        [*(view(0, name, everybody) for name in ("n1", "n2", "n3")), view(10, "n1", "n1,n2"), view(10, "n2", "n1,n2"),
         view(11, "n3", "n3"), view(71, "n1", everybody), view(71, "n2", everybody), view(71, "n3", everybody)]
    )  # fmt: skip
    assert findings.lines() == ["Network partitions (1):", "  1970-01-01 00:00:11 n1, n2 | n3: for 1 min"]


def test_node_failure_is_not_reported_as_a_partition() -> None:
    findings = LogAnalysis(local_zone("UTC"))
    findings.read([view(0, "n1", "n1,n2"), view(0, "n2", "n1,n2"), view(10, "n1", "n1")])
    assert findings.lines() == ["The logs contain no failures, fencing, lost nodes or errors."]


@pytest.mark.parametrize("name", ["../out", "/tmp/out", "a/../../out"])
def test_report_extraction_stays_inside_its_directory(tmp_path: Path, name: str) -> None:
    with tarfile.open(tmp_path / "bad.tar", "w") as archive:
        archive.addfile(tarfile.TarInfo(name))
    with pytest.raises(Failure, match="outside its own directory"):
        unpack(tmp_path / "bad.tar", tmp_path / "place")
    assert [path.name for path in tmp_path.iterdir()] == ["bad.tar"]


def test_links_in_a_report_archive_are_not_extracted(tmp_path: Path) -> None:
    with tarfile.open(tmp_path / "bad.tar", "w") as archive:
        link = tarfile.TarInfo("n1/ha-log.txt")
        link.type, link.linkname = tarfile.SYMTYPE, "/etc/shadow"
        archive.addfile(link)
    unpack(tmp_path / "bad.tar", tmp_path / "place")
    assert not (tmp_path / "place").exists()


ONE_RESOURCE = """\
<cib crm_feature_set="{version}" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"
     have-quorum="1" dc-uuid="n1">
  <configuration>
    <crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/>
    </cluster_property_set></crm_config>
    <nodes><node id="n1" uname="n1"/></nodes>
    <resources><primitive id="db" class="ocf" provider="heartbeat" type="Dummy"><instance_attributes id="db-values">
      <nvpair id="db-passwd" name="passwd" value="{secret}"/><nvpair id="db-size" name="size" value="{size}"/>
    </instance_attributes></primitive></resources>
    <constraints/>
  </configuration>
  <status><node_state id="n1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
    <lrm id="n1"><lrm_resources><lrm_resource id="db" class="ocf" provider="heartbeat" type="Dummy">
      <lrm_rsc_op id="db_last_0" operation_key="db_start_0" operation="start" call-id="5" rc-code="0" op-status="0"
        interval="0" transition-key="1:1:0:x" transition-magic="0:0;1:1:0:x" crm_feature_set="{version}"
        op-digest="{digest}" op-secure-params=" passwd " op-secure-digest="{secure}"/>
    </lrm_resource></lrm_resources></lrm></node_state></status>
</cib>
"""


def test_masking_does_not_change_the_scheduler_result(tmp_path: Path) -> None:
    given = {"passwd": SECRET, "size": "1"}
    digests = {"digest": operation_digest(given, 0), "secure": secure_digest(given, 0, ["passwd"])}

    def plans(size: int) -> list[str]:
        document = ONE_RESOURCE.format(version=FEATURE_SET, secret=SECRET, size=size, **digests).encode()
        path = tmp_path / "pe-input-0"
        path.write_bytes(Masking().document(document))
        assert SECRET.encode() not in path.read_bytes()
        return SchedulerReplay(saved_input(path, "n1")).planned_actions()

    assert plans(size=1) == []
    assert plans(size=2) == ["restart db on n1"]


def test_a_masked_url_causes_no_restart_in_a_replay(tmp_path: Path) -> None:
    given = {"passwd": SECRET, "size": "http://localhost/status"}
    digests = {"digest": operation_digest(given, 0), "secure": secure_digest(given, 0, ["passwd"])}
    document = ONE_RESOURCE.format(version=FEATURE_SET, secret=SECRET, size=given["size"], **digests).encode()
    (path := tmp_path / "pe-input-0").write_bytes(Masking().document(document))
    assert b"http://localhost/******" in path.read_bytes()
    assert SchedulerReplay(saved_input(path, "n1")).planned_actions() == []


def test_report_for_crmsh_history_is_readable_by_both_shells(cib: Path, tmp_path: Path) -> None:
    node = PastNode(tmp_path / "log/ha-log", tmp_path / "state/pengine", HERE)
    node.decided(0, TWO_NODES)
    node.wrote(1, Note("notice", "order", "db:1_start_0 on beta", {"transition": 1}))
    node.wrote(5, Note("error", "peer.lost", f"{HERE} is lost", {"peer": HERE}), "heartbeat")
    node.add(6, "IPaddr2(vip)[9]: 2026/03/01_10:00:06 INFO: added\n  and more")
    run(cib, f"report -S -M {FRAME} -d {tmp_path}/plain")
    asked = "-Z -Q -f 'Sun Mar  1 10:00:00 2026' -t '2026-03-01 11:00:00'"
    assert run(cib, f"report -S -M {asked} -d {tmp_path}/live").out == ""
    assert (tmp_path / "live/description.txt").read_text().startswith("Date: ")
    lines = (tmp_path / "live" / HERE / "ha-log.txt").read_text().splitlines()
    assert all(line.startswith("2026-03-01T10:00:0") and line.split()[1] == HERE for line in lines[:-1])
    assert re.findall(r'crmsh="(.*) "\]', "\n".join(lines)) == [
        "pacemaker-controld Processing graph 1 derived from pengine/pe-input-0.bz2",
        "(db)[start]",
        "pacemaker-controld Transition 1 (Complete=2, Incomplete=0, Source=pengine/pe-input-0.bz2): Complete",
        f"memb: {HERE} ERROR:",
    ]
    plain, adapted = (
        run(cib, f"history source {tmp_path}/{name}", "history transitions") for name in ("plain", "live")
    )
    assert "2 s, complete" in plain.out
    assert adapted.out == plain.out


@pytest.mark.parametrize(
    ("words", "flag"),
    [
        (f"__slave DEST=r FROM_TIME={BEGAN} TO_TIME=0 NODES=a b SANITIZE_RULE_DICT={{passw.*: None, fake: raw}} "
         "EXTRA_LOGS=", "COMPRESS HB_REPORT DATA:::"),
        (f"""__collector '{{"from_time": {BEGAN}, "name": "r", "sensitive_regex_list": ["fake"]}}'""",
         "COMPRESS CRM_REPORT DATA:::"),
    ],
)  # fmt: skip
def test_crmsh_report_receives_masked_data_from_this_node(cib: Path, words: str, flag: str) -> None:
    cib.write_text(WITH_SECRET.replace('name="passwd"', 'name="fake"'))
    (line,) = run(cib, f"report {words}").out.splitlines()
    with tarfile.open(fileobj=io.BytesIO(ast.literal_eval(line.removeprefix(flag)))) as archive:
        assert {f"{HERE}/{name}" for name in ("ha-log.txt", "RUNNING", "sysinfo.txt")} <= set(archive.getnames())
        document = archive.extractfile(f"{HERE}/cib.xml").read().decode()
    assert 'name="fake"' in document
    assert SECRET not in document


@pytest.mark.parametrize("words", ["__slave", "__slave FROM_TIME=inf", "__collector", "__collector []"])
def test_a_collector_without_a_time_frame_is_refused(cib: Path, words: str) -> None:
    assert "is used internally by crmsh" in run(cib, f"report {words}").err


def collect(cib: Path, options: str = "", *before: str) -> tuple[Path, str]:
    ran = run(cib, *before, f"report -S -M -d {FRAME} {options} {cib.parent}/outage")
    assert not ran.failed, ran.err
    return cib.parent / "outage" / HERE, ran.err


@pytest.mark.slow
def test_traces_are_collected_on_request_without_secrets_or_other_files(cib: Path, tmp_path: Path) -> None:
    directory = tmp_path / "traced/IPaddr2"
    directory.mkdir(parents=True)
    trace, other = directory / "vip.start.2026-03-01.10:00:05", directory / "shadow"
    for path in (trace, other):
        path.write_text(f"OCF_RESKEY_pin=stored'\\''apart\n+ login -x{SECRET} 'stored'\\''apart'\n")
        os.utime(path, (BEGAN + 5, BEGAN + 5))
    (directory / "vip.stop.2026-03-01.10:00:05").symlink_to(other)
    (directory / "vip.stop.2026-09-01.10:00:05").touch()
    part, _ = collect(cib, "", f"resource trace vip start {directory.parent}", "resource param vip set pin lrm://")
    assert not (part / "traces").exists()
    collect(cib, "-Z --traces")
    (copied,) = (path for path in (part / "traces").rglob("*") if path.is_file())
    assert copied.name == trace.name
    assert "+ login -x******" in copied.read_text()
    assert not re.search(f"{SECRET}|stored|apart", copied.read_text())


def test_traces_that_another_node_sends_unasked_are_dropped(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fetch(_nodes, into, *_):
        (into / "older/traces").mkdir(parents=True)
        (into / "older/traces/vip.start").write_text(SECRET)
        return []

    monkeypatch.setattr("crmsh.shell.report_command.fetch", fetch)
    part, _ = collect(cib)
    assert list((part.parent / "older").iterdir()) == []


@pytest.mark.slow
@pytest.mark.parametrize("suffix", ["xz", "gz", "bz2"])
def test_damaged_rotated_log_does_not_hide_the_current_log(cib: Path, tmp_path: Path, suffix: str) -> None:
    damaged = tmp_path / f"log/ha-log.1.{suffix}"
    damaged.write_text("not an archive")
    os.utime(damaged, (BEGAN, BEGAN))
    part, warnings = collect(cib)
    assert f"cannot read the log {damaged}" in warnings
    assert "start failed" in (part / "ha-log.txt").read_text()


@pytest.mark.slow
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_extra_file_without_timestamps_is_copied_whole(cib: Path, tmp_path: Path, encoding: str) -> None:
    (tmp_path / "notes").write_text(f"größe=1\npassword={SECRET}\n", encoding=encoding)
    part, _ = collect(cib, f"-E {tmp_path}/notes")
    assert (part / "notes.txt").read_text() == "größe=1\npassword=******\n"


@pytest.mark.slow
def test_raw_rule_masks_a_value_in_all_files(cib: Path, tmp_path: Path) -> None:
    (tmp_path / "notes").write_text("connecting to bluebird\n")
    settings = ("resource param vip set site bluebird", "resource meta vip set note at-bluebird")
    part, _ = collect(cib, f"-E {tmp_path}/notes", *settings, "options set sanitize-rule pin|si.*:raw")
    assert (part / "notes.txt").read_text() == "connecting to ******\n"
    assert not any(b"bluebird" in path.read_bytes() for path in part.rglob("*") if path.is_file())
    assert "sanitize_rule" in next(part.rglob("crm.conf")).read_text()


IN_FILE, IN_JOURNAL = "Mar 01 10:00:05 in the file\n", "2026-03-01T10:00:06+0000 in the journal\n"


@pytest.fixture
def corosync_logs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    """A function that sets Corosync's `to_logfile` line and the contents of its log file and of the journal."""

    def arrange(setting, in_file, in_journal):
        (log := tmp_path / "corosync.log").write_text(in_file)
        conf = f"logging {{\n{setting}\nlogfile: {log}\n}}\n"
        monkeypatch.setattr("manage.stack.corosync.local_corosync.is_engine", lambda: True)
        monkeypatch.setattr("manage.stack.corosync.local_corosync.read_text", lambda: conf)
        monkeypatch.setattr("manage.support_report.node_collector.OF_COROSYNC", ())
        monkeypatch.setattr("manage.stack.corosync.log_reading.journal", lambda *_: in_journal)

    return arrange


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setting", "in_file", "in_journal", "expected"),
    [
        ("to_logfile: yes", IN_FILE, IN_JOURNAL, IN_FILE),
        ("to_logfile: no", "", "", None),
        ("to_logfile: no", IN_FILE, "", IN_FILE),
        ("to_logfile: no", "", IN_JOURNAL, IN_JOURNAL),
        ("to_logfile: no", "Feb 01 09:00:00 before the period\n", IN_JOURNAL, IN_JOURNAL),
        ("to_logfile: no", IN_FILE, IN_JOURNAL, IN_FILE + IN_JOURNAL),
        ("", "", IN_JOURNAL, IN_JOURNAL),
    ],
)
def test_former_corosync_log_file_does_not_hide_the_journal(
    cib: Path, corosync_logs, setting, in_file, in_journal, expected
) -> None:
    corosync_logs(setting, in_file, in_journal)
    collected = collect(cib)[0] / "corosync.log"
    assert (collected.read_text() if collected.exists() else None) == expected
    assert log_reading.recent_log() == (in_file if setting == "to_logfile: yes" else in_journal)


def test_log_file_of_one_corosync_subsystem_is_read(corosync_logs) -> None:
    corosync_logs("logger_subsys {\nsubsys: QUORUM\nto_logfile: yes\n}", IN_FILE, IN_JOURNAL)
    assert log_reading.recent_log() == IN_FILE


@pytest.mark.slow
def test_unreadable_journal_is_reported(cib: Path, corosync_logs, monkeypatch: pytest.MonkeyPatch) -> None:
    def unreadable(*_):
        raise Failure(1, "cannot read Corosync's log from the journal")

    corosync_logs("to_logfile: no", IN_FILE, "")
    monkeypatch.setattr("manage.stack.corosync.log_reading.journal", unreadable)
    part, warnings = collect(cib)
    assert "cannot read Corosync's log from the journal" in warnings
    assert (part / "corosync.log").read_text() == IN_FILE


def test_report_fails_if_no_node_sends_data(cib: Path, tmp_path: Path) -> None:
    assert "no node sent any data" in run(cib, f"report -n .invalid {tmp_path}/outage").err
    assert not (tmp_path / "outage.tar.bz2").exists()


def test_secret_is_found_in_a_traced_environment_with_escaped_newlines() -> None:
    trace = f"+ env=$'\\nOCF_RESKEY_ip=\\nOCF_RESKEY_passwd={SECRET}\\nPATH=/bin'\n+ login {SECRET}\n"
    assert Masking().trace(trace).endswith("+ login ******\n")
