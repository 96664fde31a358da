"""A member's result delivery, executor requests and local resource stops."""

from crmd.events import ToExecutor, ToHeartbeat
from crmd.member.executor_requests import Ending, ExecutorRequests
from crmd.member.local_resource_stop import LOCAL_STOP_KEY, ActiveResources, EverythingStopped, LocalStop, local_stamp
from crmd.member.recorder import RESEND_TIMER, Recorder
from crmd.outbox import Outbox, TellDc, take
from crmd.peer_messages import CancelOrder, ForgetOrder, Order, OrderDone, ResultKey, Results, result_key
from heartbeat.messages import Reset
from ipc.time_units import Milliseconds
from lrmd.messages import (
    Acknowledge,
    AgentName,
    Execute,
    Finished,
    Forgotten,
    Operation,
    OperationStatus,
    OrderStamp,
    Refused,
    ResourceState,
    ResourceTable,
)

T0 = Milliseconds(0)
STAMP = OrderStamp(1, 1, "n1", 3)
AGENT = AgentName("ocf", "pacekeeper", "Dummy")


def operation(resource: str = "a", action: str = "start", interval_ms: int = 0, key: str = "1:3:0:u") -> Operation:
    return Operation(resource, AGENT, action, interval_ms, 20_000, {}, transition_key=key)


def finished(
    call_id: int,
    of: Operation | None = None,
    code: int = 0,
    status: OperationStatus = OperationStatus.DONE,
    request: int = 0,
    changed: int = 100,
) -> Finished:
    return Finished(request, call_id, of or operation(), STAMP, code, status, "", "", changed, changed, 5, 0)


class TestRecorder:
    def setup_method(self) -> None:
        self.outbox = Outbox()
        self.recorder = Recorder(self.outbox, 2000)

    def test_a_result_is_sent_until_the_dc_wrote_it_and_only_then_acknowledged_to_lrmd(self) -> None:
        result = finished(4)
        self.recorder.keep(result, T0)
        assert take(self.outbox)[0] == TellDc(Results((result,)))
        self.recorder.expired(Milliseconds(2000), has_dc=True)
        assert take(self.outbox)[0] == TellDc(Results((result,)))

        self.recorder.recorded((result_key(result),))
        assert take(self.outbox) == [ToExecutor(Acknowledge(4)), RESEND_TIMER.off()]
        self.recorder.expired(Milliseconds(4000), has_dc=True)
        assert take(self.outbox) == []

    def test_a_recurring_operation_is_acknowledged_only_when_its_newest_result_is_written(self) -> None:
        failed, good = finished(4, code=7, changed=100), finished(4, code=0, changed=130)
        self.recorder.keep(failed, T0)
        self.recorder.keep(good, T0)
        take(self.outbox)

        self.recorder.recorded((result_key(failed),))
        assert take(self.outbox) == []
        self.recorder.recorded((result_key(good),))
        assert take(self.outbox)[0] == ToExecutor(Acknowledge(4))

    def test_resending_backs_off_only_while_a_dc_is_slow_to_reply(self) -> None:
        def delay(*, has_dc):
            self.recorder.expired(T0, has_dc=has_dc)
            return (take(self.outbox)[-1].at - T0) // 1000

        self.recorder.keep(finished(4), T0)
        assert [delay(has_dc=True) for _ in range(5)] == [4, 8, 16, 32, 32]
        self.recorder.keep(finished(5), T0)
        assert take(self.outbox)[-1] == RESEND_TIMER.at(T0 + 2000)
        assert [delay(has_dc=False) for _ in range(2)] == [2, 2]

    def test_results_are_sent_in_arrival_order(self) -> None:
        for call_id in (3, 1, 2):
            self.recorder.keep(finished(call_id), T0)

        assert [result.call_id for result in self.recorder.unrecorded()] == [3, 1, 2]

    def test_acknowledgement_of_an_unknown_result_is_ignored(self) -> None:
        self.recorder.recorded((ResultKey(9, 0, 0, 1),))
        assert take(self.outbox) == []


