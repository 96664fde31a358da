"""A scripted cluster with one service of a chosen kind, for the tests of the diagnostic commands."""

from typing import NamedTuple

from heartbeat.messages import ClusterSettings
from lab.simulator.bundles import scores
from lab.simulator.scenario import GUEST, connection, launcher, primitive
from lrmd.messages import outer_name
from tests.drivers.simulator.scripted_cluster import DEVICE, Stage
from tests.simulation.remote_stage import location

MEMBERS = ("a", "b", "c")
_PG, _STORE = primitive("pg"), primitive("store")
_INSIDE = (outer_name("pg", "svc-0"), outer_name("pg", "svc-1"))
_CONTAINERS = ("svc-podman-0", "svc-podman-1")


class Kind(NamedTuple):
    """The XML of the service `svc`, the resources that the tests break, and the machines that can run them."""

    xml: str
    victims: tuple[str, ...]
    hosts: tuple[str, ...] = ("b", "c")


def _promotable(name):
    return primitive(name, "", '<op id="promoted" name="monitor" interval="3s" role="Promoted"/>')


def _meta(name, value):
    return f'<meta_attributes id="svc-meta"><nvpair id="svc-option" name="{name}" value="{value}"/></meta_attributes>'


def _bundle(inside="", options=""):
    meta = _meta("container-attribute-target", "host")
    return f'<bundle id="svc">{meta}<podman image="base" replicas="2" {options}/>{inside}</bundle>'


KINDS = {
    "primitive": Kind(primitive("svc"), ("svc",)),
    "group": Kind(f'<group id="svc">{primitive("fs")}{_PG}{primitive("ip")}</group>', ("pg",)),
    "clone": Kind(f'<clone id="svc">{_STORE}</clone>', ("store",)),
    "cloned group": Kind(f'<clone id="svc"><group id="g">{primitive("fs")}{_STORE}</group></clone>', ("store",)),
    "promotable clone": Kind(
        f'<clone id="svc">{_meta("promotable", "true")}{_promotable("store")}</clone>', ("store",)
    ),
    "bundle without primitive": Kind(_bundle(), _CONTAINERS),
    "container of bundle": Kind(_bundle(_PG), _CONTAINERS),
    "primitive in bundle": Kind(_bundle(_PG), _INSIDE),
    "promotable bundle": Kind(_bundle(_promotable("pg"), 'promoted-max="1"'), _INSIDE),
    "on remote node": Kind(connection("r1") + primitive("svc"), ("svc",), ("r1",)),
    "on guest node": Kind(launcher(live=False) + primitive("svc"), ("svc",), (GUEST,)),
}


def cluster(kind, *, failing="", remotes=(), fenceable="a b c r1", deadtime_ms=1000):
    """Return a settled cluster whose DC, a, runs no part of the service. The action `failing` fails on every host."""
    remotes = (*remotes, *(name for name in kind.hosts if name not in MEMBERS))
    rules = [location("svc", name, "-INFINITY") for name in (*MEMBERS, *remotes) if name not in kind.hosts]
    rules += [location("vm" if name == GUEST else name, "b", 100) for name in remotes]
    stage = Stage(
        *MEMBERS,
        remotes=remotes,
        settings=ClusterSettings(deadtime_ms=deadtime_ms),
        cib=f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config><cluster_property_set id="options">
<nvpair id="fencing" name="stonith-enabled" value="true"/></cluster_property_set></crm_config>
<nodes>{"".join(f'<node id="{name}" uname="{name}">{scores(name)}</node>' for name in MEMBERS)}</nodes>
<resources><primitive id="{DEVICE}" class="stonith" type="fence_sim"><instance_attributes id="fence-ia">
<nvpair id="hosts" name="pcmk_host_list" value="{fenceable}"/><nvpair id="outlet" name="outlet" value="1"/>
</instance_attributes></primitive>{kind.xml}</resources>
<constraints>{"".join(rules)}{location("svc", kind.hosts[0], 10)}</constraints></configuration><status/></cib>""",
    )
    if kind.xml.startswith("<clone"):  # a Stage expects every resource to run on one node
        stage.invariants.resources.activated = lambda *_: None
    stage.results = {(host, victim, failing): (1, 50) for host in kind.hosts for victim in kind.victims}
    stage.boot(*MEMBERS, *remotes)
    stage.run(10)
    stage.install(*MEMBERS)
    stage.run(5000)
    stage.settle()
    return stage


def saved(stage, directory):
    """Write the CIB of member a to a file, and return its path."""
    path = directory / "cib.xml"
    path.write_bytes(stage.controller("a").document.to_bytes())
    return path
