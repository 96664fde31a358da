"""A resource is stopped, demoted and probed with its start parameters, even if the configuration has changed."""

import msgspec

from ipc.log.record import Note
from ipc.supervision import StopEverything
from lrmd.events import SavedResource, StartParameters
from lrmd.messages import AgentName, Forget
from tests.unit.lrmd.node import DUMMY, STAMP, Node, operation

OLD, NEW = {"ip": "10.0.0.1"}, {"ip": "10.0.0.2"}
OTHER = AgentName("ocf", "heartbeat", "Other")


def running(node: Node) -> tuple[str, dict[str, str]]:
    """Action and parameters of the only agent that runs."""
    (what,) = node.running.values()
    return what.action, what.parameters


def started(**fields: object) -> Node:
    node = Node.ready()
    node.run(operation("vip", "start", 0, parameters=OLD, **fields))
    return node


def test_stop_uses_start_parameters_and_is_reported_as_requested() -> None:
    node = started()
    node.order(operation("vip", "stop", parameters=NEW, timeout_ms=90_000))
    (what,) = node.running.values()
    assert (what.parameters, what.timeout_ms) == (OLD, 90_000)
    node.end("vip")
    assert node.finished()[-1].operation.parameters == NEW
    node.run(operation("vip", "start", parameters=NEW))
    node.order(operation("vip", "stop", parameters={}))
    assert running(node) == ("stop", NEW)


def test_log_names_changed_parameters_without_values() -> None:
    node = started()
    node.order(operation("vip", "stop", parameters=NEW, agent=OTHER))
    (note,) = [each for each in node.effects if isinstance(each, Note) and each.event == "operation.as_started"]
    assert note.text == (
        "Stopping vip with the parameters that it was started with. Parameters changed since then: agent, ip"
    )


def test_operation_settings_come_from_the_current_request() -> None:
    """`crm resource trace vip stop` is wanted of the next stop, and not of what runs."""
    node = started()
    node.order(operation("vip", "stop", parameters={**NEW, "trace_ra": "1"}))
    assert running(node) == ("stop", {**OLD, "trace_ra": "1"})


def test_the_log_names_the_agent_that_failed() -> None:
    node = started()
    node.order(operation("vip", "stop", agent=OTHER))
    node.end("vip", 1, errors="no such device")
    texts = [each.text for each in node.effects if isinstance(each, Note) and each.event == "operation.failed"]
    assert texts == ["vip: stop failed (exit code 1). Output of ocf:heartbeat:Dummy: no such device"]


def test_orphan_is_stopped_as_its_original_instance() -> None:
    instance = {"CRM_meta_clone": "1", "CRM_meta_clone_max": "3", "CRM_meta_timeout": "20000"}
    node = started(meta=instance)
    node.order(operation("vip", "stop", meta={"CRM_meta_timeout": "5000"}))
    (what,) = node.running.values()
    assert what.parameters == OLD
    assert what.meta == {"CRM_meta_clone": "1", "CRM_meta_clone_max": "3", "CRM_meta_timeout": "5000"}


def test_stop_uses_the_original_agent() -> None:
    node = started()
    node.order(operation("vip", "stop", parameters=NEW, agent=OTHER))
    (what,) = node.running.values()
    assert (what.agent, what.parameters) == (DUMMY, OLD)


def test_demote_and_notify_use_start_parameters_but_promote_and_monitor_do_not() -> None:
    node = started()
    for action, expected in (("demote", OLD), ("notify", OLD), ("promote", NEW)):
        node.order(operation("vip", action, parameters=NEW))
        assert running(node) == (action, expected)
        node.end("vip")
    node.order(operation("vip", "monitor", 10_000, parameters=NEW))
    assert running(node) == ("monitor", NEW)


def test_successful_reload_replaces_the_start_parameters() -> None:
    node = started()
    node.run(operation("vip", "reload-agent", parameters=NEW), 1)
    node.order(operation("vip", "stop", parameters=NEW))
    assert running(node) == ("stop", OLD)
    node = started()
    node.run(operation("vip", "reload-agent", parameters=NEW))
    node.order(operation("vip", "stop", parameters={"ip": "10.0.0.3"}))
    assert running(node) == ("stop", NEW)


def test_a_failed_start_is_undone_with_its_own_parameters() -> None:
    node = Node.ready()
    node.run(operation("vip", "start", parameters=OLD), 1)
    node.order(operation("vip", "stop", parameters=NEW))
    assert running(node) == ("stop", OLD)


