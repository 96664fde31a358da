"""Test cases for options that affect only the scheduler.

Scenarios use the syntax of tests/transcripts/pengine, with `;` between lines and `{}` in place of the option.
"""

from collections.abc import Callable

from pengine.graph import Action, Graph
from pengine.scheduler import decide
from pengine.status.cluster import read_cluster
from pengine.transition.graph_builder import build_graph
from pengine.unpack import unpack_element
from tests.transcripts.pengine.clusters import read
from tests.unit.options.effect import Effect

AGENT = "ocf:heartbeat:Dummy"
NODES = "option stonith-enabled=false; node n1; node n2"
DEVICE = "primitive fence stonith:fence_x; history n1 fence start 0"
A = f"primitive a {AGENT}"
B = f"primitive b {AGENT}"
RUNS = "history n1 a start 0"
FAILED = "history n1 a monitor=10000 1; attribute n1 fail-count-a#monitor_10000=1 last-failure-a#monitor_10000=999000"
PREFERS = "location l a 50 n1"
SCORES = "attribute n1 master-a=10; attribute n2 master-a=5"


def _graph(situation: str, setting: str) -> Graph:
    given = read(situation.replace("{}", setting).replace("; ", "\n"))
    for guest in given.root.iterfind(".//lrm_resource[@id='g']"):  # the syntax cannot name the connection's agent
        guest.attrib.update({"provider": "pacemaker", "type": "remote"})
    cluster = read_cluster(unpack_element(given.root), given.now)
    decide(cluster)
    return build_graph(cluster)


def _words(action: Action) -> str:
    """Format an action as `start a n1`. Return an empty string for probes and pseudo-actions."""
    if action.kind == "pseudo_event" or action.task_key.endswith("_monitor_0"):
        return ""
    return " ".join(filter(None, (action.task, action.resource and action.resource.id, action.node_name)))


def done(situation: str) -> Callable[[str], str]:
    """Return a function that lists the scheduled actions alphabetically."""

    def play(setting: str) -> str:
        actions = (action for synapse in _graph(situation, setting).synapses for action in synapse.actions)
        return ", ".join(sorted(filter(None, map(_words, actions))))

    return play


def waited_for(what: str, situation: str) -> Callable[[str], str]:
    """Return a function that lists the prerequisites of the action `what`."""

    def play(setting: str) -> str:
        synapses = {action.id: synapse for synapse in _graph(situation, setting).synapses for action in synapse.actions}
        (waiting,) = [synapse for synapse in synapses.values() if _words(synapse.actions[0]) == what]
        before = list(waiting.inputs)
        for identity in before:
            before += [each for each in synapses[identity].inputs if each not in before]
        return ", ".join(sorted(filter(None, (_words(synapses[identity].actions[0]) for identity in before))))

    return play


def told(what: str, name: str, situation: str) -> Callable[[str], str | None]:
    """Return a function that reads the attribute `name` of the action `what`."""

    def play(setting: str) -> str | None:
        actions = (action for synapse in _graph(situation, setting).synapses for action in synapse.actions)
        (action,) = [each for each in actions if _words(each) == what]
        return dict(action.attributes).get(name)

    return play


def _health(options: str, colour: str, preference: int) -> Callable[[str], str]:
    """Return a scenario in which n1 has this health colour and location score."""
    return done(
        f"{NODES}; option {options} {{}}; attribute n1 #health-disk={colour}; {A}; location l a {preference} n1"
    )


ON_N1, ON_N2, ON_BOTH = "start a n1", "start a n2", "start a n1, start a n2"
MOVED = "start a n2, stop a n1"
RESTARTED = "monitor a n1, start a n1, stop a n1"
PROGRESSIVE = "node-health-strategy=progressive"
SIZES = "capacity n1 cpu=1; capacity n2 cpu=4"
SMALL = f"{A} utilization cpu=1; {B} utilization cpu=1"
PROMOTED = f"{A}; clone k a meta promotable=true; {SCORES}; history n1 a promote 0"
MONITORED = f"{A} op monitor interval=10s"

