"""The scheduler, the controllers, the fencers and the tools agree on properties that depend on a date rule."""

from datetime import UTC, datetime, timedelta, timezone
from types import SimpleNamespace

from cib.configuration import cluster_options
from cib.requests import Request
from crmd.messages import ApplyCib
from crmd.recorded.cib_view import CibView
from lab.simulator.nodes.controller import BOOT_OFFSET_MS
from manage.configuration.editing.properties import property_value
from manage.configuration.editing.working_copy import WorkingCopy
from tests.unit.crmd.fencing.test_watchdog_fencing import WATCHDOG_MS, promise, relying
from tests.unit.crmd.stack import everything_runs_once, option, three


def wall(cluster):
    return (BOOT_OFFSET_MS + cluster.now) // 1000


def set_between(cluster, first_s, last_s, name, value):
    """Set a property for a period, given in seconds from now."""
    start, end = (f"{datetime.fromtimestamp(wall(cluster) + each, UTC):%F %T}" for each in (first_s, last_s))
    xml = (
        '<cluster_property_set id="window"><rule id="r" score="0">'
        f'<date_expression id="e" operation="in_range" start="{start}" end="{end}"/></rule>'
        f"{option(name, value)}</cluster_property_set>"
    )
    cluster.ask("n1", ApplyCib(1, (Request("create", "crm_config", xml=xml.encode()),)))
    cluster.run(500)


def test_all_nodes_follow_the_clock_of_the_dc():
    cluster = three(stonith=True)
    cluster.set_clock(next(name for name in cluster.names if name != cluster.acting_dc()), ahead_ms=3_600_000)
    set_between(cluster, 3, 6, "fencing-enabled", "false")
    controllers = [cluster.controller(name) for name in cluster.names]
    version = controllers[0].document.version.configuration
    for expected in (True, False, True):
        assert {each.fencing for each in controllers} == {expected}
        assert {cluster_options(each.document).stonith_enabled for each in controllers} == {expected}
        copy = WorkingCopy(controllers[0].document.copy().root, with_status=False)
        assert property_value(copy, "stonith-enabled") == str(expected).lower()
        cluster.run(4500)
    assert controllers[0].document.version.configuration == version


def test_fencer_uses_a_watchdog_timeout_once_its_rule_applies():
    names = ("n1", "n2", "n3")
    cluster = relying(*names, promises=names)
    set_between(cluster, 2, 600, "fencing-watchdog-timeout", "12s")
    cluster.run(3000)
    promise(cluster, names)
    cluster.crash_and_view(*cluster.where("a"))
    cluster.run(3 * WATCHDOG_MS + 2000)
    assert cluster.where("a") == []
    cluster.run(4000)
    everything_runs_once(cluster)


def test_window_ends_without_quorum():
    cluster = three()
    set_between(cluster, -1, 30, "no-quorum-policy", "freeze")
    (last,) = cluster.where("a")
    others = tuple(name for name in cluster.names if name != last)
    for name in others:
        cluster.power_cut(name)
    cluster.install(last, lost=others)
    for policy, nodes in (("freeze", [last]), ("stop", [])):
        cluster.run(17_000)
        assert cluster_options(cluster.controller(last).document).configured_quorum_policy == policy
        assert cluster.where("a") == nodes


def test_controller_uses_its_own_clock_and_zone_under_a_dc_that_records_nothing():
    cluster = three()
    set_between(cluster, -1, 30, "no-quorum-policy", "ignore")
    document = cluster.controller("n1").document.copy()
    document.root.set("dc-uuid", "another-dc")
    view = CibView(SimpleNamespace(document=document), timezone(timedelta(hours=1)))
    view.wall = wall(cluster)
    assert view.options().configured_quorum_policy == "stop"
    view.wall -= 3600
    assert view.options().configured_quorum_policy == "ignore"
