"""Changes of remote users merge between nodes, and a revocation is never undone."""

import pytest

from crmd.remote_access.credential_files import CA, CA_KEY, SERVER, USERS, users_of
from crmd.remote_access.replicated_accounts import ReplicatedAccounts
from crmd.remote_access.users import with_account, with_certificate, without_token, without_user
from crmd.secret_sync.store import LocalSecrets
from ipc.files.node_directories import NodeDirectories

TOKEN = "a" * 64
OLD = f"# ours\nold certificate {'b' * 64}\nold token {TOKEN} 1 9999999999 all\n"


@pytest.fixture
def nodes(tmp_path):
    found = [NodeDirectories(*(tmp_path / name / part for part in "csrl")) for name in ("one", "two")]
    for each in found:
        each.remote.mkdir(parents=True)
        (each.remote / USERS).touch(0o600)
        (each.remote / USERS).write_text(OLD)
    return found


def exchange(nodes):
    records = [record for each in nodes for record in LocalSecrets(each).load().values()]
    for each in nodes:
        for record in records:
            LocalSecrets(each).merge([record])
        ReplicatedAccounts(each).install()


def add(node, user, digit):
    ReplicatedAccounts(node).change(lambda text: with_certificate(with_account(text, user), user, digit * 64))


def test_later_change_on_a_separated_node_does_not_restore_a_revoked_token(nodes):
    ReplicatedAccounts(nodes[0]).change(lambda text: without_token(text, TOKEN))
    add(nodes[1], "new", "c")
    exchange(nodes)
    for each in nodes:
        users = users_of(each.remote)
        assert (users.names(), users.tokens, users.limited) == (["new", "old"], {}, {"new"})
        assert ReplicatedAccounts(each).is_revoked(TOKEN[:8])
        assert (each.remote / USERS).read_text().startswith("# ours\n")


def test_account_stays_limited_if_it_is_deleted_and_changed_at_once(nodes):
    add(nodes[0], "new", "c")
    exchange(nodes)
    ReplicatedAccounts(nodes[0]).change(lambda text: without_user(text, "new"))
    add(nodes[1], "new", "d")
    exchange(nodes)
    assert all(users_of(each.remote).limited == {"new"} for each in nodes)


def test_manual_edit_is_not_overwritten(nodes):
    add(nodes[0], "new", "c")
    exchange(nodes)
    (nodes[1].remote / USERS).write_text(OLD)
    add(nodes[0], "third", "d")
    exchange(nodes)
    assert users_of(nodes[1].remote).names() == ["old", "third"]


@pytest.mark.parametrize(("own", "expected"), [(None, "first"), (CA, None), (SERVER, "own")])
def test_certificates_reach_only_nodes_without_their_own(nodes, own, expected):
    for name in (CA, CA_KEY, SERVER):
        (nodes[0].remote / name).write_text("first")
    if own:
        (nodes[1].remote / own).write_text("own")
    ReplicatedAccounts(nodes[0]).offer_certificates()
    exchange(nodes)
    server = nodes[1].remote / SERVER
    assert (server.read_text() if server.exists() else None) == expected
