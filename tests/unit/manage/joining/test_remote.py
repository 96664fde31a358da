"""Joining and removing remote nodes: certificates, connection resources and errors."""

from __future__ import annotations

import socket
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from types import SimpleNamespace

import pytest

from cib.configuration import nodes, remote_nodes, voters
from crmd.remote_access.credential_files import UnusableFile
from crmd.remote_access.remote_node_certificates import machine_context, member_context
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.access.certificates import fingerprint
from manage.access.remote_node_certificates import issue_for, provide_authority
from manage.cib_backend import FileBackend
from manage.installation.system.system_files import REMOTE, units
from manage.nodes.joining import node_removal, remote_node_admission
from manage.nodes.joining.config_file_transfer import JoinFiles, shared_files
from manage.nodes.joining.host_facts import remote_port_conflicts
from manage.nodes.joining.invitation import Invitation
from manage.nodes.joining.messages import Admitted, Joined, LetIn, Machine, Running, Welcome
from manage.nodes.joining.remote_node_admission import RemoteAdmission
from manage.nodes.joining.remote_node_session import RemoteJoinSession
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run
from tests.unit.manage.joining.test_join_session import Stranger

NEW = Machine("db7.example.org", "1", 0, (), knows_remote=True)


def directories(root: Path) -> NodeDirectories:
    root.mkdir(exist_ok=True)
    return NodeDirectories(root / "ha.d", root / "state", root / "run", root / "log")


class Site:
    """A member whose cluster is a file, and a machine whose daemon only shakes hands."""

    def __init__(self, root: Path, listener: socket.socket) -> None:
        self.member, self.machine = directories(root / "member"), directories(root / "machine")
        self.member.config.mkdir()
        provide_authority(self.member.config)
        self.cib, self._listener = root / "cib.xml", listener
        self.port = listener.getsockname()[1]
        self.cib.write_text(TWO_NODES)
        self.state = SimpleNamespace(dc="alpha", members=("alpha", "beta"), all_joined=True)

    def backend(self) -> FileBackend:
        backend = FileBackend(str(self.cib))
        backend.client = lambda: SimpleNamespace(state=lambda: self.state)
        return backend

    def side(self, name: str = "db7", *, guest: bool = False) -> RemoteAdmission:
        return RemoteAdmission(self.member, self.backend(), name, "127.0.0.1", guest=guest)

    def join(self, name: str = "db7", *, guest: bool = False) -> Welcome:
        side = self.side(name, guest=guest)
        welcome = side.welcome(NEW)
        JoinFiles(self.machine).put(side.files())
        with self.answering(machine_context(self.machine.config)):
            side.enter()
        return welcome

    @contextmanager
    def answering(self, context: ssl.SSLContext) -> Iterator[list[bool]]:
        """Yields a list that gets an entry if the client is accepted."""
        accepted = []

        def answer() -> None:
            with suppress(OSError), self._listener.accept()[0] as bare, context.wrap_socket(bare, server_side=True):
                accepted.append(True)

        thread = threading.Thread(target=answer)
        thread.start()
        try:
            yield accepted
        finally:
            thread.join()

    def certificates(self) -> dict[str, str]:
        remotes = (node for node in nodes(self.backend().parsed()) if node.kind == "remote")
        return {node.uname: node.attributes["certificate"] for node in remotes}

    def shown(self) -> str:
        return fingerprint((self.machine.config / "machines/machine.pem").read_bytes())


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(10)
        monkeypatch.setattr(remote_node_admission, "REMOTE_PORT", listener.getsockname()[1])
        monkeypatch.setattr(remote_node_admission, "ANSWERS_S", 0)
        yield Site(tmp_path, listener)


def test_join_issues_only_a_certificate_and_creates_a_connection(site: Site) -> None:
    (site.member.config / "authkeys").write_text("secret")
    assert site.join().remote.node == "db7"
    files = {path.name: path.stat().st_mode & 0o777 for path in site.machine.config.rglob("*") if path.is_file()}
    assert files == {"ca.pem": 0o644, "machine.pem": 0o600}
    assert site.certificates() == {"db7": site.shown()}
    assert remote_nodes(site.backend().parsed())["db7"].address.host == "127.0.0.1"
    assert voters(site.backend().parsed()) == ("alpha", "beta")


def test_joining_again_replaces_the_certificate_and_leaves_the_connection(site: Site) -> None:
    site.join()
    first = site.shown()
    assert not run(site.cib, f"resource param db7 set port {site.port}").failed
    before = remote_nodes(site.backend().parsed())
    assert site.join().remote.port == site.port
    assert site.certificates() == {"db7": site.shown()} != {"db7": first}
    assert remote_nodes(site.backend().parsed()) == before


