"""The agent's actions with real servers, including the work that an administrator does by hand."""

import os
import shutil
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from manage.resources.replication.postgresql import PostgresQuery, query_postgresql
from ocf.agent import Exit
from ocf.postgres import standby as standby_role
from ocf.postgres import upkeep
from ocf.postgres.promotion_rules import NEVER, after_forced_promotion
from ocf.postgres.records import State
from tests.postgresql import NEEDS_NEWER, NEWER
from tests.unit.ocf.postgres.pair import MISSING, pair_of_servers

pytestmark = [pytest.mark.slow, pytest.mark.skipif(bool(MISSING), reason=MISSING), pytest.mark.timeout(300)]
ALONE = ("-o", "-c synchronous_standby_names= -c listen_addresses=")


@pytest.fixture
def pair():
    with pair_of_servers() as pair:
        pair.create()
        yield pair


def force(pair, node):
    reports = {each.name: each.report for each in pair.nodes}
    pair.record = after_forced_promotion(pair.record, node.name, reports)


def test_a_standby_that_lacks_commits_is_not_promoted(pair):
    a, b = pair.nodes
    b.act("stop")
    pair.until(lambda: pair.record.listed == {"a"}, a)
    a.sql("insert into t values (2)")
    a.act("stop")
    b.act("start")
    pair.until(lambda: b.report.position, b)
    assert b.act("promote") == Exit.GENERIC
    assert b.sql("select pg_is_in_recovery()") == "t"


def test_an_outdated_record_does_not_promote_the_former_primary(pair):
    a, b = pair.nodes
    outdated = pair.record
    a.act("demote")
    a.act("stop")
    assert b.act("promote") == Exit.OK
    pair.until(lambda: pair.record.listed == {"b"}, b)
    b.sql("insert into t values (2)")
    b.act("stop")
    pair.record = outdated
    b.attributes.pop("db-state")  # The node has restarted in standby.
    assert b.probe() == Exit.NOT_RUNNING
    a.act("start")
    assert (a.score, a.act("promote")) == (NEVER, Exit.GENERIC)
    b.act("start")
    pair.promote(b)
    pair.until(lambda: a.sql("select count(*) from t") == "2")


def test_an_outdated_record_does_not_promote_a_stopped_standby(pair):
    a, b = pair.nodes
    outdated = pair.record
    b.act("stop")
    pair.until(lambda: pair.record.listed == {"a"}, a)
    a.sql("insert into t values (2)")
    a.act("stop")
    pair.record = outdated
    b.act("start")
    pair.until(lambda: "there is newer data on a" in b.note, b)
    assert b.act("promote") == Exit.GENERIC


def test_a_stopped_standby_with_all_data_takes_over_from_a_stopped_primary(pair):
    a, b = pair.nodes
    a.act("demote")
    pair.everywhere("stop")
    b.act("start")
    pair.until(lambda: b.score != NEVER, b)
    assert b.act("promote") == Exit.OK


def test_a_restart_keeps_the_unlogged_tables_and_applies_new_settings(pair):
    a = pair.a
    a.sql("create unlogged table u as select 42")
    assert [a.act(action) for action in ("demote", "monitor")] == [Exit.OK] * 2
    pair.everywhere("stop")
    pair.settings = "max_files_per_process=777"
    pair.everywhere("start")
    pair.promote(a)
    assert a.sql("table u", "show max_files_per_process").split() == ["42", "777"]


def test_a_primary_with_unlogged_tables_becomes_a_standby_after_a_switchover(pair):
    a, b = pair.nodes
    a.sql("create unlogged table u as select 42")
    assert [a.act(action) for action in ("demote", "monitor")] == [Exit.OK] * 2
    pair.promote(b)
    assert a.sql("select count(*) from t") == "1"


def test_a_primary_with_unlogged_tables_that_is_not_promoted_takes_part_in_a_comparison(pair, monkeypatch):
    a, b = pair.nodes
    a.sql("create unlogged table u as select 42")
    a.act("demote")
    pair.everywhere("stop")
    shutil.rmtree(b.home / "run")  # a reboot
    pair.everywhere("start")
    assert "stays stopped until its promotion" in a.note
    monkeypatch.setattr(standby_role, "_AWAIT_PROMOTION_S", 1)
    pair.promote(b)


