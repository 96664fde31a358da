"""Remote clients, connected to the controller's socket through the real TLS proxy."""

import asyncio
import socket
import ssl
import time
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from cib.requests import Request
from crmd.client import Client, ClientError, NotConnected, WatchEvent
from crmd.log import NoteLog
from crmd.messages import ApplyCib, CibChanged, CibContent, Subscribe, UpdateAttribute
from crmd.remote_access import gate as remote_gate
from crmd.remote_access import session as remote_session
from crmd.remote_access import users as remote_users
from crmd.remote_access.client import RemoteConnection
from crmd.remote_access.credential_files import CA, OWN_CA, SERVER, USERS
from crmd.remote_access.gate import RemoteListener
from crmd.remote_access.proxy_supervisor import RemotePort
from crmd.remote_access.users import with_certificate, with_password, without_user
from crmd.wire import decode_reply, encode
from ipc.files.node_directories import NodeDirectories
from ipc.log.log_file import LogFile
from ipc.log.record import Note
from lab.namespaces.waiting import wait_for
from manage.access.certificates import fingerprint, issue_internal_certificate, make_ca
from tests.unit.crmd.clients.test_client_api import Node, node

__all__ = ["node"]
HOST = "127.0.0.1"


class Door:
    """A node with a gate; what clients need stands in the environment."""

    def __init__(self, node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
        self.node = node
        self.directory = node.directories.remote
        self.directory.mkdir()
        self.ca, self.key = make_ca(OWN_CA)
        self.write(CA, self.ca)
        self.write(SERVER, issue_internal_certificate(self.ca, self.key, "node", server=True))
        self.write(USERS, with_password("", "alice", "secret", b"0" * 16).encode())
        with socket.create_server((HOST, 0)) as free:
            self.port = int(free.getsockname()[1])
        self.log = self.node.directories.config.parent / "gate.log"
        self.environment = monkeypatch
        self.say(CIB_server=HOST, CIB_port=str(self.port), CIB_ca_file=str(self.directory / CA))
        self.say(CIB_user="alice", CIB_passwd="secret")

    def say(self, **variables: str) -> None:
        for name, value in variables.items():
            self.environment.setenv(name, value)

    def write(self, name: str, content: bytes) -> Path:
        path = self.directory / name
        path.touch(0o600)
        path.write_bytes(content)
        return path

    def certificate(self, user: str, *, server: bool = False) -> bytes:
        """Make one that lets the user in."""
        pem = issue_internal_certificate(self.ca, self.key, user, server=server)
        users = (self.directory / USERS).read_text()
        self.write(USERS, with_certificate(users, user, fingerprint(pem)).encode())
        return pem

    def patch(self, size: int, number: int) -> None:
        """Have the CIB change."""
        self.loop.call_soon_threadsafe(self.node.api.patched, lambda: bytes(size), (0, 5, number))

    def run[T](self, body: Callable[[], T]) -> T:
        """Let clients in while `body` runs in a thread."""

        async def all_of_it() -> T:
            self.loop = asyncio.get_running_loop()
            notes = NoteLog("info", LogFile(self.log))
            gate = asyncio.create_task(RemoteListener(self.node.directories, (HOST, self.port), notes).run())
            try:
                async with await self.node.api.listen(self.node.directories.crmd_socket):
                    await asyncio.to_thread(self.wait)
                    return await asyncio.to_thread(body)
            finally:
                gate.cancel()
                await asyncio.gather(gate, return_exceptions=True)
                notes.close()

        return asyncio.run(all_of_it())

    def wait(self) -> None:
        """Until the port is open."""
        while True:
            try:
                socket.create_connection((HOST, self.port), 1).close()
                return
            except ConnectionRefusedError:
                time.sleep(0.02)


def use_until_cut_off(client: Client) -> None:
    while True:
        client.state()
        time.sleep(0.05)


@pytest.fixture
def door(node: Node, monkeypatch: pytest.MonkeyPatch) -> Door:
    monkeypatch.setattr(remote_session, "WRONG_LOGIN_PAUSE_S", 0.01)
    monkeypatch.setattr(remote_gate, "RECHECK_S", 0.1)
    monkeypatch.setattr(remote_users, "COST", (2, 1, 1))
    monkeypatch.setattr(remote_users, "NOBODY", remote_users.Password((2, 1, 1), b"", b""))
    return Door(node, monkeypatch)


def test_password_user_can_read_and_write_like_a_local_user(door: Door) -> None:
    def body() -> None:
        with Client.connect() as client:
            assert client.query() == b"<cib/>"
            assert client.state().dc == "n1"
            assert client.apply([Request("create", "resources", xml=b"<primitive/>")]).version == (0, 6, 0)
            watched = client.watch()
            next(watched)
            assert next(watched) is not None
            client.update_attribute("x", "1", node="n1", lifetime="reboot")

    door.run(body)
    assert [user for _, user in door.node.asked] == ["alice", "alice"]


def test_requests_cannot_bypass_the_users_acls(door: Door) -> None:
    door.node.replica.limited = {"alice"}

    def body() -> bytes:
        with Client.connect(user="root") as client:
            client.apply([Request("bump")])
            return client.query()

    assert door.run(body) == b"<part/>"
    assert [user for _, user in door.node.asked] == ["alice"]


@pytest.mark.parametrize("said", [{"CIB_passwd": "guess"}, {"CIB_user": "mallory"}, {"CIB_user": "hacluster"}])
def test_failed_login_does_not_reveal_the_cause(door: Door, said: dict[str, str]) -> None:
    door.say(**said)

    def body() -> None:
        with pytest.raises(ClientError, match="invalid user name, password or certificate") as caught:
            Client.connect()
        assert caught.value.rc == 4

    door.run(body)
    assert "was refused" in door.log.read_text()


def test_stalled_remote_watcher_delays_no_other_client(door: Door) -> None:
    patch, changes = 1024 * 1024, 40

    def body() -> list[WatchEvent]:
        with RemoteConnection() as slow, Client.connect() as client:
            slow.send(encode(Subscribe(7)))
            quick = client.watch()
            seen = [next(quick), next(quick)]
            for number in range(changes):
                door.patch(patch, number)
                seen.append(next(quick))
            slow.set_timeout(10)
            late: list[object] = []
            while len(late) < 3 or late[-1] != CibContent(7, b"<cib/>"):
                late.append(decode_reply(slow.receive()))
            assert len(late) < changes, "what it missed is replaced by the whole"
        return seen

    versions = [event.version[2] for event in door.run(body) if isinstance(event, CibChanged)]
    assert versions == list(range(changes))


def test_certificate_authenticates_until_revoked(door: Door, tmp_path: Path) -> None:
    own = tmp_path / "bob.pem"
    own.write_bytes(door.certificate("bob"))
    door.environment.delenv("CIB_user")
    door.say(CIB_cert_file=str(own))

    def body() -> None:
        with Client.connect() as client:
            client.apply([Request("bump")])
            door.write(USERS, without_user((door.directory / USERS).read_text(), "bob").encode())
            with pytest.raises(NotConnected):
                use_until_cut_off(client)
        with pytest.raises(ClientError) as caught:
            Client.connect()
        assert caught.value.rc == 4

    door.run(body)
    assert [user for _, user in door.node.asked] == ["bob"]


def test_a_user_cannot_pose_as_a_node(door: Door) -> None:
    door.write(SERVER, door.certificate("bob"))

    def body() -> None:
        with pytest.raises(NotConnected, match="cannot verify the certificate of"):
            Client.connect()

    door.run(body)


def test_client_rejects_a_cluster_with_another_ca(door: Door, tmp_path: Path) -> None:
    (tmp_path / "other.pem").write_bytes(make_ca(OWN_CA)[0])
    door.say(CIB_ca_file=str(tmp_path / "other.pem"))

    def body() -> None:
        with pytest.raises(NotConnected, match="cannot verify the certificate of"):
            Client.connect()

    door.run(body)


def test_shared_ca_requires_a_matching_host_name(door: Door) -> None:
    ca, key = make_ca("Some company")
    door.write(CA, ca)
    door.write(SERVER, issue_internal_certificate(ca, key, "another machine", server=True))

    def body() -> None:
        with pytest.raises(NotConnected, match="cannot verify the certificate of"):
            Client.connect()

    door.run(body)


def test_client_outside_the_cluster_must_specify_a_node(door: Door) -> None:
    def body() -> None:
        with Client.connect() as client, pytest.raises(ClientError, match="not a cluster node") as caught:
            client.update_attribute("standby", "on")
        assert caught.value.rc == 64

    door.run(body)
    assert not any(isinstance(request, UpdateAttribute | ApplyCib) for request, _ in door.node.asked)


def test_unauthenticated_input_is_limited(door: Door) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.load_verify_locations(door.directory / CA)

    def body() -> None:
        for first in (b"GET / HTTP/1.1\r\n\r\n", b"\0\1\0\0", b"\0\0\0\4abcd"):
            with context.wrap_socket(socket.create_connection((HOST, door.port), 5)) as stranger:
                stranger.sendall(first)
                assert stranger.recv(1) == b""
        with Client.connect() as client:
            assert client.query() == b"<cib/>"

    door.run(body)
    assert "at most 4096 bytes are accepted" in door.log.read_text()


def test_failed_logins_throttle_the_address(door: Door) -> None:
    def body() -> None:
        door.say(CIB_passwd="guess")
        for _ in range(5):
            with pytest.raises(ClientError, match="invalid user name, password or certificate"):
                Client.connect()
        door.say(CIB_passwd="secret")
        with pytest.raises(ClientError, match="try again in 60 s") as caught:
            Client.connect()
        assert caught.value.rc == 75

    door.run(body)


def test_unencrypted_connection_is_rejected_with_an_explanation(door: Door) -> None:
    door.say(CIB_encrypted="false")
    with pytest.raises(ClientError, match="unencrypted connections are not supported"):
        Client.connect()


def test_missing_ca_certificate_error_names_its_location(
    door: Door, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("CIB_ca_file")
    monkeypatch.setenv("PACEKEEPER_CONFIG_DIR", str(tmp_path / "nothing"))
    with pytest.raises(ClientError, match=r"copy remote/ca\.pem from") as caught:
        Client.connect(None)
    assert caught.value.rc == 78
    assert isinstance(door.node.directories, NodeDirectories)


def test_proxy_runs_while_a_port_is_configured(tmp_path: Path) -> None:
    story, notes = tmp_path / "story", list[Note]()
    script = f'echo "began $*" >>{story}; cat; echo "ended" >>{story}'
    port = RemotePort("n1", notes.append, ["sh", "-c", script, "sh"])

    def wait_for_story(text: str) -> None:
        wait_for(f"the story ends with {text}", lambda: story.exists() and story.read_text().endswith(text), 60)

    async def live() -> None:
        port.follow(dict[str, str]().get)
        keeping = asyncio.create_task(port.run())
        await asyncio.sleep(0.05)
        assert not story.exists()
        port.follow({"remote-tls-port": "9898", "remote-clear-port": "9999"}.get)
        await asyncio.to_thread(wait_for_story, "began 9898 n1\n")
        port.follow({"remote-tls-port": "70000"}.get)
        await asyncio.sleep(0.05)
        port.follow({"remote-tls-port": "4711"}.get)
        await asyncio.to_thread(wait_for_story, "began 4711 n1\n")
        keeping.cancel()
        await asyncio.gather(keeping, return_exceptions=True)

    asyncio.run(live())
    assert [note.event for note in notes] == ["remote.clear_text", "remote.port"]


def test_insecure_file_permissions_keep_the_port_closed_until_fixed(door: Door) -> None:
    (door.directory / USERS).chmod(0o644)

    async def a_moment() -> None:
        notes = NoteLog("info", LogFile(door.log))
        gate = asyncio.create_task(RemoteListener(door.node.directories, (HOST, door.port), notes).run())
        await asyncio.sleep(0.1)
        with pytest.raises(ConnectionRefusedError):
            await asyncio.open_connection(HOST, door.port)
        (door.directory / USERS).chmod(0o600)
        async with asyncio.timeout(60):
            await asyncio.to_thread(door.wait)
        gate.cancel()
        notes.close()

    asyncio.run(a_moment())
    assert "chmod 600" in door.log.read_text()


def revoke(door: Door, *certificates: bytes) -> str:
    """Write a certificate revocation list atomically, and return its path."""
    now, day = datetime.now(UTC), timedelta(days=1)
    issuer = x509.load_pem_x509_certificate(door.ca).subject
    crl = x509.CertificateRevocationListBuilder(issuer).last_update(now - day).next_update(now + day)
    for pem in certificates:
        entry = x509.RevokedCertificateBuilder(x509.load_pem_x509_certificate(pem).serial_number)
        crl = crl.add_revoked_certificate(entry.revocation_date(now - day).build())
    signed = crl.sign(serialization.load_pem_private_key(door.key, None), hashes.SHA256())
    return str(door.write("new", signed.public_bytes(serialization.Encoding.PEM)).rename(door.directory / "crl.pem"))


@pytest.mark.slow
def test_revoked_client_is_disconnected_and_rejected(door: Door) -> None:
    bob, carol = door.certificate("bob"), door.certificate("carol")
    door.say(PCMK_crl_file=revoke(door), CIB_user="", CIB_cert_file=str(door.write("own.pem", bob)))

    def body() -> str:
        with Client.connect() as client:
            revoke(door, bob)
            with pytest.raises(NotConnected):
                use_until_cut_off(client)
        with pytest.raises(NotConnected):
            Client.connect()
        door.write("own.pem", carol)
        with Client.connect() as client:
            return client.state().dc

    assert door.run(body) == "n1"


def test_client_rejects_a_revoked_server(door: Door) -> None:
    door.say(CIB_crl_file=revoke(door, (door.directory / SERVER).read_bytes()))
    with pytest.raises(NotConnected, match="revoked"):
        door.run(Client.connect)


def test_revocation_list_cannot_be_invalid_or_add_a_trusted_ca(door: Door) -> None:
    for content in (b"", door.ca, Path(revoke(door)).read_bytes() + make_ca("other")[0]):
        door.say(CIB_crl_file=str(door.write("crl.pem", content)))
        with pytest.raises(ClientError, match=r"crl\.pem .* revocation list"):
            Client.connect()
