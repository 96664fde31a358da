"""A simulated Corosync cluster with one service, into which a test injects specific faults."""

from lab.simulator.corosync.cluster import CorosyncCluster
from lab.simulator.corosync_conf import CorosyncConf
from lab.simulator.scenario import WATCHDOGS, Scenario, names
from lab.simulator.world import World


def cib(nodes, *, watchdogs=False):
    """Return a CIB in which `web` prefers the last node. Only watchdogs fence, if anything does."""
    options = {"stonith-enabled": str(watchdogs).lower(), "stonith-watchdog-timeout": -watchdogs}
    pairs = "".join(f'<nvpair id="{name}" name="{name}" value="{value}"/>' for name, value in options.items())
    listed = "".join(f'<node id="{number}" uname="{name}"/>' for number, name in enumerate(nodes, 1))
    return f"""<cib admin_epoch="0" epoch="1" num_updates="0" validate-with="pacemaker-3.9"><configuration>
        <crm_config><cluster_property_set id="cib-bootstrap-options">{pairs}</cluster_property_set></crm_config>
        <nodes>{listed}</nodes>
        <resources><primitive id="web" class="ocf" provider="heartbeat" type="Dummy"/></resources>
        <constraints><rsc_location id="last" rsc="web" node="{nodes[-1]}" score="100"/></constraints>
        </configuration><status/></cib>"""


class ScriptedRing(CorosyncCluster):
    """Starts all nodes and waits for the service. A node that is reset stays off."""

    def __init__(self, size, *, watchdogs=False, **options):
        conf, nodes = CorosyncConf(tuple(range(1, size + 1)), **options), names(size)
        more = {"deadtime_ms": conf.timeouts.deadtime_ms} | ({"devices": WATCHDOGS} if watchdogs else {})
        scenario = Scenario(1, nodes, fencing=watchdogs, faults=(), corosync=conf, services=("web",), **more)
        super().__init__(World(1), scenario, cib(nodes, watchdogs=watchdogs).encode())
        self.start()
        self.until(lambda: self.serving == [nodes[-1]])
        self.run(3000)

    def boot_later(self, machine, delay_ms):
        pass

    def run(self, duration_ms):
        self.world.run(self.world.now + duration_ms)

    def until(self, condition):
        end = self.world.now + 120_000
        while not condition():
            assert self.world.step(end), "the condition was not reached"

    def isolate(self, side, others):
        for one in side:
            for other in others:
                self.network.cut(one, other)
                self.network.cut(other, one)

    def layer(self, name):
        return self.machines[name].messaging.core

    @property
    def powered(self):
        return [name for name, machine in self.machines.items() if machine.powered]

    @property
    def serving(self):
        return [name for name, machine in self.machines.items() if "web" in machine.resources.active]
