"""Sets up each product with its own commands: the cluster, IPMI fencing, and nginx behind a virtual IP."""

import time
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import NamedTuple

from bench.downtime import pdu
from bench.service import ADDRESS
from lab.namespaces.lab import boottime
from tests.drivers.testbed.bmcs import LOGIN, Bmc
from tests.lab.debian_site import Site
from tests.lab.plain_site import join_line

GROUP, SERVER = "g-web", "web"
MONITOR_S = 10
_PROFILES = "/etc/crm/profiles.yml"
_PACEMAKER_SERVICE = f"""\
primitive web-vip ocf:heartbeat:IPaddr2 params ip={ADDRESS} op monitor interval={MONITOR_S}s timeout=20s
primitive {SERVER} ocf:heartbeat:nginx op monitor interval={MONITOR_S}s timeout=30s
group {GROUP} web-vip {SERVER}
"""


class Hardware(NamedTuple):
    """The machines and fence devices of one cluster."""

    site: Site
    bmcs: Mapping[str, Bmc]
    """The BMC of each cluster node."""
    pdu: pdu.Pdu | None
    tiebreaker: str
    """The name of the machine that runs an arbiter or qnetd, or an empty string."""


class Product(NamedTuple):
    """A cluster manager with its settings."""

    set_up: Callable[[Hardware], None]
    has_tiebreaker: bool = False
    before_fault: Callable[[Hardware], None] | None = None


def set_up_pacekeeper(hardware: Hardware, *, init_options: str = "") -> None:
    site = hardware.site
    first, *others = nodes = list(hardware.bmcs)
    site.install(shared=False)
    site.do(f"pacekeeper crm cluster init -y -i eth0 {init_options}; crm cluster add --withdraw", first)
    for node in others:
        site.do(f"pacekeeper {join_line(site.do('crm cluster add', first))} -y", node)
    site.wait_online(*nodes)
    if hardware.tiebreaker:
        _add_arbiter(site, nodes, hardware.tiebreaker)
    addresses = " ".join(f"{node}:ip={bmc.address}" for node, bmc in hardware.bmcs.items())
    site.do(f"crm -y cluster fence-setup fence_ipmilan {LOGIN} {addresses}")
    if hardware.pdu is not None:
        site.configure(_pdu_device(nodes) + _pdu_levels(nodes))
    site.do(f"crm -y script run nginx id={SERVER} virtual-ip:ip={ADDRESS}")


def _add_arbiter(site: Site, nodes: list[str], arbiter: str) -> None:
    site.do("install -D -m 600 /dev/stdin /etc/ha.d/authkeys", arbiter, stdin=site.do("cat /etc/ha.d/authkeys"))
    site.do("pacekeeper heartbeat arbiter --enable", arbiter)
    site.everywhere(f"echo 'arbiter {arbiter} {site[arbiter].address}' >>/etc/ha.d/ha.cf", nodes)
    for node in nodes:
        site.do("systemctl restart heartbeat", node)
        site.wait_online(*nodes, on=node)


def set_up_measured_pacekeeper(hardware: Hardware) -> None:
    """Set up Pacekeeper, and let `crm cluster fence-test --reset` measure each node's BMC."""
    set_up_pacekeeper(hardware)
    for node in hardware.bmcs:
        _test_reset(hardware, node)


def _test_reset(hardware: Hardware, target: str) -> None:
    site, bmc = hardware.site, hardware.bmcs[target]
    other = next(name for name in hardware.bmcs if name != target)
    site.do("crm_resource --wait", other)
    since_s = boottime()
    with ThreadPoolExecutor(1) as pool:
        command = pool.submit(site.do, f"crm -y cluster fence-test --reset {target}", other)
        site.wait(f"{target} is reset", lambda: command.done() or ("on" in bmc.actions(since_s) and bmc.has_power))
        site.boot(target)
        command.result()
    for node in hardware.bmcs:
        site.wait_online(*hardware.bmcs, on=node)


def discard_measurements(hardware: Hardware) -> None:
    """Change an irrelevant parameter of a pair's fence devices, so that earlier rounds do not measure them."""
    if len(hardware.bmcs) != 2:
        return
    devices = [f"fence-{node}" for node in hardware.bmcs] + (["pdu"] if hardware.pdu is not None else [])
    timeout_s = 60 + int(time.monotonic()) % 3600
    for device in devices:
        hardware.site.do(f"crm_resource -r {device} --set-parameter pcmk_list_timeout --parameter-value {timeout_s}s")