def test_a_renamed_database_keeps_its_record(pair):
    a, b = pair.nodes
    a.act("demote")
    pair.everywhere("stop")
    generation = pair.record.generation
    pair.rename("orders")
    pair.everywhere("start")
    pair.promote(b)
    assert (list(pair.records), pair.record.generation > generation) == (["orders"], True)
    assert a.sql("select count(*) from t") == "1"


def test_a_primary_that_is_restarted_by_hand_replicates_and_keeps_running(pair, monkeypatch):
    a = pair.a
    a.pg_ctl("stop")
    a.pg_ctl("start")
    started = a.sql("insert into t values (2)", "select pg_postmaster_start_time()")
    assert [each.probe() for each in pair.nodes] == [Exit.RUNNING_PROMOTED, Exit.OK]
    monkeypatch.setattr(os, "getgrouplist", None)  # A monitor must not ask a directory service.
    pair.until(lambda: pair.is_redundant(a))
    assert a.sql("select pg_postmaster_start_time()") == started


def test_commits_that_were_made_by_hand_outrank_the_standby_s_token(pair):
    a, b = pair.nodes
    a.act("demote")
    pair.everywhere("stop")
    (a.data / "standby.signal").unlink()
    a.pg_ctl("start", *ALONE)
    a.sql("insert into t values (2)")
    a.pg_ctl("stop")
    shutil.rmtree(a.home / "run")  # a reboot
    pair.everywhere("start")
    assert (a.data / "pacekeeper_unsupervised").exists()
    assert b.act("promote") == Exit.GENERIC
    pair.promote(a)
    assert a.sql("select count(*) from t") == "2"
    assert not list(b.home.glob("data.old-*"))


def test_a_switchover_by_hand_is_kept_although_the_old_primary_still_has_its_token(pair):
    a, b = pair.nodes
    a.pg_ctl("stop")
    b.pg_ctl("promote")
    b.sql("set synchronous_commit = local", "insert into t values (2)")
    assert b.act("monitor") == Exit.FAILED_PROMOTED
    for action in ("demote", "stop", "start"):
        pair.everywhere(action)
    assert a.act("promote") == Exit.GENERIC
    pair.promote(b)
    assert a.sql("select count(*) from t") == "2"


def test_diverged_data_on_one_timeline_needs_a_choice_and_is_kept(pair):
    a, b = pair.nodes
    for node, rows in ((b, 100), (a, 1)):
        node.pg_ctl("stop")
        (node.data / "standby.signal").unlink(missing_ok=True)
        node.pg_ctl("start", *ALONE)
        node.sql(f"insert into t select generate_series(1, {rows})")
        node.pg_ctl("stop")
    assert [each.probe() for each in pair.nodes] == [Exit.NOT_RUNNING] * 2
    pair.everywhere("start")
    pair.until(lambda: b.report.conflicts == ("a",) and a.report.position)
    assert [each.score for each in pair.nodes] == [NEVER] * 2
    force(pair, b)
    pair.promote(b)
    assert a.sql("select count(*) from t") == "101"
    assert "data.old-" in a.note


@pytest.mark.parametrize("conflict", [["truncate t"], ["delete from t", "vacuum (truncate off) t"]])
def test_a_promotion_ends_the_queries_that_block_it(pair, conflict):
    a, b = pair.nodes
    pair.settings = "max_standby_streaming_delay=-1; max_standby_archive_delay=-1"
    pair.until(lambda: b.sql("show max_standby_streaming_delay", "table t").split() == ["-1", "1"])
    with ThreadPoolExecutor() as pool:
        report = pool.submit(b.sql, "select pg_sleep(50) from t")
        pair.until(lambda: b.sql("select count(*) from pg_stat_activity where wait_event = 'PgSleep'") == "1")
        a.sql(*conflict)
        a.act("demote")
        assert b.act("promote", timeout=20000) == Exit.OK
        assert "terminating connection" in report.result()


def lose_standby_in_maintenance(pair):
    """Cut the standby's power. Its node is not fenced, so the record cannot be changed."""
    pair.b.pg_ctl("stop", "-m", "immediate")
    pair.lost.add("b")
    for _ in range(3):
        pair.a.in_maintenance()