def test_resource_found_by_a_probe_is_stopped_with_the_probe_parameters() -> None:
    node = Node.ready()
    node.run(operation("vip", "monitor", parameters=OLD), 0)
    node.order(operation("vip", "stop", parameters=NEW))
    assert running(node) == ("stop", OLD)


def test_restarted_executor_and_self_stop_use_start_parameters() -> None:
    old = started()
    old.order(operation("vip", "monitor", 10_000, parameters=NEW))
    old.end("vip")
    new = Node.ready(old.directory)
    new.order(operation("vip", "stop", parameters=NEW))
    assert running(new) == ("stop", OLD)
    alone = Node.ready(started().directory)
    alone.order(operation("vip", "notify", parameters={}))
    alone.end("vip")
    alone.give(StopEverything("the node leaves"))
    assert running(alone) == ("stop", OLD)


def test_record_without_start_parameters_falls_back_to_its_history() -> None:
    """Executors that did not keep it are replaced while resources run."""
    old = started()
    old.run(operation("vip", "monitor", 10_000, parameters=NEW))
    old.run(operation("db", "monitor", parameters=OLD), 7)
    for name, record in old.directory.resources.items():
        fields = msgspec.to_builtins(record)
        del fields["started"]
        old.directory.resources[name] = msgspec.convert({**fields, "parameters": NEW}, SavedResource)
    new = Node.ready(old.directory)
    new.order(operation("vip", "stop", parameters=NEW))
    assert running(new) == ("stop", OLD)
    new.end("vip")
    new.order(operation("db", "stop", parameters=NEW))
    assert running(new) == ("stop", NEW)


# probes


def test_probe_reports_a_resource_running_with_its_start_parameters() -> None:
    """The digest in the history is made from this: it has to show that the configuration is another one."""
    node = started()
    node.order(operation("vip", "monitor", parameters={**NEW, "OCF_CHECK_LEVEL": "10"}))
    assert running(node) == ("monitor", {**OLD, "OCF_CHECK_LEVEL": "10"})
    node.end("vip", 0)
    assert node.running == {}
    assert node.finished()[-1].operation.parameters == {**OLD, "OCF_CHECK_LEVEL": "10"}
    node.order(operation("vip", "stop", parameters=NEW))
    assert running(node) == ("stop", OLD)


def test_probe_tries_requested_parameters_if_the_old_instance_is_stopped() -> None:
    node = started()
    request = node.order(operation("vip", "monitor", parameters=NEW, timeout_ms=10_000))
    node.advance(node.now + 3_000)
    node.end("vip", 7)
    assert running(node) == ("monitor", NEW)
    node.advance(node.now + 6_999)
    assert node.signals == []
    assert len(node.finished()) == 1
    node.end("vip", 0)
    assert (node.finished()[-1].request, node.finished()[-1].operation.parameters) == (request, NEW)
    node.order(operation("vip", "stop", parameters=OLD))
    assert running(node) == ("stop", NEW)


def test_both_probe_executions_share_one_timeout() -> None:
    node = started()
    node.order(operation("vip", "monitor", parameters=NEW, timeout_ms=10_000))
    node.advance(node.now + 3_000)
    node.end("vip", 7)
    node.advance(node.now + 7_000)
    assert [signal for _, signal in node.signals] == [15]


def test_a_corrected_parameter_is_tried_where_the_old_one_never_worked() -> None:
    failed_start = Node.ready()
    failed_start.run(operation("vip", "start", parameters=OLD), 1)
    failed_start.run(operation("vip", "stop", parameters=OLD), 1)
    failed_probe = Node.ready()
    failed_probe.run(operation("vip", "monitor", parameters=OLD), 1)
    for node in (failed_start, failed_probe):
        node.say(Forget(99, STAMP, "vip"))
        node.order(operation("vip", "monitor", parameters=NEW))
        if node is failed_start:
            node.end("vip", 6)
        assert running(node) == ("monitor", NEW)
        node.end("vip", 7)
        assert node.executor.active_order == ()


def test_a_cleanup_does_not_forget_a_resource_whose_start_and_stop_failed() -> None:
    node = Node.ready()
    node.run(operation("vip", "start", parameters=OLD), 1)
    node.run(operation("vip", "stop", parameters=OLD), 1)
    node.say(Forget(99, STAMP, "vip"))

    node.run(operation("vip", "monitor", parameters=NEW), 1)

    assert (node.running, node.told()[-1]) == ({}, "vip monitor DONE 1")
    node.order(operation("vip", "stop", parameters=NEW))
    node.end("vip", 0)
    node.end("vip", 1)
    assert running(node) == ("stop", OLD)