class TestOpenOrders:
    def setup_method(self) -> None:
        self.outbox = Outbox()
        self.orders = ExecutorRequests(self.outbox)

    def order(self, of: Operation) -> None:
        self.orders.execute(Order(STAMP, of))
        take(self.outbox)

    def test_request_result_is_kept_for_the_cib(self) -> None:
        self.order(operation())

        assert self.orders.in_flight() == (operation(),)
        assert self.orders.finished(finished(1, request=1)) is Ending.HISTORY
        assert take(self.outbox) == []
        assert self.orders.in_flight() == ()

    def test_rejected_request_is_reported_to_the_dc_with_the_reason(self) -> None:
        self.order(operation())

        assert not self.orders.refused(Refused(1, "stale"))
        assert take(self.outbox) == [TellDc(OrderDone("1:3:0:u", "refused", "stale"))]

    def test_cancellation_is_confirmed_without_a_cib_result(self) -> None:
        self.orders.cancel(CancelOrder(STAMP, "5:3:0:u", "a", "monitor", 10_000))
        take(self.outbox)
        result = finished(1, operation("a", "monitor", 10_000), status=OperationStatus.CANCELLED, request=1)

        assert self.orders.finished(result) is Ending.ANSWERED
        assert take(self.outbox) == [TellDc(OrderDone("5:3:0:u", "done"))]

    def test_a_notification_is_answered_without_a_result_for_the_cib(self) -> None:
        self.order(operation(action="notify"))

        assert self.orders.finished(finished(1, operation(action="notify"), request=1)) is Ending.ANSWERED
        assert take(self.outbox) == [TellDc(OrderDone("1:3:0:u", "done")), ToExecutor(Acknowledge(1))]

    def test_failed_resource_deletion_returns_its_error(self) -> None:
        self.orders.forget(ForgetOrder(STAMP, "6:3:0:u", "a"))
        take(self.outbox)

        self.orders.forgotten(Forgotten(1, "a", "busy"))
        assert take(self.outbox) == [TellDc(OrderDone("6:3:0:u", "failed", "busy"))]

    def test_requests_unknown_to_a_new_lrmd_are_reported_as_lost(self) -> None:
        self.order(operation("a", key="1:3:0:u"))
        self.order(operation("b", key="2:3:0:u"))
        running = ResourceState("b", AGENT, (), (), (operation("b", key="2:3:0:u"),), unknown=False)

        self.orders.table(ResourceTable((running,), (), None))

        assert take(self.outbox) == [
            TellDc(OrderDone("1:3:0:u", "failed", "the request was lost when the executor restarted"))
        ]
        assert [each.resource for each in self.orders.in_flight()] == ["b"]

    def test_request_sent_during_a_slow_handshake_stays_pending(self) -> None:
        self.order(operation("a", key="1:3:0:u"))
        self.orders.greeted()
        self.order(operation("b", key="2:3:0:u"))

        self.orders.table(ResourceTable((), (), None))

        assert take(self.outbox) == [
            TellDc(OrderDone("1:3:0:u", "failed", "the request was lost when the executor restarted"))
        ]
        assert [each.resource for each in self.orders.in_flight()] == ["b"]

    def test_result_from_a_new_lrmd_completes_the_request_without_its_id(self) -> None:
        self.order(operation("b"))
        self.orders.table(
            ResourceTable((ResourceState("b", AGENT, (), (), (operation("b"),), unknown=False),), (), None)
        )
        lost = finished(1, operation("b"), code=193, status=OperationStatus.ERROR)

        assert self.orders.finished(lost) is Ending.HISTORY
        assert self.orders.in_flight() == ()

    def test_new_controller_gets_in_flight_operations_from_lrmd(self) -> None:
        running = ResourceState("b", AGENT, (), (), (operation("b"),), unknown=False)
        self.orders.table(ResourceTable((running,), (), None))

        assert self.orders.in_flight() == (operation("b"),)
        self.orders.finished(finished(1, operation("b")))
        assert self.orders.in_flight() == ()

    def test_each_local_stop_is_in_flight_until_its_result(self) -> None:
        stops = tuple(operation(name, "stop", key=LOCAL_STOP_KEY) for name in "ab")
        states = tuple(ResourceState(stop.resource, AGENT, (), (), (stop,), unknown=False) for stop in stops)
        self.orders.table(ResourceTable(states, (), None))

        assert self.orders.in_flight() == stops
        self.orders.finished(finished(1, stops[1]))
        assert self.orders.in_flight() == stops[:1]

    def test_recurring_operations_are_not_waited_for(self) -> None:
        self.order(operation("a", "monitor", 10_000))

        assert self.orders.in_flight() == ()

    def test_result_of_a_local_operation_is_identified_as_local(self) -> None:
        self.orders.local(local_stamp("n1"), operation(action="stop"))

        assert self.orders.finished(finished(1, operation(action="stop"), request=1)) is Ending.OWN

    def test_rejected_local_operation_is_not_reported_to_the_dc(self) -> None:
        self.orders.local(local_stamp("n1"), operation(action="stop"))
        take(self.outbox)

        assert self.orders.refused(Refused(1, "no")) == "a"
        assert take(self.outbox) == []

    def test_local_requests_have_no_view(self) -> None:
        self.orders.local(local_stamp("n1"), operation(action="stop"))
        (effect,) = take(self.outbox)

        assert isinstance(effect, ToExecutor)
        assert isinstance(effect.message, Execute)
        assert effect.message.stamp.view == 0