@pytest.mark.parametrize("is_restarted", [False, True])
def test_commits_continue_without_the_standby_in_maintenance_and_it_is_never_promoted(pair, is_restarted):
    a, b = pair.nodes
    pair.parameters["replication_timeout"] = 1
    a.in_maintenance()
    if is_restarted:
        a.pg_ctl("stop")
        a.in_maintenance()
        a.pg_ctl("start")
        while not pair.record.suspended or pair.record.suspended["b"] or (a.data / "pacekeeper_unsupervised").exists():
            a.in_maintenance()
    time.sleep(2)
    lose_standby_in_maintenance(pair)
    assert a.sql("insert into t values (2)", "show synchronous_standby_names") == ""
    a.pg_ctl("stop", "-m", "immediate")
    pair.lost.clear()
    a.data.rename(a.home / "unmounted")
    assert a.probe() == Exit.NOT_RUNNING
    pair.everywhere("stop")
    pair.everywhere("start")
    pair.until(lambda: "the current data was on a" in b.note)
    assert b.act("promote") == Exit.GENERIC
    a.act("stop")
    (a.home / "unmounted").rename(a.data)
    a.act("start")
    pair.promote(a)
    pair.until(lambda: b.sql("select count(*) from t") == "2")


def test_a_standby_is_not_released_in_maintenance_unless_it_was_revoked(pair):
    lose_standby_in_maintenance(pair)
    assert pair.a.sql("show synchronous_standby_names") == "FIRST 1 (pacekeeper_b)"


def test_strict_mode_blocks_in_maintenance(pair):
    pair.parameters |= {"mode": "strict", "replication_timeout": 1}
    pair.a.in_maintenance()
    pair.b.act("stop")
    pair.a.in_maintenance()
    assert pair.a.sql("show synchronous_standby_names") == "FIRST 1 (pacekeeper_b)"


def test_a_standby_that_stayed_connected_can_take_over_only_after_maintenance(pair):
    a, b = pair.nodes
    a.in_maintenance()
    assert (b.check(), b.score, a.sql("show synchronous_standby_names")) == (Exit.OK, "100", "FIRST 1 (pacekeeper_b)")
    assert b.act("promote") == Exit.GENERIC
    assert [each.probe() for each in pair.nodes] == [Exit.RUNNING_PROMOTED, Exit.OK]
    a.pg_ctl("stop", "-m", "immediate")
    pair.fenced.add("a")
    assert b.act("promote") == Exit.OK


def test_a_failed_restart_of_the_primary_leaves_the_standby_in_charge(pair):
    a, b = pair.nodes
    os.kill(int((a.data / "postmaster.pid").read_text().split()[0]), signal.SIGQUIT)
    assert [a.act(action) for action in ("demote", "stop", "start")] == [Exit.OK] * 3
    a.append("postgresql.conf", "shared_preload_libraries = missing")
    assert a.act("promote") == Exit.GENERIC
    a.act("stop")
    assert b.check() == Exit.OK
    assert b.act("promote") == Exit.OK
    assert b.sql("select count(*) from t") == "1"


def test_a_crashed_primary_restarts_while_its_standby_is_not_fenced_and_still_waits_for_it(pair):
    a, b = pair.nodes
    record, waits_for = pair.record, a.sql("show synchronous_standby_names")
    b.act("stop")
    pair.lost.add("b")
    os.kill(int((a.data / "postmaster.pid").read_text().split()[0]), signal.SIGQUIT)
    assert [a.act(action) for action in ("demote", "stop", "start", "promote")] == [Exit.OK] * 4
    assert a.check() == Exit.OK
    assert a.sql("select pg_is_in_recovery()") == "f"
    assert (pair.record, a.sql("show synchronous_standby_names")) == (record, waits_for)


def test_a_rewind_keeps_the_removed_wal_and_the_node_s_settings(pair):
    a, b = pair.nodes
    b.act("stop")
    a.sql("alter system set work_mem = '77MB'", "set synchronous_commit = local", "create table u as select 'precious'")
    a.act("stop")
    del a.attributes["db-state"]  # The node is lost. Otherwise its later data would prevent the promotion.
    b.act("start")
    assert b.act("promote") == Exit.OK
    a.act("start")
    pair.until(lambda: pair.is_redundant(b))
    assert a.sql("show work_mem") == "77MB"
    assert [b"precious" in each.read_bytes() for each in a.home.glob("data.wal-*/*")].count(True) == 1


