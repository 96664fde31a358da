"""A promotable bundle has at most one primary, and that primary has the data."""

from copy import deepcopy
from itertools import product

import pytest

from cib.requests import Request
from cib.typed_views.status_view import node_history, remote_state
from crmd.dc.remote.action_routing import Routes
from crmd.messages import ApplyCib, CleanupResource, UpdateAttribute
from lab.simulator.scenario import primitive
from lrmd.messages import inner_name
from manage.common.crm_syntax_errors import LanguageError
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.move_and_ban import move
from manage.resources.operations.resource_move import check_move
from manage.resources.operations.resource_reload import _targets
from manage.state.status.queries import active_nodes
from pengine.scheduler import schedule
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack_element
from tests.drivers.simulator.scripted_cluster import DEVICE, Stage

pytestmark = pytest.mark.simulation

HOSTS = ("a", "b", "c")
OPERATIONS = (
    '<op id="db-promoted" name="monitor" interval="3s" role="Promoted"/>'
    '<op id="db-demote" name="demote" interval="0" timeout="60s"/>'
)
FENCING = (
    f'<primitive id="{DEVICE}" class="stonith" type="fence_sim"><instance_attributes id="fence-ia">'
    '<nvpair id="hosts" name="pcmk_host_list" value="a b c"/><nvpair id="outlet" name="outlet" value="1"/>'
    "</instance_attributes></primitive>"
)
WITH_PRIMARY = (
    '<rsc_order id="after" first="base" first-action="promote" then="vip" then-action="start"/>'
    '<rsc_colocation id="with" rsc="vip" with-rsc="base" with-rsc-role="Promoted" score="INFINITY"/>'
)
ADDRESSES = '<network ip-range-start="192.0.2.1" add-host="false"/>'


def bundle(replicas=2, name="base", inside="db", runtime="podman", network=ADDRESSES, role="Started"):
    return (
        f'<bundle id="{name}"><meta_attributes id="meta"><nvpair id="role" name="target-role" value="{role}"/>'
        '<nvpair id="notify" name="notify" value="true"/></meta_attributes>'
        f'<{runtime} image="db" replicas="{replicas}" promoted-max="1"/>{network}'
        f"{primitive(inside, '', OPERATIONS)}</bundle>"
    )