def _pdu_device(nodes: list[str]) -> str:
    return f"primitive pdu stonith:fence_lab params {pdu.PARAMETERS} pcmk_host_list={','.join(nodes)}\n"


def _pdu_levels(nodes: list[str]) -> str:
    return f"fencing_topology {' '.join(f'{node}: fence-{node} pdu' for node in nodes)}\n"


def set_up_pacemaker(hardware: Hardware, *, token_ms: int = 0, has_crmsh_delays: bool = True) -> None:
    """Set up Pacemaker with crmsh.

    The fence devices exist when the second node joins. In a pair without a quorum device, crmsh then sets
    pcmk_delay_max=30s, priority-fencing-delay=60 and a resource priority of 1, so the passive node waits 60 to 90 s.
    Without `has_crmsh_delays`, it waits only 5 s, which is too short to prevent the loss of both nodes.
    """
    site = hardware.site
    first, *others = nodes = list(hardware.bmcs)
    devices = "".join(
        f"primitive fence-{node} stonith:fence_ipmilan params ip={bmc.address} {LOGIN} pcmk_host_list={node}\n"
        f"location fence-{node}-elsewhere fence-{node} -inf: {node}\n"
        for node, bmc in hardware.bmcs.items()
    )
    levels = ""
    if hardware.pdu is not None:
        devices += _pdu_device(nodes)
        levels = _pdu_levels(nodes)
    site.allow_ssh()
    # Debian's crmsh 5.0 needs a writable directory for hacluster's key and bash as sh. Its csync2 setup does not work.
    site.everywhere("install -d -m 700 -o hacluster -g haclient ~hacluster/.ssh; ln -sf bash /usr/bin/sh")
    site.everywhere("cp /lab/id_rsa.pub .ssh; mkdir -p /etc/corosync/qdevice/net")  # For the quorum device's setup.
    # Lab nodes may not enlarge their socket buffers.
    site.do(f"sed -i '/^default:/a\\  corosync.system.allow_knet_handle_fallback: \"yes\"' {_PROFILES}")
    if token_ms:
        site.do(f"sed -i 's/totem.token: .*/totem.token: {token_ms}/' {_PROFILES}")
    site.do("crm cluster init -y -i eth0 --skip-csync2-sync", first)
    # All lab nodes see the host's load, which would make Pacemaker throttle its actions.
    site.do("crm_attribute --name load-threshold --update 10000%")
    if has_crmsh_delays:
        site.do("crm -F configure load update -", stdin=devices)
    for node in others:
        site.do(f"crm cluster join -y -i eth0 -c {first}", node)
    site.do("corosync-cfgtool -R")  # crmsh changes two_node after its last reload.
    site.wait_online(*nodes)
    if hardware.tiebreaker:
        site.do(f"crm cluster init qdevice -y --qnetd-hostname {hardware.tiebreaker}", first)
        site.wait_online(*nodes)
    site.everywhere("ln -sf dash /usr/bin/sh")  # bash would slow the resource agents down.
    site.do("crm -F configure load update -", stdin=("" if has_crmsh_delays else devices) + levels + _PACEMAKER_SERVICE)
    site.do("crm_attribute --name stonith-enabled --update true")
    if len(nodes) == 2 and not has_crmsh_delays:
        site.do("crm_attribute --name priority-fencing-delay --update 5s")


def _pacekeeper(init_options: str = "") -> Product:
    return Product(partial(set_up_pacekeeper, init_options=init_options), before_fault=discard_measurements)


PRODUCTS = {
    "pacekeeper": _pacekeeper(),
    "pacekeeper-measured": Product(set_up_measured_pacekeeper),
    "pacekeeper-arbiter": Product(set_up_pacekeeper, has_tiebreaker=True),
    "pacekeeper-fast": _pacekeeper("--fast-failover"),
    "pacekeeper-corosync": _pacekeeper("--engine corosync"),
    "pacekeeper-equal": _pacekeeper("--engine corosync --deadtime 5"),
    "pacemaker": Product(set_up_pacemaker),
    "pacemaker-qdevice": Product(set_up_pacemaker, has_tiebreaker=True),
    "pacemaker-3s": Product(partial(set_up_pacemaker, token_ms=3000)),
    "pacemaker-5s-delay": Product(partial(set_up_pacemaker, has_crmsh_delays=False)),
}