CLUSTER = (
    Effect(
        "cluster", "cluster-name",
        done(f"{NODES}; option {{}}; {A}; location l a -INFINITY rule #cluster-name eq east"),
        {None: ON_N1, "east": ""},
    ),
    Effect(
        "cluster", "no-quorum-policy",
        done(f"{NODES}; option {{}}; quorum no; {PROMOTED}; history n2 a start 0; {B}"),
        {
            None: "demote a n1, stop a n1, stop a n2",
            "stop": "demote a n1, stop a n1, stop a n2",
            "freeze": "",
            "ignore": "start b n1",
            "demote": "demote a n1",
        },
    ),
    Effect(
        "cluster", "symmetric-cluster",
        done(f"{NODES}; option {{}}; {A}; {B}; {PREFERS}"),
        {None: "start a n1, start b n2", "false": ON_N1},
    ),
    Effect("cluster", "stop-all-resources", done(f"{NODES}; option {{}}; {A}"), {None: ON_N1, "true": ""}),
    Effect(
        "cluster", "stop-removed-resources",
        done(f"{NODES}; option {{}}; {RUNS}"),
        {None: "delete a n1, stop a n1", "false": ""},
    ),
    Effect(
        "cluster", "startup-fencing",
        done(f"option {{}}; node n1; node n2 new; {DEVICE}; {A}"),
        {None: "start a n1, stonith n2", "false": ON_N1},
    ),
    Effect(
        "cluster", "have-watchdog",
        done(f"option {{}}; node n1; {A}"),
        {None: "", "true": ON_N1},
    ),
    Effect(
        "cluster", "node-health-strategy",
        done(
            f"{NODES}; option {{}} node-health-red=-1000 node-health-yellow=-10 node-health-base=0; node n3; node n4; "
            "attribute n1 #health-disk=red; attribute n2 #health-disk=yellow; attribute n3 #health-disk=green; "
            f"{A}; location l1 a 300 n1; location l2 a 200 n2; location l3 a 195 n3"
        ),
        {
            None: ON_N1, "none": ON_N1, "migrate-on-red": ON_N2, "only-green": "start a n3",
            "progressive": "start a n3", "custom": "start a n3",
        },
    ),
    Effect("cluster", "node-health-base", done(
        f"option stonith-enabled=false {PROGRESSIVE} node-health-yellow=-10 {{}}; node n1; "
        f"attribute n1 #health-disk=yellow; {A}"
    ), {None: "", "20": ON_N1}),
    Effect("cluster", "node-health-green", _health(PROGRESSIVE, "green", -5), {None: ON_N2, "10": ON_N1}),
    Effect("cluster", "node-health-yellow", _health(PROGRESSIVE, "yellow", 5), {None: ON_N1, "-10": ON_N2}),
    Effect("cluster", "node-health-red", _health(PROGRESSIVE, "red", 50), {None: ON_N2, "-10": ON_N1}),
    Effect(
        "cluster", "placement-strategy",
        done(f"{NODES}; option {{}}; {SIZES}; {A} utilization cpu=2; {B} utilization cpu=1"),
        {
            None: "start a n1, start b n2", "default": "start a n1, start b n2",
            "utilization": "start a n2, start b n1", "balanced": "start a n2, start b n2",
        },
    ),
    Effect(
        "cluster", "placement-strategy",
        done(f"{NODES}; option {{}}; capacity n1 cpu=4; capacity n2 cpu=4; {SMALL}"),
        {None: "start a n1, start b n2", "minimal": "start a n1, start b n1"},
    ),
)  # fmt: skip

