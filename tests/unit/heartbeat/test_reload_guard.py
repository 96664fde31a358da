"""A reload that would cost membership or quorum is refused, and health does not advise it."""

import asyncio
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from crmd.messages import NodeFiles
from heartbeat.config.authkeys import parse_authkeys
from heartbeat.crypto.key_wrapping import WrappingKeyPair
from heartbeat.daemon import base_daemon, reload_safety_check
from heartbeat.daemon.log import Log
from heartbeat.daemon.native_stack import HeartbeatDaemon
from heartbeat.daemon.reload import ActiveConfig, prepare_reload
from heartbeat.daemon.watchdog_feeder import save_reset_promise
from heartbeat.events import DurableState
from heartbeat.file_changes import ReloadResult, TakeFiles
from heartbeat.network.links import LastHeard, plan_links
from heartbeat.preflight_checks import check_files
from ipc.files.node_directories import NodeDirectories
from ipc.system.boot_clock import boot_clock
from tests.unit.heartbeat.test_cluster_wide_settings import member, told
from tests.unit.heartbeat.test_daemon import free_port

OLD, REPLACED = "auth 1\n1 sha1 old\n", "auth 1\n1 sha1 new\n"
ADDED, SELECTED, DROPPED = f"{OLD}2 sha1 new\n", "auth 2\n1 sha1 old\n2 sha1 new\n", "auth 2\n2 sha1 new\n"


def shown(text):
    return WrappingKeyPair().show(parse_authkeys(text.encode(), Path("authkeys")).keys)


def write_files(path, keys=OLD, more=""):
    links = f"udpport {free_port('127.0.0.1')}\nucast lo 127.0.0.1\n"
    (path / "ha.cf").write_text(f"auto_failback on\ndeadtime 3600\nnode n1 n2\n{links}{more}")
    (path / "authkeys").write_text(keys)
    (path / "authkeys").chmod(0o600)
    directories = NodeDirectories(*[path] * 4)
    return directories, check_files(directories, "n1")


def is_applied(path, old, new, *, members=("n1", "n2"), more="", force=False):
    """Return whether the daemon of n1, quorate in a view of `members`, applies the edited files."""
    directories, files = write_files(path, old)
    log, applied = Log("n1", None, None, None, path / "log"), []

    async def reload():
        place = base_daemon.LocalNode("n1", directories, None, is_machine=False)
        daemon = HeartbeatDaemon(place, files.config, files.keys, DurableState(), log)
        layer = SimpleNamespace(view=SimpleNamespace(names=members), quorum=SimpleNamespace(quorate=True))
        vars(daemon).update(_layer=layer, _apply_config=lambda ready, _: applied.append(ready))
        write_files(path, new, more)
        return await daemon.reload(TakeFiles(force=force))

    answer = asyncio.run(reload())
    log.close()
    assert answer.ok == bool(applied)
    assert answer.ok or reload_safety_check.OVERRIDE in answer.problems
    return answer.ok


@pytest.mark.parametrize(
    ("old", "new", "peer", "is_safe"),
    [
        (OLD, REPLACED, OLD, False),
        (OLD, REPLACED, None, False),
        (OLD, OLD.replace("sha1", "sha256"), OLD, False),
        (ADDED, SELECTED, OLD, False),
        (SELECTED, DROPPED, ADDED, False),
        (OLD, ADDED, OLD, True),
        (ADDED, SELECTED, ADDED, True),
        (SELECTED, DROPPED, SELECTED, True),
        (REPLACED, OLD, OLD, True),
    ],
)
def test_keys_are_applied_only_if_the_peer_stays_connected(tmp_path, monkeypatch, old, new, peer, is_safe):
    trials = {"n2": ReloadResult(0, True, keys=shown(new), keys_in_force=shown(peer))} if peer else {}
    monkeypatch.setattr(reload_safety_check, "member_trials", lambda _: trials)
    assert is_applied(tmp_path, old, new) == is_safe


def test_a_forced_reload_and_a_lone_node_accept_any_key(tmp_path):
    assert is_applied(tmp_path, OLD, REPLACED, force=True)
    assert is_applied(tmp_path, OLD, REPLACED, members=("n1",))


def test_node_lines_must_not_cost_quorum(tmp_path):
    assert not is_applied(tmp_path, OLD, OLD, members=("n1",), more="node n3\n")
    assert is_applied(tmp_path, OLD, OLD, more="node n3\n")


def test_a_trial_reports_the_link_and_watchdog_that_a_restart_would_lose(tmp_path):
    directories, files = write_files(tmp_path, more="watchdog /dev/watchdog\n")
    save_reset_promise(tmp_path, 5000)
    (plan,) = plan_links(files.config.links)
    link = SimpleNamespace(plan=plan, heard={"n2": LastHeard("127.0.0.2", boot_clock())})
    running = ActiveConfig("n1", None, directories, files.config, files.keys, (link,))
    assert prepare_reload(TakeFiles(trial=True), running, WrappingKeyPair()).restart_risks == ()
    (tmp_path / "ha.cf").write_text("node n1 n2\nucast lo 127.0.0.1\n")
    links, watchdog = prepare_reload(TakeFiles(trial=True), running, WrappingKeyPair()).restart_risks
    assert "none of the links that currently connect that node to n2" in links
    assert "has no watchdog" in watchdog


def with_keys(name, file):
    taken = member(name, file="debug 1", named=("10.0.0.9",)).taken
    changes = () if file == OLD else ("key 1: changed",)
    return NodeFiles(name, replace(taken, changes=changes, keys=shown(file), keys_in_force=shown(OLD)))


@pytest.mark.parametrize("others", [OLD, REPLACED])
def test_health_advises_no_reload_or_restart_with_conflicting_keys(others):
    files = {"n1": others, "n2": others, "n3": REPLACED}
    found = "\n".join(told(*(with_keys(name, file) for name, file in files.items())))
    assert "on n3 would disconnect it from n1, n2" in found
    assert "heartbeat re" not in found


def test_health_advises_a_harmless_reload():
    assert "run 'heartbeat reload' on n1" in told(*(with_keys(name, ADDED) for name in ("n1", "n2", "n3")))[0]
