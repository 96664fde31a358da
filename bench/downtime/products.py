"""Sets up each product with its own commands: the cluster, IPMI fencing, and nginx behind a virtual IP."""

from collections.abc import Callable, Mapping
from functools import partial

from bench.service import ADDRESS
from lab.testbed.bmcs import LOGIN, Bmc
from tests.lab.debian_site import Site
from tests.lab.plain_site import join_line

GROUP, SERVER = "g-web", "web"
MONITOR_S = 10
Setup = Callable[[Site, Mapping[str, Bmc]], None]
_PROFILES = "/etc/crm/profiles.yml"
_PACEMAKER_SERVICE = f"""\
primitive web-vip ocf:heartbeat:IPaddr2 params ip={ADDRESS} op monitor interval={MONITOR_S}s timeout=20s
primitive {SERVER} ocf:heartbeat:nginx op monitor interval={MONITOR_S}s timeout=30s
group {GROUP} web-vip {SERVER}
"""


def set_up_pacekeeper(site: Site, bmcs: Mapping[str, Bmc], *, init_options: str = "") -> None:
    first, *others = nodes = list(bmcs)
    site.install(nodes, shared=False)
    site.do(f"pacekeeper crm cluster init -y -i eth0 {init_options}; crm cluster add --withdraw", first)
    for node in others:
        site.do(f"pacekeeper {join_line(site.do('crm cluster add', first))} -y", node)
    site.wait_online(*nodes)
    addresses = " ".join(f"{node}:ip={bmc.address}" for node, bmc in bmcs.items())
    site.do(f"crm -y cluster fence-setup fence_ipmilan {LOGIN} {addresses}")
    site.do(f"crm -y script run nginx id={SERVER} virtual-ip:ip={ADDRESS}")


def set_up_pacemaker(site: Site, bmcs: Mapping[str, Bmc], *, token_ms: int = 0, has_crmsh_delays: bool = False) -> None:
    """Set up Pacemaker with crmsh.

    If fence devices exist when the second node joins, crmsh adds delays of 60 to 90 s against a fence race. Without
    `has_crmsh_delays`, a pair gets the equivalent of Pacekeeper's protection instead: the passive node waits 5 s.
    """
    first, *others = nodes = list(bmcs)
    devices = "".join(
        f"primitive fence-{node} stonith:fence_ipmilan params ip={bmc.address} {LOGIN} pcmk_host_list={node}\n"
        f"location fence-{node}-elsewhere fence-{node} -inf: {node}\n"
        for node, bmc in bmcs.items()
    )
    site.allow_ssh()
    # Debian's crmsh 5.0 needs a writable directory for hacluster's key and bash as sh. Its csync2 setup does not work.
    site.everywhere("install -d -m 700 -o hacluster -g haclient ~hacluster/.ssh; ln -sf bash /usr/bin/sh", nodes)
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
    site.everywhere("ln -sf dash /usr/bin/sh", nodes)  # bash would slow the resource agents down.
    site.do("corosync-cfgtool -R")  # crmsh changes two_node after its last reload.
    site.wait_online(*nodes)
    site.do("crm -F configure load update -", stdin=("" if has_crmsh_delays else devices) + _PACEMAKER_SERVICE)
    site.do("crm_attribute --name stonith-enabled --update true")
    if len(nodes) == 2 and not has_crmsh_delays:
        site.do("crm_attribute --name priority-fencing-delay --update 5s")


PRODUCTS: dict[str, Setup] = {
    "pacekeeper": set_up_pacekeeper,
    "pacekeeper-fast": partial(set_up_pacekeeper, init_options="--fast-failover"),
    "pacekeeper-corosync": partial(set_up_pacekeeper, init_options="--engine corosync"),
    "pacekeeper-equal": partial(set_up_pacekeeper, init_options="--engine corosync --deadtime 5"),
    "pacemaker": set_up_pacemaker,
    "pacemaker-3s": partial(set_up_pacemaker, token_ms=3000),
    "pacemaker-crmsh-delays": partial(set_up_pacemaker, has_crmsh_delays=True),
}
