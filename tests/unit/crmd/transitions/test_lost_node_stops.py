"""Without fencing, a resource starts elsewhere only after an isolated node has had time to stop it."""

import pytest
from msgspec import structs

from cib.property_requests import set_property
from crmd.events import FromHeartbeat
from crmd.messages import ApplyCib, UpdateAttribute
from heartbeat.messages import NodesEmptying
from tests.drivers.simulator.scripted_cluster import SETTINGS, Stage
from tests.unit.crmd.stack import cib, dummy, option

DEADTIME_MS = SETTINGS.deadtime_ms


def stopping_in(name, seconds):
    operation = f'<operations><op id="{name}-stop" name="stop" interval="0" timeout="{seconds}s"/></operations>'
    return f'<primitive id="{name}" class="ocf" provider="heartbeat" type="Dummy">{operation}</primitive>'


def start(*resources, options="", waits=True, names=("n1", "n2", "n3")):
    content = cib(*resources, options=options)
    cluster = Stage(*names, cib=content, settings=structs.replace(SETTINGS, waits_for_stops=waits))
    cluster.boot(*names)
    cluster.install(*names)
    cluster.settle()
    return cluster


def lose(cluster, resource):
    (lost,) = cluster.where(resource)
    others = [name for name in cluster.names if name != lost]
    cluster.power_cut(lost)
    cluster.install(*others, lost=(lost,))
    return lost, others


def seconds_until_started(cluster, *resources):
    began, found = cluster.now, {}
    while len(found) < len(resources) and cluster.now < began + 200_000:
        cluster.run(250)
        found |= {
            name: (cluster.now - began) // 1000 for name in resources if name not in found and cluster.where(name)
        }
    return [found.get(name) for name in resources]


def test_resource_waits_for_its_own_stop_and_for_the_stops_before_it():
    cluster = start(f'<group id="g">{stopping_in("disk", 30)}{stopping_in("db", 45)}</group>')
    lose(cluster, "db")
    assert seconds_until_started(cluster, "disk") == [75 + DEADTIME_MS // 1000]


def test_unrelated_resources_do_not_wait_for_each_other():
    resources = [stopping_in("slow", 90), stopping_in("quick", 5), dummy("vip").replace("Dummy", "IPaddr2")]
    waits = {}
    for name in ("vip", "quick"):
        cluster = start(*resources)
        lose(cluster, name)
        waits[name] = seconds_until_started(cluster, name)[0]
    assert waits == {"vip": 0, "quick": 5 + DEADTIME_MS // 1000}


def test_new_controllers_continue_the_wait():
    cluster = start(stopping_in("db", 30))
    _, others = lose(cluster, "db")
    cluster.run(5000)
    for name in others:
        cluster.kill_controller(name, 50)
        cluster.run(2000)
    assert seconds_until_started(cluster, "db")[0] >= 30 - 9


@pytest.mark.parametrize(
    "settings", [{"waits": False}, {"options": option("no-quorum-policy", "freeze")}, {"names": ("n1", "n2")}]
)
def test_no_wait_if_stop_grace_is_set_or_the_lost_node_would_not_stop(settings):
    cluster = start(stopping_in("db", 30), **settings)
    lose(cluster, "db")
    assert seconds_until_started(cluster, "db") == [0]


@pytest.mark.parametrize(("report", "expected"), [("drained", 0), ("stop_failed", None)])
def test_report_of_a_crashed_node_decides(report, expected):
    cluster = start(stopping_in("db", 30))
    (lost,) = cluster.where("db")
    for name in set(cluster.names) - {lost}:
        cluster.give(name, FromHeartbeat(NodesEmptying((), **{report: (lost,)})))
    lose(cluster, "db")
    assert seconds_until_started(cluster, "db") == [expected]


def test_resource_in_maintenance_on_a_lost_node_does_not_start_when_maintenance_ends():
    cluster = start(stopping_in("db", 30))
    cluster.ask("n1", ApplyCib(1, (set_property("maintenance-mode", "true"),)))
    cluster.settle()
    _, others = lose(cluster, "db")
    cluster.run(60_000)
    cluster.ask(others[0], ApplyCib(2, (set_property("maintenance-mode", "false"),)))
    assert seconds_until_started(cluster, "db") == [None]


def on_n1(*names):
    pins = (f'<rsc_location id="{name}-home" rsc="{name}" node="n1" score="100"/>' for name in names)
    return "".join(pins)


def isolate_n1_and_abort(resources, constraints):
    """Isolate n1, abort its transition during the stops, and return when each resource stops there and starts again."""
    content = cib(*resources).replace("<constraints/>", "<constraints></constraints>")
    content = content.replace("</constraints>", f"{constraints}</constraints>")
    cluster = Stage("n1", "n2", "n3", cib=content, settings=structs.replace(SETTINGS, waits_for_stops=True))
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.settle()
    cluster.results["n1", "slow", "stop"] = (-1, 80_000)
    cluster.results["n1", "web", "stop"] = (-1, 3000)
    cluster.install("n1", lost=("n2", "n3"))
    cluster.install("n2", "n3", lost=("n1",))
    cluster.run(1000)
    cluster.ask("n1", UpdateAttribute(1, "n1", "load", "high", "reboot"))
    places = []
    for _ in range(300):
        cluster.run(1000)
        places.append(cluster.where("app"))
    assert (places[0], len(places[-1])) == (["n1"], 1)
    assert all(len(each) <= 1 for each in places)
    return places.index([])


GROUP = f'<group id="g">{stopping_in("app", 5)}{stopping_in("web", 5)}</group>'


def test_an_unrelated_slow_stop_does_not_delay_the_isolated_node():
    assert isolate_n1_and_abort([GROUP, stopping_in("slow", 90)], on_n1("g", "slow")) < 10


def test_the_wait_allows_for_a_slow_stop_in_the_same_component():
    together = '<rsc_colocation id="c" rsc="slow" with-rsc="g" score="INFINITY"/>'
    assert isolate_n1_and_abort([GROUP, stopping_in("slow", 90)], on_n1("g") + together) > 70
