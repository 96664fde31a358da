"""The clusters on which the plan `durations` runs: their layouts, stacks and timeouts."""

from __future__ import annotations

from dataclasses import dataclass, replace

from cib.catalogue.initial_defaults import INITIAL_RESOURCE_DEFAULTS
from cib.document import Document
from crmd.recorded.fencer_adapter import devices_of
from heartbeat.config.corosync_conf import parse
from heartbeat.config.initial_timeouts import FAST, PATIENT
from heartbeat.corosync.timeouts import read_timeouts
from lab.simulator.checks.suite import UNCHECKED
from lab.simulator.corosync.cluster import CorosyncCluster
from lab.simulator.corosync_conf import CorosyncConf
from lab.simulator.delays import steady
from lab.simulator.infrastructure import Infrastructure
from lab.simulator.scenario import IPMI, SBD, Scenario, bmc_of, connection, names
from lab.simulator.world import World
from lab.sweep.setups import APP, REMOTE
from stonith.timeline import Layout, Timeline

LAYOUTS = ("pair", "pair-dc", "pair-delay", "three", "arbiter", "sbd", "remote")
TIMEOUTS = {"patient": PATIENT, "fast": FAST}
_SBD_WATCHDOG_MS = {"patient": 15_000, "fast": 12_000}


@dataclass(frozen=True)
class OutageSetup:
    """A layout, a stack and a set of timeouts. The fields are named as in `Setup`, so the same filters apply."""

    kind: str
    variant: str
    moment: str
    """A key of `TIMEOUTS`."""

    @classmethod
    def parse(cls, label: str, timeouts: str) -> OutageSetup:
        """Return the setup for `LAYOUT` or `LAYOUT@corosync`. Raise ValueError if there is none."""
        kind, _, variant = label.partition("@")
        if kind not in LAYOUTS or variant not in ("", "corosync"):
            raise ValueError(f"'{label}' is not a layout: use one of {', '.join(LAYOUTS)}, optionally with @corosync")
        return cls(kind, variant, timeouts)

    def __str__(self) -> str:
        return f"{self.label} {self.moment}"

    @property
    def label(self) -> str:
        return f"{self.kind}@{self.variant}" if self.variant else self.kind

    @property
    def members(self) -> tuple[str, ...]:
        return names(3 if self.kind in ("three", "remote") else 2)

    @property
    def active(self) -> str:
        """The node on which the service begins."""
        return {"remote": REMOTE, "pair-dc": "n1"}.get(self.kind, "n2")

    @property
    def passive(self) -> str:
        """Another member. It holds the remote node's connection, if there is one."""
        return "n1" if self.active == "n2" else "n2"

    @property
    def is_power_fenced_pair(self) -> bool:
        return len(self.members) == 2 and self.kind != SBD

    def make_cluster(self) -> Infrastructure:
        """Return the cluster with its machines off."""
        scenario = self._scenario()
        content = self._cib(scenario)
        cluster = (CorosyncCluster if self.variant else Infrastructure)(World(1, traced=False), scenario, content)
        if isinstance(cluster, CorosyncCluster):
            cluster.group_watch = UNCHECKED
        cluster.invariants.disable()
        cluster.tempo = replace(steady(), agents={"start": (200, 200), "stop": (200, 200)})
        cluster.network.weather.delay_ms = (1, 1)
        cluster.network.user_timeout_ms = scenario.deadtime_ms
        if self.kind == SBD:
            sbd = cluster.power.sbd
            sbd.watchdog_ms = _SBD_WATCHDOG_MS[self.moment]
            devices = devices_of(Document.from_bytes(content), concurrent=True)
            layout = Layout(scenario.deadtime_ms, has_fence_race=True)
            timeline = Timeline(layout, devices, timeout_ms=60_000, msgwait_s=sbd.msgwait_ms // 1000)
            sbd.start_delay_ms = 1000 * timeline.start_delay_s(self.members)
        return cluster

    def _scenario(self) -> Scenario:
        timeouts = TIMEOUTS[self.moment]
        conf = self._corosync_conf() if self.variant else None
        return Scenario(
            1,
            self.members,
            fencing=True,
            faults=(),
            keepalive_ms=timeouts.keepalive_ms,
            warntime_ms=timeouts.warntime_ms,
            deadtime_ms=conf.timeouts.deadtime_ms if conf else timeouts.deadtime_ms,
            initdead_ms=timeouts.initdead_ms,
            devices=SBD if self.kind == SBD else IPMI,
            third_party="arbiter" if self.kind == "arbiter" and not conf else "",
            remotes=(REMOTE,) if self.kind == "remote" else (),
            wait_for_all=len(self.members) == 2 and self.kind != "arbiter",
            corosync=conf,
            is_known_safe=False,
        )

    def _corosync_conf(self) -> CorosyncConf:
        ids = tuple(range(1, len(self.members) + 1))
        has_device = self.kind == "arbiter"
        nodes = "".join(f"node {{\nnodeid: {each}\n}}\n" for each in ids)
        device = "quorum {\ndevice {\nmodel: net\n}\n}\n" if has_device else ""
        text = f"totem {{\ntoken: {TIMEOUTS[self.moment].token_ms}\n}}\nnodelist {{\n{nodes}}}\n{device}"
        timeouts = read_timeouts(parse(text))
        two_node = len(ids) == 2 and not has_device
        return CorosyncConf(
            ids, timeouts.token_ms, two_node, wait_for_all=two_node, device_votes=int(has_device), configured=timeouts
        )

    def _cib(self, scenario: Scenario) -> bytes:
        nodes = "".join(f'<node id="{number}" uname="{name}"/>' for number, name in enumerate(self.members, 1))
        resources = [_primitive(APP, 'class="ocf" provider="heartbeat" type="Dummy"', {}, 10)]
        places = {APP: self.active}
        if scenario.remotes:
            resources.append(connection(REMOTE))
            places[REMOTE] = self.passive
        if self.kind == SBD:
            resources.append(_primitive(SBD, 'class="stonith" type="fence_sbd"', {"devices": "/dev/sbd"}, 60))
        else:
            resources += map(self._bmc, (*self.members, *scenario.remotes))
        constraints = "".join(
            f'<rsc_location id="place-{name}" rsc="{name}" node="{node}" score="10"/>' for name, node in places.items()
        )
        defaults = _pairs("meta_attributes", "defaults", INITIAL_RESOURCE_DEFAULTS)
        return (
            '<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>'
            f"<nodes>{nodes}</nodes><resources>{''.join(resources)}</resources><constraints>{constraints}</constraints>"
            f"<rsc_defaults>{defaults}</rsc_defaults></configuration><status/></cib>"
        ).encode()

    def _bmc(self, node: str) -> str:
        parameters = {"ip": bmc_of(node), "pcmk_host_list": node}
        if self.kind == "pair-delay" and node == self.passive:
            parameters["pcmk_delay_base"] = "5s"
        return _primitive(bmc_of(node), 'class="stonith" type="fence_ipmilan"', parameters, 60)


def _primitive(name: str, agent: str, parameters: dict[str, str], monitor_s: int) -> str:
    return (
        f'<primitive id="{name}" {agent}>{_pairs("instance_attributes", f"{name}-params", parameters)}<operations>'
        f'<op id="{name}-monitor" name="monitor" interval="{monitor_s}s"/></operations></primitive>'
    )


def _pairs(tag: str, name: str, values: dict[str, str]) -> str:
    pairs = "".join(f'<nvpair id="{name}-{key}" name="{key}" value="{value}"/>' for key, value in values.items())
    return f'<{tag} id="{name}">{pairs}</{tag}>'
