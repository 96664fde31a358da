"""The exchange of root's ssh keys, with a directory for each machine."""

import os
import shutil
import subprocess

import pytest

from ipc.tool_error import Failure
from manage.nodes.remote_execution import ssh_keys
from manage.nodes.remote_execution.run_on_nodes import NodeResult, run_process

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("ssh-keygen"), reason="needs ssh-keygen")]


@pytest.fixture
def run(tmp_path, monkeypatch):
    monkeypatch.setattr(ssh_keys, "DIRECTORY", '"$0"')
    monkeypatch.setattr(ssh_keys, "HOST_KEYS", "host*.pub")
    for name in "ab":
        (tmp_path / name).mkdir()
        (tmp_path / name / "host.pub").write_text(f"ssh-ed25519 {name * 4} comment\n")
    return lambda script, *arguments: [
        run_process(name, ["sh", "-c", script, str(tmp_path / name), *arguments], 300, b"", is_ssh=False)
        for name in "ab"
    ]


def public(path):
    return " ".join(path.with_suffix(".pub").read_text().split()[:2])


def create(path, passphrase=""):
    subprocess.run(["ssh-keygen", "-q", "-a", "1", "-t", "ed25519", "-N", passphrase, "-f", path], check=True)
    return public(path)


def test_existing_keys_and_restrictions_are_kept_and_nothing_is_added_twice(run, tmp_path):
    plain, protected = create(tmp_path / "a/id_ed25519"), create(tmp_path / "b/id_ed25519", "passphrase")
    (tmp_path / "b/authorized_keys").write_text(f"restrict {plain}")
    ssh_keys.exchange_keys(run)
    ssh_keys.exchange_keys(run)
    host = os.uname().nodename
    new = f"{public(tmp_path / 'b/id_ecdsa')} pacekeeper@{host}\n"
    assert public(tmp_path / "b/id_ed25519") == protected
    assert (tmp_path / "a/authorized_keys").read_text() == f"{plain} pacekeeper@{host}\n{new}"
    assert (tmp_path / "b/authorized_keys").read_text() == f"restrict {plain}\n{new}"
    assert (tmp_path / "a/known_hosts").read_text() == f"{host} ssh-ed25519 aaaa\n{host} ssh-ed25519 bbbb\n"


@pytest.mark.parametrize(("code", "out"), [(255, ""), (0, ""), (0, "*\nssh-rsa AAAA"), (0, "n3\ntext\nssh-rsa AAAA")])
def test_nothing_is_authorised_unless_every_machine_supplies_its_keys(run, tmp_path, code, out):
    with pytest.raises(Failure):
        ssh_keys.exchange_keys(lambda *words: [*run(*words), NodeResult("n3", code, out, "")])
    assert not list(tmp_path.glob("*/authorized_keys"))


def test_only_the_installed_key_of_a_removed_node_is_revoked(run, tmp_path):
    kept = "ssh-rsa A root@n.1\nssh-rsa B pacekeeper@n.10\nssh-rsa C pacekeeper@nx1\n"
    (tmp_path / "a/authorized_keys").write_text(f"ssh-rsa D pacekeeper@n.1\n{kept}")
    assert [ran.code for ran in ssh_keys.revoke_key(run, "n.1")] == [0, 0]
    assert [path.read_text() for path in tmp_path.glob("*/authorized_keys")] == [kept]