def test_a_former_primary_with_half_a_record_rejoins(pair):
    a, b = pair.nodes
    a.sql("checkpoint", "insert into t values (2)")
    b.act("stop")
    message = "select pg_walfile_name(pg_logical_emit_message(true, 'x', repeat('x', 17000000)))"
    last = a.sql("set synchronous_commit = local", message)
    a.pg_ctl("stop", "-m", "immediate")
    (a.data / "pg_wal" / last).unlink()
    a.act("stop")
    b.act("start")
    assert b.act("promote") == Exit.OK
    a.act("start")
    pair.until(lambda: pair.is_redundant(b))


def test_the_administrator_s_settings_apply_or_are_reported(pair):
    a = pair.a
    for value in (50, 30):
        for node in pair.nodes:
            node.sql(f"alter system set max_connections = {value}")
        a.append("postgresql.conf", "synchronous_commit = off")
        a.act("demote")
        pair.everywhere("stop")
        pair.everywhere("start")
        pair.promote(a)
        assert a.sql("show max_connections", "show synchronous_commit").split() == [str(value), "on"]
    assert f"overrides synchronous_commit in {a.data}/postgresql.conf, line" in a.note
    a.sql("alter system set synchronous_commit = local", "select pg_reload_conf()")
    a.act("monitor")
    assert "ALTER SYSTEM RESET synchronous_commit" in a.note
    pair.until(lambda: a.sql("show synchronous_commit") == "on")


def test_settings_that_prevent_the_start_fall_back_to_the_last_working_ones(pair):
    a = pair.a
    pair.settings = "work_mem=7MB"
    pair.until(lambda: not any(pair.directory.glob("*/data/*working*")) and a.sql("show work_mem") == "7MB")
    pair.settings = "work_mem=8MB; shared_preload_libraries=pg_stat_statement"
    pair.until(lambda: 'could not access file "pg_stat_statement"' in pair.b.note and pair.is_redundant(a))
    a.act("demote")
    pair.everywhere("stop")
    pair.everywhere("start")
    pair.promote(a)
    for node in pair.nodes:
        assert node.sql("show work_mem") == "7MB"
        assert "settings was not applied: the server does not start with it" in node.note
    pair.settings = "shared_preload_libraries=pg_stat_statements"
    pair.until(lambda: pair.b.sql("show shared_preload_libraries") == "pg_stat_statements" and not pair.b.note)


def test_a_crashed_primary_restarts_despite_pending_settings_that_prevent_it(pair):
    a = pair.a
    pair.settings = "shared_preload_libraries=missing"
    pair.until(lambda: "restart pending" in a.note, a)
    a.pg_ctl("stop", "-m", "immediate")
    assert [a.act(action) for action in ("demote", "promote")] == [Exit.OK] * 2
    assert a.sql("select pg_is_in_recovery()") == "f"


def test_a_syntax_error_is_located_and_changes_no_record(pair):
    a, b = pair.nodes
    for node in pair.nodes:
        node.append("postgresql.conf", "work_mem = 64 MB")
    assert b.act("promote") == Exit.GENERIC
    line, record = len((a.data / "postgresql.conf").read_text().splitlines()), pair.record
    b.act("stop")
    for _ in range(2):
        a.act("notify", notify_type="post", notify_operation="stop", notify_stop_uname="b")
    assert f"postgresql.conf, line {line}: syntax error" in a.note
    assert pair.record == record


def test_the_real_access_rules_apply_and_a_replaced_file_is_completed(pair):
    a = pair.a
    (a.data / "banned").write_text("postgres\n")
    (a.data / "pg_hba.conf").write_text("local template1 @banned reject\nlocal all all peer\n")
    pair.parameters["hba"] = "host all all all guess"
    pair.settings = "work_mem=plenty"
    a.act("monitor")
    assert 'settings was not applied: invalid value for parameter "work_mem"' in a.note
    assert 'hba was not applied: invalid authentication method "guess"' in a.note
    pair.until(lambda: "rejects connection" in a.sql("select", database="template1"))
    rules = a.sql("select address, auth_method from pg_hba_file_rules where user_name = '{pacekeeper}'")
    assert rules.split() == ["127.0.0.1|scram-sha-256", "all|reject"]


def has_own_login(pair):
    return not any('local postgres "postgres"' in (each.data / "pg_hba.conf").read_text() for each in pair.nodes)