class TestStopping:
    def started(self, *names: str) -> ActiveResources:
        self.outbox = Outbox()
        active = ActiveResources()
        for number, name in enumerate(names):
            active.finished(finished(number, operation(name)))
        self.stop = LocalStop(self.outbox, "n1", active, ExecutorRequests(self.outbox))
        return active

    def ordered(self) -> list[str]:
        """The resources whose stop was ordered since the last look."""
        orders = [effect.message for effect in take(self.outbox) if isinstance(effect, ToExecutor)]
        return [order.operation.resource for order in orders if isinstance(order, Execute)]

    def test_resources_stop_sequentially_in_reverse_start_order(self) -> None:
        active = self.started("a", "b")

        self.stop.begin("no view")
        assert self.ordered() == ["b"]
        done = finished(9, operation("b", "stop"))
        active.finished(done)
        self.stop.finished(done)
        assert self.ordered() == ["a"]

    def test_failed_stop_is_reported_and_does_not_block_other_stops(self) -> None:
        active = self.started("a", "b")
        self.stop.begin("no view")
        failed = finished(9, operation("b", "stop"), code=1)
        active.finished(failed)
        self.stop.finished(failed)
        done = finished(10, operation("a", "stop"))
        active.finished(done)
        take(self.outbox)

        self.stop.finished(done)
        assert take(self.outbox)[-2:] == [
            ToHeartbeat(Reset("b could not be stopped, but must not keep running on this node")),
            EverythingStopped(("b",), may_go_on=False),
        ]

    def test_resources_known_to_peers_may_keep_running_without_a_reset(self) -> None:
        self.started("a", "b")
        self.stop.begin("it takes too long", frozenset(("a", "b")))

        assert take(self.outbox) == [EverythingStopped((), may_go_on=True)]

    def test_stop_completes_immediately_without_active_resources(self) -> None:
        self.started()
        self.stop.begin("no view")
        assert take(self.outbox) == [EverythingStopped((), may_go_on=False)]

    def test_a_new_lrmd_gets_the_stop_that_the_old_one_may_have_lost(self) -> None:
        self.started("a")
        self.stop.begin("no view")
        take(self.outbox)

        self.stop.retry()
        assert self.ordered() == ["a"]

    def test_a_stop_has_the_parameters_of_the_last_operation(self) -> None:
        active = ActiveResources()
        start = Operation("a", AGENT, "start", 0, 1000, {"ip": "10.0.0.1"}, {"CRM_meta_timeout": "90000"})
        active.finished(finished(1, start))

        stop = active.stop_of("a")

        assert (stop.action, stop.parameters, stop.timeout_ms) == ("stop", {"ip": "10.0.0.1"}, 90_000)

    def test_negative_probe_does_not_mark_the_resource_active(self) -> None:
        active = self.started("a")
        active.finished(finished(5, operation("a", "monitor"), code=7))

        assert active.names() == ()

    def test_incoming_migration_is_tracked_until_a_dc_request_resolves_it(self) -> None:
        def done(action, key="1:3:0:u", **meta):
            named = {f"CRM_meta_{name}": value for name, value in meta.items()}
            made = Operation("vm", AGENT, action, 0, 1000, {}, named, transition_key=key)
            active.finished(finished(1, made, code=7 * (action == "monitor")))
            return active.awaited()

        active = ActiveResources()
        assert done("monitor", migrate_source="n2", migrate_target="n1", on_node="n1") == ("vm",)
        assert done("stop", LOCAL_STOP_KEY) == ("vm",)
        assert done("notify") == ("vm",)
        assert done("migrate_from") == ()
        assert done("stop", may_arrive_from="n2") == ("vm",)
        assert done("stop") == ()

    def test_instance_stays_promoted_when_its_monitor_is_cancelled(self) -> None:
        active = ActiveResources()
        active.finished(finished(1, operation("db", "monitor"), code=8))
        active.finished(finished(0, operation("db", "monitor", 10_000), status=OperationStatus.CANCELLED))

        assert active.services() == (("db", True),)

    def test_failed_stop_is_reported_until_a_stop_succeeds(self) -> None:
        active = self.started("a", "b")
        active.finished(finished(5, operation("a", "stop"), code=1))
        assert active.stop_failed() == ("a",)
        active.finished(finished(6, operation("a", "stop")))
        assert active.stop_failed() == ()
