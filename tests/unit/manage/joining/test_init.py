"""Prompts, options and errors of `crm cluster init`."""

from __future__ import annotations

import io
import re
from collections.abc import Callable, Sequence
from pathlib import Path
from types import SimpleNamespace

import pytest

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import run_line
from crmsh.levels.root import LEVEL
from crmsh.levels.setup import cluster_init
from manage.cib_backend import FileBackend
from manage.nodes.joining import setup_steps
from manage.nodes.joining.machine_setup import has_cluster
from manage.nodes.joining.messages import File, Interface
from manage.nodes.setup import creation

ROOM, CABLE = Interface("eth0", "10.0.0.1", 24, 1500), Interface("eth1", "10.1.0.1", 16, 1500)


class Here(FileBackend):
    """A machine whose cluster does not run."""

    live = True


Init = Callable[..., tuple[list[object], str]]


@pytest.fixture
def init(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Init:
    """Enter the command on a machine in two networks; nothing is started."""
    for name in ("CONFIG", "STATE", "RUN", "LOG"):
        monkeypatch.setenv(f"PACEKEEPER_{name}_DIR", str(tmp_path / name))
    begun: list[object] = []

    def begin(_backend: object, _entrance: object, files: Sequence[File], name: str, *_: object) -> None:
        ha_cf = next(file.content.decode() for file in files if file.name == "ha.cf")
        begun.append((name, re.findall(r"(?m)^ucast (\w+)", ha_cf)))

    monkeypatch.setattr(creation, "create_cluster", begin)
    monkeypatch.setattr(cluster_init, "interfaces", lambda: iter((ROOM, CABLE)))
    monkeypatch.setattr(creation, "other_software", lambda **_: ())
    monkeypatch.setattr(creation, "corosync_conflicts", lambda engine: ())
    monkeypatch.setattr(creation, "about_name", lambda name: ())
    monkeypatch.setattr(creation, "finish_node_setup", lambda *_: None)
    monkeypatch.setattr(cluster_init, "print_invitation", lambda *_: None)

    def entered(options: str = "", answers: Sequence[str] | None = None) -> tuple[list[object], str]:
        begun.clear()
        said = io.StringIO()
        session = ShellSession(Here("/nonexistent"), display="plain", out_stream=said, err_stream=said)
        given = iter(answers or ())
        if answers is not None:
            session.ask = lambda question: next(given)
        else:
            session.line_number = 1  # as in a file: nobody answers
        session.path = [LEVEL]
        run_line(session, f"cluster init {options}")
        assert next(given, None) is None, "every answer was wanted"
        return list(begun), said.getvalue()

    return entered


def test_undetectable_settings_are_prompted_for(init: Init) -> None:
    begun, said = init(answers=["10.1.0.0", "eth0", "shop"])
    assert begun == [("shop", ["eth1", "eth0"])]
    assert "eth0: 10.0.0.1, network 10.0.0.0/24" in said
    assert init(answers=["", "", ""])[0] == [("hacluster", ["eth0"])]


def test_finished_setup_leaves_no_sbd_backup_or_old_invitation(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "backup").touch()
    monkeypatch.setenv("PACEKEEPER_CONFIG_DIR", str(tmp_path))
    monkeypatch.setattr("manage.nodes.joining.sbd_join._BACKUP", tmp_path / "backup")
    monkeypatch.setattr(setup_steps, "claim_commands_and_units", list)
    monkeypatch.setattr(setup_steps.node_service_control, "enable", lambda: True)
    withdrawn: list[object] = []
    monkeypatch.setattr(setup_steps, "withdraw", withdrawn.append)
    setup_steps.finish_node_setup(ShellSession(Here("/nonexistent")), SimpleNamespace(commit=list))
    assert not (tmp_path / "backup").exists()
    assert withdrawn


def test_options_replace_all_prompts(init: Init) -> None:
    assert init("-y -n shop -i eth0 --interface=10.1.0.1")[0] == [("shop", ["eth0", "eth1"])]


@pytest.mark.parametrize(
    ("options", "why"),
    [
        ("-y", "use -i to select the one that the nodes share"),
        ("-y -i eth7", "this machine has no network 'eth7'"),
        ("-y -i eth0 -i 10.0.0.1", "given twice"),
        ("-y -i eth0 -n a/b", "invalid cluster name"),
        ("-y -i", "Missing argument for -i"),
        ("-y --valid 0", "expected a whole number from 1 to 1440 minutes"),
        ("-y -i eth0 -n ' '", "-n needs a value"),
        ("-y -I", "has an IPv6 address"),
        ("-y -t tcp", "expected knet, udpu, udp"),
        ("-y -t knet --engine heartbeat", "-t requires the Corosync stack"),
        ("-y -i eth0 -A shop", "expected an unused IPv4 or IPv6 address"),
        ("-y -i eth0 -N @n2", "expected [USER@]HOST"),
        ("-y --if-needed -N n2", "-N cannot be used with --if-needed"),
        ("-y --node n1=10.0.0.1 --key-file key -A 10.0.0.9", "-A cannot be used with --key-file"),
        ("csync2", "Use 'crm cluster copy'"),
        ("admin -A 10.0.0.9 -n shop", "-n cannot be used with the stage 'admin'"),
        ("qdevice --qnetd-hostname q --qdevice-heuristics 'ls /'", "absolute paths"),
        ("qdevice --qnetd-hostname q --qdevice-heuristics-mode on", "requires --qdevice-heuristics"),
        ("corosync --engine heartbeat", "the stage 'corosync' requires the Corosync stack"),
        ("cluster -y -N n2", "-N cannot be used with the stage 'cluster'"),
        ("everything", "unknown stage 'everything'"),
    ],
)
def test_invalid_input_creates_nothing(init: Init, options: str, why: str) -> None:
    begun, said = init(options)
    assert begun == []
    assert why in said


def test_existing_cluster_is_replaced_only_on_request(init: Init, tmp_path: Path) -> None:
    (tmp_path / "CONFIG").mkdir()
    (tmp_path / "CONFIG/ha.cf").touch()
    begun, said = init("-y -i eth0")
    assert begun == []
    assert "-F to move its files aside and create a new cluster" in said
    assert init("-F -i eth0")[0] == [("hacluster", ["eth0"])]


def test_dry_run_of_join_creates_no_invitation(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        "manage.nodes.remote_execution.ssh_logins.SshLogins.run", lambda *_, **__: pytest.fail("ssh was used")
    )
    errors = io.StringIO()
    session = ShellSession(Here("/nonexistent"), dry_run=True, err_stream=errors)
    session.path = [LEVEL]
    run_line(session, "cluster join -c n1")
    assert "-c has no dry run" in errors.getvalue()


def test_quiet_hides_progress_but_not_warnings(init: Init) -> None:
    begun, said = init("-qy -i eth0")
    assert (begun, "INFO" in said, "WARNING" in said) == ([("hacluster", ["eth0"])], False, True)


@pytest.fixture
def conf(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the path of corosync.conf on a machine whose Corosync is simulated."""
    path = tmp_path / "corosync/corosync.conf"
    for name, value in (("DIRECTORY", path.parent), ("CONF", path), ("KEY", path.with_name("authkey"))):
        monkeypatch.setattr(creation.config_files, name, value)
    monkeypatch.setattr(creation.config_files, "validation_errors", lambda _: ())
    monkeypatch.setattr(creation.local_corosync, "is_installed", lambda: True)
    monkeypatch.setattr(creation, "MemberAdmission", lambda _: SimpleNamespace(links=lambda: [ROOM]))
    monkeypatch.setattr("manage.stack.corosync.service_control.stop", lambda: None)
    return path


def test_corosync_conf_can_be_edited_between_the_stages(init: Init, conf: Path) -> None:
    assert "run 'crm cluster init corosync' first" in init("cluster -y")[1]
    assert init("corosync -y -i eth0 -n shop")[0] == []
    assert not has_cluster()
    conf.write_text(conf.read_text().replace("shop", "store"))
    assert init("cluster -y")[0] == [("store", [])]


def test_cluster_stage_rejects_the_node_list_of_an_existing_cluster(init: Init, conf: Path) -> None:
    init("corosync -y -i eth0")
    conf.write_text(creation.node_list.with_node(conf.read_text(), "peer", {0: "10.0.0.2"}))
    begun, output = init("cluster -F")
    assert begun == []
    assert "must contain only" in output


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        ("cluster -c n1", "-c has no dry run"),
        ("ssh", "specify the node with -c"),
        ("ssh_merge -c n1 --standby", "--standby cannot be used with the stage"),
        ("everything", "The stages are ssh,"),
    ],
)
def test_join_stages(arguments: str, error: str) -> None:
    errors = io.StringIO()
    session = ShellSession(Here("/nonexistent"), dry_run=True, err_stream=errors)
    session.path = [LEVEL]
    run_line(session, f"cluster join {arguments}")
    assert error in errors.getvalue()


def test_firewall_is_opened_only_on_request_and_after_validation(init: Init, monkeypatch: pytest.MonkeyPatch) -> None:
    opened = []
    monkeypatch.setattr(creation.firewall, "open_ports", lambda _, engine: opened.append(engine))
    init("-y -i eth0")
    init("-y -i eth7 --firewalld")
    assert opened == []
    init("-y -i eth0 --firewalld")
    assert opened == ["heartbeat"]