def test_the_administrator_s_rule_for_the_superuser_applies(pair):
    a, b = pair.nodes
    for node in pair.nodes:
        (node.data / "pg_hba.conf").write_text("local all postgres scram-sha-256\n")
    pair.until(lambda: has_own_login(pair) and all("password" in each.sql("select") for each in pair.nodes))
    a.act("demote")
    assert b.act("promote") == Exit.OK
    pair.until(lambda: pair.record.vouches_for("a", a.report.token))
    assert has_own_login(pair)
    assert query_postgresql(PostgresQuery(str(b.data), "postgres")).synchronous == ("pacekeeper_a",)


def test_the_agent_restores_its_roles_and_its_map(pair):
    a = pair.a
    roles = "select count(*) from pg_roles where rolname = 'pacekeeper_agent' and rolsuper"
    for change in ("drop role pacekeeper_agent", "alter role pacekeeper_agent nosuperuser", ""):
        pair.until(lambda: has_own_login(pair))
        (a.data / "pg_ident.conf").write_text("" if not change else (a.data / "pg_ident.conf").read_text())
        assert a.sql(change, "select pg_reload_conf()") == "t"
        pair.until(lambda: a.sql(roles) == "1" and "pacekeeper_agent" in (a.data / "pg_ident.conf").read_text())
    a.sql("alter role pacekeeper password 'old'", "select pg_terminate_backend(pid, 9000) from pg_stat_replication")
    pair.until(lambda: pair.is_redundant(a) and has_own_login(pair))


def test_tls_is_required_only_if_it_works(pair):
    pair.settings = "ssl=on"
    pair.until(lambda: "server.crt does not exist" in pair.a.note)
    pair.a.sql("select pg_terminate_backend(pid, 9000) from pg_stat_replication")
    pair.until(lambda: pair.is_redundant(pair.a))


def test_a_switchover_archives_the_backlog_and_skips_a_foreign_timeline():
    with pair_of_servers() as pair:
        a, b = pair.nodes
        archive = a.home / "archive"
        pair.settings = f"archive_mode=on; archive_command='test ! -e {archive}/%f && cp %p {archive}/%f'"
        pair.create()
        segments = {a.sql("insert into t values (2)", "select pg_walfile_name(pg_switch_wal() - 1)") for _ in range(3)}
        a.act("demote")
        pair.promote(b)
        assert "archive lacks the files" in a.note
        archive.mkdir()
        shutil.chown(archive, "postgres")
        pair.until(lambda: not (a.home / "data.unarchived").exists())
        assert {*segments, "00000002.history"} <= set(os.listdir(archive))

        a.pg_ctl("promote")
        assert a.act("monitor") == Exit.FAILED_PROMOTED
        assert [a.act(action) for action in ("demote", "stop", "start")] == [Exit.OK] * 3
        pair.until(lambda: pair.is_redundant(b))
        b.act("demote")
        pair.promote(a)
        assert a.sql("select timeline_id from pg_control_checkpoint()") == "5"


@pytest.mark.parametrize("accepts_duplicates", [True, False])
def test_a_failover_archives_the_wal_that_the_lost_primary_has_left(accepts_duplicates, monkeypatch):
    monkeypatch.setattr(upkeep, "_ARCHIVE_RETRY_S", 0)
    with pair_of_servers() as pair:
        a, b = pair.nodes
        archive, gate = a.home / "archive", a.home / "closed"
        archive.mkdir()
        shutil.chown(archive, "postgres")
        duplicate = f"cmp %p {archive}/%f" if accepts_duplicates else "false"
        copy = f"test -e {archive}/%f && {duplicate} || (test ! -e {archive}/%f && cp %p {archive}/%f)"
        pair.settings = f"archive_mode=on; archive_command='test ! -e {gate} && ({copy})'"
        pair.create()

        def write_segment():
            return a.sql("insert into t values (2)", "select pg_walfile_name(pg_switch_wal() - 1)")

        first = write_segment()
        pair.until(lambda: (a.data / f"pg_wal/archive_status/{first}.done").exists())
        gate.touch()
        missing = [write_segment() for _ in range(2)]
        a.sql("insert into t values (3)")
        a.pg_ctl("stop", "-m", "immediate")
        pair.fenced.add("a")
        assert b.act("promote") == Exit.OK
        b.sql("checkpoint")
        for _ in range(5):  # An unreachable archive does not use up the attempts.
            assert b.check() == Exit.OK
            time.sleep(0.3)
        gate.unlink()
        b.sql("insert into t values (4)", "select pg_switch_wal()")  # This wakes the archiver.
        pair.until(lambda: not (b.home / "data.unarchived").exists(), b)
        for name in missing:
            assert (archive / name).read_bytes() == (a.data / "pg_wal" / name).read_bytes()
        assert "archive" not in b.note


