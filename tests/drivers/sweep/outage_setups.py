"""The clusters on which the plan `durations` runs: their layouts, stacks and timeouts."""

from __future__ import annotations

import re
from dataclasses import dataclass, replace

from cib.catalogue.initial_defaults import INITIAL_RESOURCE_DEFAULTS
from cib.document import Document
from crmd.recorded.fencer_adapter import devices_of
from heartbeat.config.initial_timeouts import FAST, PATIENT
from lab.simulator.checks.suite import UNCHECKED
from lab.simulator.corosync.cluster import CorosyncCluster
from lab.simulator.delays import steady
from lab.simulator.infrastructure import Infrastructure
from lab.simulator.race_scenario import installed
from lab.simulator.scenario import IPMI, SBD, DeviceSpeed, Scenario, bmc_of, connection, names
from lab.simulator.world import World
from stonith.timeline import Layout, Timeline
from tests.drivers.sweep.setups import APP, REMOTE

LAYOUTS = ("pair", "pair-dc", "pair-delay", "three", "arbiter", "sbd", "remote")
TIMEOUTS = {"patient": PATIENT, "fast": FAST}
_SBD_WATCHDOG_MS = {"patient": 15_000, "fast": 12_000}
_DEVICE = re.compile(r"(?:\+off([0-9]{1,2}))?(?:\+status([0-9]{1,2}))?(\+measured)?")


@dataclass(frozen=True)
class Bmc:
    """The speed of a setup's BMCs. Its name is a suffix of the layout, such as `+off8+status2+measured`."""

    off_s: int = 0
    """The longest time from a command until the power drops, or 0 for the simulator's default."""
    status_s: int = 0
    is_measured: bool = False
    """Whether each node has been reset before the fault, so that the cluster knows the speed."""

    @classmethod
    def parse(cls, suffix: str) -> Bmc:
        """Return the BMC that a suffix names. Raise ValueError if it is invalid."""
        if not (found := _DEVICE.fullmatch(suffix)):
            raise ValueError(
                f"'{suffix}' is not a BMC: use one of +offSECONDS, +statusSECONDS, +measured, in this order"
            )
        return cls(int(found[1] or 0), int(found[2] or 0), bool(found[3]))

    def __str__(self) -> str:
        times = (f"+{name}{seconds}" for name, seconds in (("off", self.off_s), ("status", self.status_s)) if seconds)
        return "".join(times) + "+measured" * self.is_measured

    @property
    def speed(self) -> DeviceSpeed:
        speed = DeviceSpeed.up_to(1000 * self.off_s, 1000 * self.status_s)
        return speed if self.off_s else DeviceSpeed(status_ms=speed.status_ms)


@dataclass(frozen=True)
class OutageSetup:
    """A layout, a stack and a set of timeouts. The fields are named as in `Setup`, so the same filters apply."""

    kind: str
    variant: str
    moment: str
    """A key of `TIMEOUTS`."""
    device: Bmc = Bmc()

    @classmethod
    def parse(cls, label: str, timeouts: str) -> OutageSetup:
        """Return the setup for `LAYOUT[@corosync][+BMC]`. Raise ValueError if there is none."""
        layout = label.partition("+")[0]
        kind, _, variant = layout.partition("@")
        if kind not in LAYOUTS or variant not in ("", "corosync"):
            raise ValueError(f"'{label}' is not a layout: use one of {', '.join(LAYOUTS)}, optionally with @corosync")
        return cls(kind, variant, timeouts, Bmc.parse(label.removeprefix(layout)))

    def __str__(self) -> str:
        return f"{self.label} {self.moment}"

    @property
    def label(self) -> str:
        return f"{self.kind}@{self.variant}{self.device}" if self.variant else f"{self.kind}{self.device}"

    @property
    def has_arbiter(self) -> bool:
        return self.kind == "arbiter"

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
        scenario = installed(1, self.members, timeouts, on_corosync=bool(self.variant), has_arbiter=self.has_arbiter)
        return replace(
            scenario,
            devices=SBD if self.kind == SBD else IPMI,
            device_speed=self.device.speed,
            remotes=(REMOTE,) if self.kind == "remote" else (),
            is_known_safe=False,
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