RESOURCES = (
    Effect(
        "resource", "allow-migrate",
        done(f"{NODES}; {A} meta {{}}; {RUNS}; history n2 a monitor 7; location l a 50 n2"),
        {None: MOVED, "true": "migrate_from a n2, migrate_to a n1, stop a n1"},
    ),
    Effect(
        "resource", "allow-unhealthy-nodes",
        done(f"{NODES}; option node-health-strategy=only-green; attribute n1 #health-disk=red; {A} meta {{}}; {RUNS}"),
        {None: MOVED, "true": ""},
    ),
    Effect(
        "resource", "critical",
        done(
            f"{NODES}; {A}; {B} meta migration-threshold=1 {{}}; {RUNS}; colocation c INFINITY b a; "
            "history n1 b stop 0; attribute n1 fail-count-b#start_0=1"
        ),
        {None: "start a n2, start b n2, stop a n1", "false": ""},
    ),
    Effect(
        "resource", "preempt",
        done(f"{NODES}; {A} meta {{}}; {B}; {PREFERS}; colocation c -INFINITY b a; history n1 b start 0"),
        {None: "start a n1, start b n2, stop b n1", "false": "start a n2"},
    ),
    Effect("resource", "is-managed", done(f"{NODES}; {A} meta {{}}"), {None: ON_N1, "false": ""}),
    Effect(
        "resource", "multiple-active",
        done(f"{NODES}; {A} meta {{}}; {PREFERS}; {RUNS}; history n2 a start 0"),
        {
            None: "start a n1, stop a n1, stop a n2", "stop_start": "start a n1, stop a n1, stop a n2",
            "stop_only": "stop a n1, stop a n2", "block": "", "stop_unexpected": "stop a n2",
        },
    ),
    Effect(
        "resource", "priority",
        done(
            "option stonith-enabled=false placement-strategy=utilization; node n1; capacity n1 cpu=1; "
            f"{A} utilization cpu=1; {B} utilization cpu=1 meta {{}}"
        ),
        {None: ON_N1, "10": "start b n1"},
    ),
    Effect(
        "resource", "requires",
        waited_for(ON_N1, f"node n1; node n2 lost; {DEVICE}; {A} meta {{}}; history n2 a monitor 7"),
        {None: "stonith n2", "fencing": "stonith n2", "quorum": ""},
    ),
    Effect("resource", "requires", done(f"{NODES}; quorum no; {A} meta {{}}"), {None: "", "nothing": ON_N1}),
    Effect(
        "resource", "requires",
        waited_for(ON_N1, f"node n1; {DEVICE}; {A} meta {{}}"),
        {None: "", "unfencing": "stonith n1"},
    ),
    Effect(
        "resource", "resource-stickiness",
        done(f"{NODES}; {A} meta {{}}; {RUNS}; location l a 50 n2"),
        {None: MOVED, "100": ""},
    ),
    Effect(
        "resource", "target-role",
        done(f"{NODES}; {A}; clone k a meta promotable=true {{}}; {SCORES}"),
        {
            None: f"promote a n1, {ON_BOTH}", "Started": f"promote a n1, {ON_BOTH}",
            "Promoted": f"promote a n1, {ON_BOTH}", "Unpromoted": ON_BOTH, "Stopped": "",
        },
    ),
    Effect("clone", "clone-max", done(f"{NODES}; {A}; clone k a meta {{}}"), {None: ON_BOTH, "1": ON_N1}),
    Effect(
        "clone", "clone-min",
        done(f"{NODES}; {A}; clone k a meta {{}}; {B}; order o Mandatory k b; location l k -INFINITY n2"),
        {None: "start a n1, start b n2", "2": ON_N1},
    ),
    Effect(
        "clone", "clone-node-max",
        done(f"option stonith-enabled=false; node n1; {A}; clone k a meta clone-max=2 globally-unique=true {{}}"),
        {None: "start a:0 n1", "2": "start a:0 n1, start a:1 n1"},
    ),
    Effect(
        "clone", "globally-unique",
        done(f"{NODES}; {A}; clone k a meta {{}}"),
        {None: ON_BOTH, "true": "start a:0 n1, start a:1 n2"},
    ),
    Effect(
        "clone", "interleave",
        done(
            f"{NODES}; {A}; {B}; clone k a; clone m b meta {{}}; order o Mandatory k m; {RUNS}; history n1 b start 0"
        ),
        {None: "start a n2, start b n1, start b n2, stop b n1", "true": "start a n2, start b n2"},
    ),
    Effect("clone", "ordered", waited_for(ON_N2, f"{NODES}; {A}; clone k a meta {{}}"), {None: "", "true": ON_N1}),
    Effect(
        "clone", "promotable",
        done(f"{NODES}; {A}; clone k a meta {{}}; {SCORES}"),
        {None: ON_BOTH, "true": f"promote a n1, {ON_BOTH}"},
    ),
    Effect(
        "clone", "promoted-max",
        done(f"{NODES}; {A}; clone k a meta promotable=true {{}}; {SCORES}"),
        {None: f"promote a n1, {ON_BOTH}", "2": f"promote a n1, promote a n2, {ON_BOTH}"},
    ),
    Effect(
        "clone", "promoted-node-max",
        done(
            f"option stonith-enabled=false; node n1; attribute n1 master-a:0=5 master-a:1=5; {A}; clone k a meta "
            "promotable=true clone-max=2 clone-node-max=2 globally-unique=true promoted-max=2 {}"
        ),
        {
            None: "promote a:0 n1, start a:0 n1, start a:1 n1",
            "2": "promote a:0 n1, promote a:1 n1, start a:0 n1, start a:1 n1",
        },
    ),
    Effect(
        "group", "collocated",
        done(f"{NODES}; {A}; {B}; group g a b meta {{}}"),
        {None: "start a n1, start b n1", "false": "start a n1, start b n2"},
    ),
    Effect(
        "group", "ordered",
        waited_for("start b n1", f"{NODES}; {A}; {B}; group g a b meta {{}}"),
        {None: ON_N1, "false": ""},
    ),
    Effect(
        "operation", "on-fail",
        done(f"node n1; node n2; {DEVICE}; {MONITORED} {{}}; {PREFERS}; {RUNS}; {FAILED}"),
        {
            None: RESTARTED, "restart": RESTARTED, "restart-container": RESTARTED, "ignore": "", "block": "",
            "stop": "stop a n1", "fence": "monitor a n2, start a n2, start fence n2, stonith n1",
            "standby": "monitor a n2, start a n2, start fence n2, stop a n1, stop fence n1",
        },
    ),
    Effect(
        "operation", "role",
        done(f"{NODES}; {MONITORED} {{}}; clone k a meta promotable=true; {SCORES}"),
        {
            None: f"monitor a n2, promote a n1, {ON_BOTH}", "Unpromoted": f"monitor a n2, promote a n1, {ON_BOTH}",
            "Promoted": f"monitor a n1, promote a n1, {ON_BOTH}",
        },
    ),
)  # fmt: skip

