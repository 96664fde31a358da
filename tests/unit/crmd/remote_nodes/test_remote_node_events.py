"""Alerts and incidents for remote, guest and bundle nodes."""

from msgspec.structs import replace

from cib.document import Document
from cib.patchset import diff
from crmd.alerts.event_detection import AlertWatch
from crmd.events import CibPatched, CibReplaced, ExecutorGone, FromExecutor, FromHeartbeat, FromLink, Link
from crmd.incidents.input_events import FactCollector, NodeJoined, NodeLost
from crmd.peer_messages import Results
from heartbeat.messages import NO_QUORUM, Member, View, ViewInstalled
from manage.state.history.incidents import describe_incident
from tests.unit.crmd.monitoring.test_alerts import finished
from tests.unit.crmd.monitoring.test_incidents import done, fenced, look, mail, watching
from tests.unit.crmsh.remote_samples import ABSENT, CONNECTED, LOST, cluster

FENCED = "state db7 in_ccm=0 node_fenced=950"


def documents(*situations):
    """Each with the effects that lead to it."""
    before = None
    for lines in situations:
        now = Document.from_bytes(cluster(lines).encode())
        yield now, [CibReplaced((0, 1, 0)) if before is None else CibPatched(diff(before, now), (0, 1, 0))]
        before = now


def alerts(*situations):
    watch = AlertWatch("n1")
    steps = (
        watch.detect(ExecutorGone(), effects, now, 100, attributes=False) for now, effects in documents(*situations)
    )
    return [[f"{each.values['node']} {each.values['desc']}" for each in told] for told in steps]


def test_loss_is_reported_once_before_fencing():
    assert alerts(CONNECTED, LOST, FENCED, CONNECTED) == [[], ["db7 lost"], [], ["db7 member"]]


def test_stop_and_restart_are_reported_as_for_a_member():
    anew = CONNECTED.replace("life=1", "life=2")
    assert alerts("", CONNECTED, anew, ABSENT) == [[], ["db7 member"], ["db7 lost", "db7 member"], ["db7 lost"]]


def test_moving_a_connection_triggers_no_event():
    assert alerts(CONNECTED, f"{CONNECTED}history n1 db7 stop 0\nhistory n2 db7 start 0") == [[], []]


def test_results_are_attributed_to_the_remote_node():
    watch, ((document, _),) = AlertWatch("n1"), documents(CONNECTED)

    def told(event):
        return [(e.values["node"], e.values["rsc"]) for e in watch.detect(event, [], document, 100, attributes=False)]

    result = finished("start")
    assert told(FromExecutor(result)) == [("n1", "vip")]
    assert told(FromLink(Link("db7", 1), Results((result,)))) == [("db7", "vip")]
    assert told(FromLink(Link("db7", 2), Results((result,)))) == []
    inside = replace(result, operation=replace(result.operation, resource="mail@box-0"))
    assert told(FromExecutor(inside)) == [("box-0", "mail")]


def test_an_outage_on_a_remote_node_begins_with_its_loss():
    collector, chronicle = FactCollector(1000), watching()
    facts = [
        fact
        for now, effects in documents(CONNECTED, LOST, FENCED, CONNECTED)
        for fact in collector.facts(ExecutorGone(), effects, now, 100_000, 0)
    ]
    assert [type(each) for each in facts[:2]] == [NodeLost, NodeJoined]
    look(chronicle, [], mail("db7"), 2000)
    recovery = [facts[0], fenced(101_000, "db7"), done(103_000, "start", "n2")]
    (incident,) = look(chronicle, recovery, mail("n2"), 103_250)
    assert describe_incident(incident, 200_000).startswith(
        "db7 lost (silent); fenced after 1.0 s; mail running on n2 after 3.0 s"
    )


def test_resources_in_a_container_fail_with_its_host():
    chronicle, ((document, _),) = watching(), documents(CONNECTED)
    look(chronicle, [], mail("box-0"), 2000)
    view = ViewInstalled(View(2, "n1", (Member("n1", 1),)), NO_QUORUM, (), ("n2",), 0)
    facts = list(FactCollector(1000).facts(FromHeartbeat(view), [], document, 100_000, 0))
    look(chronicle, facts, mail(state="waits"), 100_250, idle=False)
    assert [(each.service, each.lost_with) for each in chronicle.open[0].outages] == [("mail", "n2")]