class Site(Stage):
    """Three hosts. Like the Redis agent, a starting replica claims a high score if it has the last primary's name."""

    def __init__(self, resources, constraints="", *, fencing=True):
        nodes = "".join(f'<node id="{name}" uname="{name}"/>' for name in HOSTS)
        cib = f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
        <crm_config><cluster_property_set id="options">
        <nvpair id="fencing" name="stonith-enabled" value="{str(fencing).lower()}"/></cluster_property_set></crm_config>
        <nodes>{nodes}</nodes><resources>{FENCING}{resources}</resources><constraints>{constraints}</constraints>
        </configuration><status/></cib>"""
        self.last_primary = ""
        self.operations = []
        super().__init__(*HOSTS, cib=cib)
        self.has_connections = True  # a test may add the first bundle later
        self.boot(*HOSTS)
        self.run(10)
        self.install(*HOSTS)
        self.run(3000)
        self.operations.clear()

    def fault_of(self, node, operation):
        name, replica = inner_name(operation.resource)
        if operation.action in ("start", "stop", "promote", "demote") and name != DEVICE:
            self.operations.append((operation.action, operation.resource, node))
        if replica and operation.action == "promote":
            self.last_primary = replica
        if replica and operation.action == "start":
            score = "1000" if replica == self.last_primary else "1"
            self.at(0, lambda: self.ask(node, UpdateAttribute(1, replica, f"master-{name}", score, "reboot")))
        return super().fault_of(node, operation)

    def replace(self, section, content):
        xml = f"<{section}>{FENCING if section == 'resources' else ''}{content}</{section}>"
        self.ask(self.acting_dc(), ApplyCib(1, (Request("replace", section=section, xml=xml.encode()),)))

    def make_primary(self, replica):
        self.ask("a", UpdateAttribute(1, replica, "master-db", "5", "reboot"))
        self.run(2000)
        assert self.primaries() == self.where(f"db@{replica}")
        self.operations.clear()

    def primaries(self):
        return [name for name, machine in self.machines.items() for _ in machine.resources.promoted]

    def active(self):
        return sorted(name for each in self.machines.values() for name in each.resources.active if name != DEVICE)

    def hosts(self):
        """Return the hosts of the first and second replica, and the spare host."""
        used = [*self.where("db@base-0"), *self.where("db@base-1")]
        return [*used, *(host for host in HOSTS if host not in used)]

    def promotions(self):
        return [host for action, _, host in self.operations if action == "promote"]

    def always(self, condition, duration_ms=5000):
        for _ in range(duration_ms // 5):
            self.run(5)
            assert condition(), "\n".join(self.trace[-40:])

    def working_copy(self):
        root = self.controller(self.acting_dc()).document.copy().root
        return WorkingCopy(root, lambda name: bool(active_nodes(root, name)))


def location(node, score, role="Promoted"):
    return f'<rsc_location id="on-{node}" rsc="base" node="{node}" score="{score}" role="{role}"/>'


def rule(attribute, operation, value, score):
    expression = f'<expression id="e" attribute="{attribute}" operation="{operation}" value="{value}"/>'
    content = f'<rule id="r" role="Promoted" score="{score}">{expression}</rule>'
    return f'<rsc_location id="ruled" rsc="base">{content}</rsc_location>'


DEPARTURES = {
    "standby": lambda site, host: site.clients.set_standby(host, on=True),
    "ban": lambda site, host: site.clients.ban("base", host),
    "shutdown": Site.stop_node,
    "power-cut": Site.crash_and_view,
}


@pytest.mark.parametrize("departure", DEPARTURES)
@pytest.mark.parametrize("number", [0, 1])
def test_the_surviving_replica_is_promoted_before_the_empty_one_starts(number, departure):
    site = Site(bundle() + primitive("vip"), WITH_PRIMARY)
    site.make_primary(f"base-{number}")
    hosts = site.hosts()

    DEPARTURES[departure](site, hosts[number])
    site.run(6000)

    assert site.promotions() == site.where("vip") == [hosts[1 - number]]
    assert site.where(f"db@base-{number}") == [hosts[2]]


def test_a_reload_on_a_host_includes_the_service_in_its_container():
    site = Site(bundle())
    cluster = read_cluster(unpack_element(site.controller("a").document.root), 0)
    (host,) = site.where("db@base-0")
    assert [node.name for _, node in _targets(cluster, "db", host)] == ["base-0"]


def test_a_score_of_the_spare_host_does_not_outrank_the_surviving_replica():
    site = Site(bundle())
    first, second, spare = site.hosts()

    site.replace("constraints", location(first, "-INFINITY", "Started") + location(spare, 100))
    site.run(4000)

    assert site.promotions() == [second, spare]


def test_a_relocated_replica_does_not_inherit_the_promotion_score():
    site = Site(bundle(1))
    decisions = len(site.graphs)

    site.clients.ban("base", site.hosts()[0])
    site.run(3000)

    tasks = {synapse.actions[0].task for synapse in site.graphs[decisions][2].synapses}
    assert tasks & {"start", "promote"} == {"start"}
    assert len(site.primaries()) == 1


def test_stopped_replicas_return_to_their_hosts():
    site = Site(bundle())
    site.clients.ban("base", site.hosts()[0])
    site.run(3000)
    hosts = site.hosts()
    site.replace("resources", bundle(role="Stopped"))
    site.replace("constraints", "")
    site.run(3000)
    assert site.active() == []

    site.replace("resources", bundle())
    site.run(3000)

    assert (site.hosts(), site.primaries()) == (hosts, [hosts[1]])


def test_a_primary_that_lost_its_host_while_stopped_is_not_promoted_again():
    site = Site(bundle())
    first, second, spare = site.hosts()
    site.replace("resources", bundle(role="Stopped"))
    site.clients.ban("base", first)
    site.run(3000)

    site.replace("resources", bundle())
    site.run(3000)

    assert (site.promotions(), site.hosts()) == ([second], [spare, second, first])


SWITCHOVERS = {
    "move": lambda _, new: location(new, "INFINITY", "Started"),
    "move-promoted": lambda _, new: location(new, "INFINITY"),
    "ban-promoted": lambda old, _: location(old, "-INFINITY"),
    "ban-replica": lambda *_: location("base-0", "-INFINITY"),
    "rule-for-host": lambda old, _: rule("#uname", "eq", old, "-INFINITY"),
    "rule-for-other-hosts": lambda _, new: rule("#uname", "ne", new, "-INFINITY"),
    "rule-for-other-replicas": lambda *_: rule("#uname", "ne", "base-1", "-INFINITY"),
    "rule-for-host-attribute": lambda *_: rule("disk", "ne", "fast", "-INFINITY"),
}


@pytest.mark.parametrize("way", SWITCHOVERS)
def test_a_constraint_moves_the_primary_and_restarts_nothing(way):
    site = Site(bundle())
    old, new, _ = site.hosts()
    site.ask("a", UpdateAttribute(1, new, "disk", "fast", "reboot"))
    site.run(100)

    site.replace("constraints", SWITCHOVERS[way](old, new))
    site.run(3000)

    assert site.operations == [("demote", "db@base-0", old), ("promote", "db@base-1", new)]


@pytest.mark.parametrize("primary", ["base-0", "base-1"])
def test_a_move_to_the_spare_host_starts_a_standby_there_and_then_promotes_it(primary):
    site = Site(bundle())
    site.make_primary(primary)
    spare, copy = site.hosts()[2], site.working_copy()
    check_move(copy, move(copy, "base", spare))

    site.replace("constraints", location(spare, "INFINITY", "Started"))
    site.run_until(lambda: spare in site.hosts()[:2] and len(site.active()) == 6)
    assert site.primaries() not in ([], [spare])
    site.run(3000)

    assert site.primaries() == [spare]


@pytest.mark.parametrize("refresh", [False, True])
def test_a_surplus_primary_ends_before_another_replica_is_promoted(refresh):
    site = Site(bundle() + primitive("vip"), WITH_PRIMARY)
    site.make_primary("base-1")
    first, second, _ = site.hosts()
    site.results[second, "db@base-1", "demote"] = (-1, 25_000)  # longer than the default timeout

    site.replace("resources", bundle(1) + primitive("vip"))
    if refresh:
        site.ask("a", CleanupResource(1, "base", refresh=True))
    site.always(lambda: len(site.primaries()) < 2, 28_000)

    assert site.primaries() == site.where("vip") == [first]
    if not refresh:  # after a refresh the role is unknown, and the instance ends with its container
        assert site.operations[:2] == [("stop", "vip", second), ("demote", "db@base-1", second)]
    assert site.active() == ["base-ip-192.0.2.1", "base-podman-0", "db@base-0", "vip"]
    assert [each for each in site.told("result.failed") if "_monitor_0" not in each] == []


@pytest.mark.parametrize("slow", ["base-podman-0", "base-podman-1"])
def test_removing_a_standby_leaves_the_primary_alone(slow):
    site = Site("")
    site.results.update({(host, slow, "start"): (-1, 500) for host in HOSTS})  # decides the order in the status
    site.replace("resources", bundle())
    site.run(3000)
    site.make_primary("base-0")
    second = site.hosts()[1]

    site.replace("resources", bundle(1))
    site.run(3000)

    assert site.operations == [("stop", name, second) for name in ("db@base-1", "base-podman-1", "base-ip-192.0.2.2")]
    assert b'lrm_resource id="base-podman-1"' not in site.controller("a").document.to_bytes()


@pytest.mark.parametrize("host", ["a", "c"])
@pytest.mark.parametrize("promotable", ["true", "false"])
def test_lowering_clone_max_keeps_the_instance_that_is_in_use(promotable, host):
    def resources(count):
        return (
            f'<clone id="base"><meta_attributes id="meta"><nvpair id="max" name="clone-max" value="{count}"/>'
            f'<nvpair id="promotable" name="promotable" value="{promotable}"/></meta_attributes>'
            f"{primitive('store')}</clone>{primitive('vip')}"
        )

    dependent = (
        f'<rsc_location id="home" rsc="vip" node="{host}" score="1"/>'
        '<rsc_colocation id="with" rsc="vip" with-rsc="base" score="INFINITY"/>'
    )
    site = Site(resources(3), location(host, 10) if promotable == "true" else dependent, fencing=False)

    site.replace("resources", resources(1))
    site.run(1000)

    assert sorted(each for each in site.operations if each[1] == "store") == [
        ("stop", "store", other) for other in HOSTS if other != host
    ]


@pytest.mark.parametrize("departure", ["standby", "ban", "power-cut"])
def test_with_equal_scores_a_running_clone_instance_is_promoted_instead_of_a_new_one(departure):
    """A shutdown interrupts the transition after the new instance has started. Only the scores can then rank them."""
    site = Site(
        '<clone id="base"><meta_attributes id="meta"><nvpair id="max" name="clone-max" value="2"/>'
        f'<nvpair id="promotable" name="promotable" value="true"/></meta_attributes>{primitive("store")}</clone>',
        fencing=False,
    )
    for host in (*site.where("store"), *HOSTS):
        site.ask("a", UpdateAttribute(1, host, "master-store", "10", "forever"))
    site.run(1000)
    (primary,) = site.primaries()
    (replica,) = set(site.where("store")) - {primary}
    site.operations.clear()

    DEPARTURES[departure](site, primary)
    site.run(5000)

    assert site.promotions() == [replica]


def test_the_promotion_score_of_a_returning_node_takes_effect_after_its_probe():
    site = Site(
        '<clone id="base"><meta_attributes id="meta"><nvpair id="max" name="clone-max" value="1"/>'
        f'<nvpair id="promotable" name="promotable" value="true"/></meta_attributes>{primitive("store")}</clone>'
    )
    for host, score in (("b", "10"), ("c", "100")):
        site.ask("a", UpdateAttribute(1, host, "master-store", score, "forever"))
    site.run(1000)
    site.crash_and_view("c")
    site.run(3000)
    assert site.primaries() == ["b"]

    site.boot("c")
    site.run(10)
    site.install(*HOSTS)
    site.run(3000)

    assert site.primaries() == ["c"]


PLACE = '<instance_attributes id="ia"><nvpair id="place" name="place" value="/data"/></instance_attributes>'
REPLACEMENTS = {
    "renamed-bundle": (bundle(network=""), bundle(name="other", network="")),
    "renamed-inner-primitive": (bundle(), bundle(inside="other")),
    "both-renamed": (bundle(), bundle(name="other", inside="new")),
    "renamed-primitive": (primitive("db", PLACE), primitive("other", PLACE)),
    "into-a-bundle": (primitive("db"), bundle()),
    "out-of-a-bundle": (bundle(), primitive("db")),
}


@pytest.mark.parametrize("change", REPLACEMENTS)
def test_a_replacement_starts_after_the_removed_resource_has_stopped(change):
    before, after = REPLACEMENTS[change]
    site = Site(before)
    old, new = set(site.active()), set(Site(after).active())
    site.results.update(dict.fromkeys(product(HOSTS, old, ("demote", "stop")), (-1, 1000)))

    def is_exclusive():
        services = {name for name in site.active() if "-podman-" not in name and "-ip-" not in name}
        return services <= old or services <= new

    for content, expected in ((after, new), (before, old)):
        site.operations.clear()
        site.replace("resources", content)
        site.always(is_exclusive, 10_000)

        assert set(site.active()) == expected
        assert [name for action, name, _ in site.operations if action == "stop" and name in expected] == []
        assert (site.told("result.failed"), site.fence_log) == ([], [])


def renamed_bundle():
    site = Site(bundle(network=""))
    site.replace("resources", bundle(name="other", network=""))
    site.run(5000)
    assert site.primaries() == ["b"]
    return site


def test_the_nodes_of_a_deleted_bundle_end_with_their_containers():
    document = renamed_bundle().controller("a").document

    assert (remote_state(document, "base-0").host, node_history(document, "base-0")) == ("", ())


def test_a_node_that_a_deleted_bundle_left_in_the_status_does_not_block_a_failover(monkeypatch):
    with monkeypatch.context() as earlier_release:
        earlier_release.setattr(Routes, "_ended_with", lambda *_: [])
        site = renamed_bundle()

    site.crash_and_view("b")
    site.run(5000)

    assert site.primaries() == ["c"]


def test_a_leftover_history_on_a_host_does_not_restart_the_replicas():
    cib = Site(bundle()).controller("a").document.copy().root
    leftover = deepcopy(cib.find("status/node_state[@uname='base-1']//lrm_resource"))
    cib.find("status/node_state[@uname='a']//lrm_resources").append(leftover)

    graph = schedule(unpack_element(cib, as_run=True), 0).graph

    assert {synapse.actions[0].node_name for synapse in graph.synapses} == {"a"}


def test_a_change_of_the_runtime_replaces_the_containers():
    site = Site(bundle())
    site.results.update({(host, name, "stop"): (-1, 1000) for host in HOSTS for name in site.active()})

    site.replace("resources", bundle(runtime="docker"))
    site.always(lambda: not (site.where("base-podman-0") and site.where("base-docker-0")), 10_000)

    assert site.active() == Site(bundle(runtime="docker")).active()
    assert (len(site.primaries()), site.violations, site.told("result.failed")) == (1, [], [])


@pytest.mark.parametrize(("same", "different"), [(PLACE, ""), ("", PLACE)], ids=["parameters", "none"])
def test_a_removed_resource_that_cannot_stop_blocks_only_its_replacement(same, different):
    site = Site(primitive("db", same), fencing=False)
    site.results[site.where("db")[0], "db", "stop"] = (1, 50)

    site.replace("resources", primitive("renamed", same) + primitive("unrelated", different))
    site.run(5000)

    assert site.active() == ["db", "unrelated"]


def test_an_unmonitored_resource_that_cannot_stop_blocks_its_replacement():
    site = Site(f'<primitive id="db" class="ocf" provider="heartbeat" type="Dummy">{PLACE}</primitive>', fencing=False)
    site.results[site.where("db")[0], "db", "stop"] = (1, 50)

    site.replace("resources", primitive("renamed", PLACE))
    site.run(5000)

    assert site.active() == ["db"]


def test_a_full_cleanup_starts_the_replacement_only_after_a_successful_stop():
    site = Site(primitive("db", PLACE), fencing=False)
    site.results[site.where("db")[0], "db", "stop"] = (1, 50)
    site.replace("resources", primitive("renamed", PLACE))
    site.run(5000)

    site.ask("a", CleanupResource(1))
    site.run(5000)
    assert site.active() == ["db"]

    site.results.clear()
    site.ask("a", CleanupResource(2))
    site.run(5000)
    assert site.active() == ["renamed"]


def test_renaming_a_running_bundle_needs_force():
    copy = Site(bundle()).working_copy()

    with pytest.raises(LanguageError, match="resource 'base' is running"):
        copy.rename("base", "other")
    copy.rename("base", "other", force=True)

    assert copy.find("other") is not None


@pytest.mark.parametrize("both_are_stuck", [False, True])
def test_nothing_is_promoted_beside_a_container_left_by_split_brain(both_are_stuck):
    site = Site(bundle(network=""), fencing=False)
    first, second, spare = site.hosts()
    site.install(second, spare, lost=(first,))
    site.run_until(lambda: len(site.where("db@base-0")) == 2)
    site.run(500)
    for host in (first, spare) if both_are_stuck else (first,):
        site.results[host, "base-podman-0", "stop"] = (1, 50)
    site.install(*HOSTS)
    site.run(2000)
    site.operations.clear()

    site.process_dies(second, "db@base-1")
    site.run(4000)
    assert (site.promotions(), site.primaries()) == ([], [first])
    site.ask("a", CleanupResource(1, "base"))
    site.run(2000)
    assert (site.promotions(), site.primaries()) == ([], [first])

    site.results.clear()
    site.ask("a", CleanupResource(2, "base"))
    site.always(lambda: len(site.primaries()) < 2, 3000)
    assert (len(site.primaries()), len(site.active())) == (1, 4)