VM = f"primitive vm {AGENT} meta remote-node=g {{}}"
GUEST_RUNS = "state g in_ccm=true; history n1 vm start 0; history n1 g start 0; history n1 g monitor=30000 0"
REMOTE = (
    Effect(
        "cluster", "fence-remote-without-quorum",
        done(
            f"option {{}}; quorum no; node n1; node n2 lost; {DEVICE}; primitive r ocf:pacemaker:remote; "
            f"state r in_ccm=true; history n1 r start 0; {A}; history r a stop 1"
        ),
        {None: "stop fence n1, stop r n1", "true": "stonith r, stop fence n1, stop r n1"},
    ),
    Effect(
        "resource", "remote-node",
        done(f"{NODES}; primitive vm {AGENT} meta {{}}"),
        {None: "start vm n1", "g": "monitor g n1, start g n1, start vm n1"},
    ),
    Effect("resource", "remote-addr", told("start g n1", "addr", f"{NODES}; {VM}"), {None: None, "vm7": "vm7"}),
    Effect("resource", "remote-port", told("start g n1", "port", f"{NODES}; {VM}"), {None: None, "3122": "3122"}),
    Effect(
        "resource", "remote-connect-timeout",
        told("start g n1", "CRM_meta_timeout", f"{NODES}; {VM}"),
        {None: "60000", "90s": "90000"},
    ),
    Effect(
        "resource", "remote-allow-migrate",
        done(f"{NODES}; {VM} allow-migrate=true; {GUEST_RUNS}; location l vm 50 n2"),
        {
            None: "migrate_from vm n2, migrate_to vm n1, monitor g n2, start g n2, stop g n1, stop vm n1",
            "true": "migrate_from g n2, migrate_from vm n2, migrate_to g n1, migrate_to vm n1, monitor g n2, "
            "stop g n1, stop vm n1",
        },
    ),
    Effect(
        "resource", "container-attribute-target",
        done(
            f"{NODES}; primitive vm {AGENT} meta remote-node=g; {GUEST_RUNS}; {A} meta {{}}; "
            "clone k a meta promotable=true; location l1 k -INFINITY n1; location l2 k -INFINITY n2; "
            "attribute n1 master-a=10; history g a start 0"
        ),
        {None: "monitor g n1", "host": "monitor g n1, promote a g"},
    ),
)  # fmt: skip

DECIDED = (*CLUSTER, *RESOURCES, *REMOTE)
