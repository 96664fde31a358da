"""Delayed results never overwrite newer entries in the operation history."""

from cib.document import Document
from cib.replication.version_history import HistoryPoint, start
from crmd.recorded.cib_view import CibView
from crmd.recorded.operation_history import history_slot, newest_calls, recordable_results, unknown_resources
from lrmd.messages import AgentName, Finished, OcfExit, Operation, OperationStatus, ResourceState, ResourceTable

DUMMY = AgentName("ocf", "heartbeat", "Dummy")


class Kept:
    """A replica, as far as reading goes."""

    def __init__(self, *entries: str) -> None:
        self.document = Document.from_bytes(
            b'<cib admin_epoch="0" epoch="1" num_updates="0"><configuration/><status><node_state id="n1" uname="n1">'
            b'<lrm id="n1"><lrm_resources><lrm_resource id="a" class="ocf" provider="heartbeat" type="Dummy">'
            + "".join(entries).encode()
            + b"</lrm_resource></lrm_resources></lrm></node_state></status></cib>"
        )

    @property
    def point(self) -> HistoryPoint:
        return start(self.document.version, self.document.configuration_digest())


def entry(identity: str, operation: str, interval_ms: int, call_id: int) -> str:
    return (
        f'<lrm_rsc_op id="{identity}" operation="{operation}" interval="{interval_ms}" call-id="{call_id}" '
        f'rc-code="0" op-status="0" last-rc-change="100"/>'
    )


def result(action: str, interval_ms: int, call_id: int, exit_code: int = 0) -> Finished:
    operation = Operation("a", DUMMY, action, interval_ms, 20_000, {})
    return Finished(0, call_id, operation, None, exit_code, OperationStatus.DONE, "", "", 90, 90, 1, 0)


def test_restarted_monitor_supersedes_results_of_the_old_monitor() -> None:
    view = CibView(Kept(entry("a_monitor_2000", "monitor", 2000, 15)))
    assert view.is_recorded("n1", result("monitor", 2000, 14))
    assert not view.is_recorded("n1", result("monitor", 2000, 16))


def test_changed_result_of_the_same_monitor_is_new() -> None:
    view = CibView(Kept(entry("a_monitor_2000", "monitor", 2000, 15)))
    assert not view.is_recorded("n1", result("monitor", 2000, 15, exit_code=7))


def test_different_monitors_are_independent() -> None:
    view = CibView(Kept(entry("a_monitor_2000", "monitor", 2000, 15)))
    assert not view.is_recorded("n1", result("monitor", 10_000, 14))


def test_later_stop_supersedes_an_earlier_start() -> None:
    view = CibView(Kept(entry("a_last_0", "stop", 0, 7)))
    assert view.is_recorded("n1", result("start", 0, 5))
    assert not view.is_recorded("n1", result("start", 0, 8))


def test_one_off_operations_share_an_entry_and_recurring_ones_do_not() -> None:
    history = (result("start", 0, 5), result("stop", 0, 7), result("monitor", 2000, 6))
    table = ResourceTable((ResourceState("a", DUMMY, history, (), (), unknown=False),), (), None)
    assert newest_calls(table) == {history_slot(history[0]): 7, history_slot(history[2]): 6}
    assert newest_calls(None) == {}


def test_recurring_result_alone_is_not_a_history() -> None:
    """A resource with such a history would not be probed, although nobody knows whether it runs."""
    monitor, start = result("monitor", 2000, 6), result("start", 0, 5)
    assert recordable_results((monitor,), lambda _resource: False) == ()
    assert recordable_results((monitor,), lambda _resource: True) == (monitor,)
    assert recordable_results((start, monitor), lambda _resource: False) == (start, monitor)


def test_lost_result_discards_the_accompanying_monitor_results() -> None:
    lost, monitor = result("stop", 0, 7, exit_code=int(OcfExit.UNKNOWN)), result("monitor", 2000, 6)
    assert recordable_results((lost, monitor), lambda _resource: True) == (lost,)


def test_history_requires_a_probe_or_another_one_off_operation() -> None:
    assert CibView(Kept(entry("a_last_0", "monitor", 0, 7))).has_single_result("n1", "a")
    assert not CibView(Kept(entry("a_monitor_2000", "monitor", 2000, 15))).has_single_result("n1", "a")


def test_executor_reports_resources_in_unknown_state() -> None:
    known = ResourceState("a", DUMMY, (), (), (), unknown=False)
    unknown = ResourceState("b", DUMMY, (), (), (), unknown=True)
    assert unknown_resources(ResourceTable((known, unknown), (), None)) == {"b"}
    assert unknown_resources(None) == set()