def test_the_server_and_the_backlog_get_the_variables_of_the_file_environment(pair):
    a, b = pair.nodes
    archive = a.home / "archive"
    for node in pair.nodes:
        node.append("environment", f"Archive_To = '{archive}'  # a comment")
    pair.settings = "archive_mode=on; archive_command='cp %p ${Archive_To:?}/%f'"
    a.act("demote")
    pair.everywhere("stop")
    pair.everywhere("start")
    pair.promote(a)
    backlog = a.sql("insert into t values (2)", "select pg_walfile_name(pg_switch_wal() - 1)")
    a.act("demote")
    archive.mkdir()
    shutil.chown(archive, "postgres")
    pair.promote(b)
    current = b.sql("insert into t values (3)", "select pg_walfile_name(pg_switch_wal() - 1)")
    pair.until(lambda: {backlog, current} <= set(os.listdir(archive)))


def test_a_hung_archiver_does_not_block_a_demotion():
    with pair_of_servers() as pair:
        pair.settings = "archive_mode=on; archive_command='sleep 900; false'"
        pair.create()
        assert pair.a.act("demote", timeout=3_600_000) == Exit.OK
        assert "shut down\n" in pair.a.run("pg_controldata", pair.a.data)


def test_an_unfinished_restore_is_left_alone(pair):
    a, b = pair.nodes
    a.act("demote")
    pair.everywhere("stop")
    (a.data / "standby.signal").rename(a.data / "recovery.signal")
    a.append("postgresql.auto.conf", "restore_command = 'false'")
    before = (a.data / "postgresql.auto.conf").read_text()
    pair.everywhere("start")
    pair.until(lambda: b.report.conflicts == ("a",))
    a.act("stop")
    assert (b.score, (a.data / "postgresql.auto.conf").read_text()) == (NEVER, before)
    assert not (a.data / "standby.signal").exists()


def test_one_forced_promotion_adopts_a_database_that_was_taken_out(pair):
    a = pair.a
    pair.everywhere("stop")
    pair.record = None
    (a.data / "standby.signal").unlink()
    a.pg_ctl("start")
    a.pg_ctl("stop")
    pair.everywhere("start")
    pair.until(lambda: all(each.report.position for each in pair.nodes))
    reports = {each.name: each.report for each in pair.nodes}
    pair.record = after_forced_promotion(None, "a", reports)
    assert a.act("promote") == Exit.OK


def test_deleted_data_is_created_again_only_without_a_record(pair):
    pair.everywhere("stop")
    for node in pair.nodes:
        shutil.rmtree(node.data)
    pair.everywhere("start")
    pair.until(lambda: "crm configure delete db-replication-record" in pair.a.note)
    assert pair.a.report.state is State.EMPTY
    pair.record = None
    pair.promote(pair.a)


@pytest.mark.skipif(bool(NEEDS_NEWER), reason=NEEDS_NEWER)
def test_a_failover_slot_follows_the_primary():
    with pair_of_servers(NEWER / "bin") as pair:
        a, b = pair.nodes
        pair.settings = "wal_level=logical; sync_replication_slots=on; hot_standby_feedback=on"
        pair.create()
        a.sql("select pg_create_logical_replication_slot('cdc', 'test_decoding', false, false, true)")
        assert a.sql("show synchronized_standby_slots") == "pacekeeper_b"
        for primary, standby in ((a, b), (b, a)):

            def is_synchronised(primary=primary, standby=standby):
                primary.sql("select pg_log_standby_snapshot()", "select pg_logical_slot_get_changes('cdc', null, null)")
                return standby.sql("select synced and not temporary from pg_replication_slots") == "t"

            pair.until(is_synchronised)
            primary.sql("insert into t values (42)")
            primary.act("demote")
            pair.promote(standby)
            assert "n[integer]:42" in standby.sql("select data from pg_logical_slot_get_changes('cdc', null, null)")