def test_a_half_started_resource_is_stopped_after_a_change_and_a_cleanup() -> None:
    node = Node.ready()
    node.run(operation("vip", "start", parameters=OLD), 1)
    node.say(Forget(99, STAMP, "vip"))

    node.run(operation("vip", "monitor", parameters=NEW), 1)

    assert (node.running, node.told()[-1]) == ({}, "vip monitor DONE 1")
    node.order(operation("vip", "stop", parameters=NEW))
    assert running(node) == ("stop", OLD)


def test_failed_resource_is_not_reported_as_stopped_after_a_change() -> None:
    node = started()
    node.run(operation("vip", "monitor", parameters=NEW), 1)
    assert node.running == {}
    assert (node.told()[-1], node.finished()[-1].operation.parameters) == ("vip monitor DONE 1", OLD)


def test_probe_with_unchanged_parameters_runs_once() -> None:
    node = started()
    node.run(operation("vip", "monitor", parameters=OLD), 7)
    assert node.running == {}
    assert node.told()[-1] == "vip monitor DONE 7"
    assert node.executor.active_order == ()


def test_probe_ignores_parameters_specific_to_the_start_operation() -> None:
    node = Node.ready()
    node.run(operation("vip", "start", parameters={**OLD, "only_at_start": "1"}))
    node.run(operation("vip", "monitor", parameters=OLD), 0)
    assert node.finished()[-1].operation.parameters == OLD


def test_an_executor_that_dies_between_two_executions_of_a_probe_leaves_one_operation_without_result() -> None:
    old = started()
    old.order(operation("vip", "monitor", parameters=NEW))
    old.end("vip", 7)
    new = Node.ready(old.directory)
    assert new.told() == ["vip start DONE 0", "vip monitor ERROR 193"]


# a stop that failed


def failed_and_cleaned_up() -> Node:
    node = started()
    node.run(operation("vip", "stop", parameters=NEW), 1)
    node.say(Forget(99, STAMP, "vip"))
    return node


def test_failed_stop_reuses_start_parameters_until_cleanup() -> None:
    node = started()
    node.run(operation("vip", "stop", parameters=NEW), 1)
    node.order(operation("vip", "stop", parameters=NEW))
    assert running(node) == ("stop", OLD)


def test_stop_after_cleanup_tries_requested_parameters_and_verifies() -> None:
    node = failed_and_cleaned_up()
    node.order(operation("vip", "stop", parameters=NEW))
    assert running(node) == ("stop", NEW)
    node.end("vip", 0)
    assert running(node) == ("monitor", OLD)
    node.end("vip", 7)
    assert node.told()[-1] == "vip stop DONE 0"
    assert node.executor.active_order == ()


def test_resource_still_running_after_that_stop_is_stopped_with_start_parameters() -> None:
    node = failed_and_cleaned_up()
    node.order(operation("vip", "stop", parameters=NEW))
    node.end("vip", 0)
    node.end("vip", 0)
    assert running(node) == ("stop", OLD)
    node.end("vip", 1)
    assert node.told()[-1] == "vip stop DONE 1"
    assert node.executor.active_order == ("vip",)


def test_half_stopped_resource_is_not_reported_as_stopped_after_a_change_and_a_cleanup() -> None:
    node = failed_and_cleaned_up()
    node.run(operation("vip", "monitor", parameters=NEW), 1)
    assert (node.running, node.told()[-1]) == ({}, "vip monitor DONE 1")
    node.order(operation("vip", "stop", parameters=NEW))
    node.end("vip", 0)
    node.end("vip", 1)
    assert running(node) == ("stop", OLD)


def test_unusable_start_parameters_do_not_block_the_stop() -> None:
    node = failed_and_cleaned_up()
    node.order(operation("vip", "stop", parameters=NEW))
    node.end("vip", 0)
    node.end("vip", 6)
    assert node.told()[-1] == "vip stop DONE 0"
    assert node.executor.active_order == ()


def test_request_without_parameters_has_no_alternative_to_try() -> None:
    node = failed_and_cleaned_up()
    node.order(operation("vip", "stop"))
    assert running(node) == ("stop", OLD)


def test_fence_device_does_not_use_start_parameters() -> None:
    device = AgentName("stonith", "", "fence_lab")
    node = Node.ready()
    node.run(operation("ipmi", "start", agent=device, parameters=OLD))
    record: StartParameters | None = node.directory.resources["ipmi"].started
    assert record is None
    node.order(operation("ipmi", "stop", agent=device, parameters=NEW))
    assert running(node) == ("stop", NEW)