def test_a_guest_gets_no_connection(site: Site) -> None:
    assert not site.join("early", guest=True).remote.is_connected
    meta = f"meta remote-node=inside remote-addr=127.0.0.1 remote-port={site.port}"
    assert not run(site.cib, f"configure primitive vm ocf:pacekeeper:Dummy {meta}").failed
    assert site.join("inside").remote.is_connected
    assert site.certificates().keys() == {"early", "inside"}
    assert list(remote_nodes(site.backend().parsed())) == ["inside"]
    assert 'type="remote"' not in site.cib.read_text().partition("<resources>")[2]


def test_nothing_is_configured_if_another_machine_answers(site: Site) -> None:
    site.join("db6")
    before, side = site.cib.read_text(), site.side()
    side.files()
    with site.answering(machine_context(site.machine.config)), pytest.raises(Failure, match="another machine") as told:
        side.enter()
    assert f"open TCP port {site.port}" in told.value.details[0]
    assert site.cib.read_text() == before


def test_remote_node_cannot_impersonate_a_member(site: Site) -> None:
    site.join()
    stolen = site.machine.config / "machines"
    (stolen / "member.pem").write_bytes(issue_for(site.member.config, "db8")[0]["machine.pem"])
    (stolen / "member.pem").chmod(0o600)
    for config, expected in ((site.member.config, [True]), (site.machine.config, [])):
        with (
            site.answering(machine_context(site.machine.config)) as accepted,
            socket.create_connection(("127.0.0.1", site.port)) as bare,
            member_context(config).wrap_socket(bare) as tls,
            suppress(OSError),
        ):
            tls.recv(1)
        assert accepted == expected


@pytest.mark.parametrize(
    ("name", "told"), [("beta", "is a member"), ("Beta", "only in capitalisation"), ("vip", "id of a primitive")]
)
def test_names_that_are_taken_are_refused(site: Site, name: str, told: str) -> None:
    with pytest.raises(Failure, match=told):
        site.side(name).welcome(NEW)


def test_the_join_is_refused_while_a_member_is_still_joining(site: Site) -> None:
    site.state.all_joined = False
    with pytest.raises(Failure, match="still joining"):
        site.side().welcome(NEW)


def test_out_of_order_requests_and_aborted_joins_change_nothing(site: Site) -> None:
    with pytest.raises(Failure, match="expected LetIn"):
        RemoteJoinSession(site.side(), Stranger(Running()), NEW).run()
    stranger = Stranger(LetIn(()))
    with pytest.raises(ConnectionError):
        RemoteJoinSession(site.side(), stranger, NEW).run()
    assert [type(message) for message in stranger.heard] == [Welcome, Admitted]
    assert Joined() not in stranger.heard
    assert site.cib.read_text() == TWO_NODES


def test_invitation_name_overrides_the_host_name() -> None:
    assert Invitation(b"s", 10, "db7", "remote").begin_attempt(b"s", "db7.example.org", 0) == ""


def test_later_member_receives_the_ca(site: Site) -> None:
    (site.member.config / "authkeys").write_text("secret")
    JoinFiles(site.machine).put(list(shared_files(site.member)))
    member_context(site.machine.config)
    with pytest.raises(UnusableFile, match="crm cluster add --remote"):
        machine_context(site.machine.config)


def test_port_conflict_is_reported(site: Site, tmp_path: Path) -> None:
    (found,) = remote_port_conflicts(site.port, tmp_path)
    assert "pacemaker_remote" in found.remedy


def test_the_unit_runs_the_installed_command() -> None:
    assert "ExecStart=/opt/bin/pacekeeper-remoted\n" in units(Path("/u"), Path("/opt/bin"))[Path("/u") / REMOTE]


def test_removal_deletes_node_entry_connection_and_status(site: Site) -> None:
    site.join()
    site.cib.write_text(
        site.cib.read_text().replace("</status>", '<node_state id="db7" uname="db7" remote_node="true"/></status>')
    )
    ran = run(site.cib, "cluster remove -y db7")
    assert not ran.failed, ran.err
    assert "db7" not in ran.cib


def test_the_resource_of_a_removed_guest_stays(site: Site) -> None:
    run(site.cib, "configure primitive vm ocf:pacekeeper:Dummy meta remote-node=inside remote-port=3122 priority=3")
    ran = run(site.cib, "cluster remove -y inside")
    assert 'name="priority"' in ran.cib
    assert "remote-" not in ran.cib


@pytest.mark.parametrize("line", ["add", "backup file", "check", "remove -y beta"])
def test_member_commands_are_rejected_on_a_remote_node(site: Site, monkeypatch: pytest.MonkeyPatch, line: str) -> None:
    site.join()
    monkeypatch.setenv("PACEKEEPER_CONFIG_DIR", str(site.machine.config))
    assert "this machine is a remote node: run the command on a cluster node" in run(site.cib, f"cluster {line}").err


def test_removed_member_loses_its_remote_credentials(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(node_removal.node_service_control, "enable", lambda wanted: True)
    monkeypatch.setattr(node_removal, "release_commands_and_units", list)
    node_removal.deconfigure(site.member)
    with pytest.raises(UnusableFile):
        member_context(site.member.config)
