"""Example CIBs for console tests: healthy, failed, unclean and with hostile text."""

from __future__ import annotations

import re
from hashlib import md5
from xml.sax.saxutils import quoteattr

_DEVICE, _SERVICE = 'class="stonith" type="fence_apc_snmp"', 'class="ocf" provider="heartbeat" type="Dummy"'
SECRET = "the-secret-of-the-device"
AT = 1_767_600_000
"""When everything happened."""


def operation(resource: str, task: str, rc: int = 0, said: str = "") -> str:
    """An entry of the history."""
    kind = "last_failure" if rc else "last"
    given = f' ip="pdu" password="{SECRET}" pcmk_host_list="n1 n2"' if resource == "power" else ""
    digest = md5(f" <parameters{given}/>\n".encode(), usedforsecurity=False).hexdigest()
    call = 6 if task == "stop" else 5
    return (
        f'<lrm_rsc_op id="{resource}_{kind}_0" operation_key="{resource}_{task}_0" operation="{task}" call-id="{call}" '
        f'rc-code="{rc}" op-status="0" interval="0" transition-key="1:1:0:x" transition-magic="0:{rc};1:1:0:x" '
        f'last-rc-change="{AT}" exec-time="12" op-digest="{digest}" exit-reason={quoteattr(said)}/>'
    )


def node(number: int, *histories: tuple[str, str], failed: str = "") -> str:
    """A node that is there, with what it did to resources; `failed`: what may not run there any more."""
    counts = f'<nvpair id="f{number}" name="fail-count-{failed}#start_0" value="INFINITY"/>' if failed else ""
    entries = "".join(
        f'<lrm_resource id="{name}" {_DEVICE if name == "power" else _SERVICE}>{text}</lrm_resource>'
        for name, text in histories
    )
    return (
        f'<node_state id="{number}" uname="n{number}" in_ccm="true" crmd="online" join="member" expected="member">'
        f'<lrm id="{number}"><lrm_resources>{entries}</lrm_resources></lrm><transient_attributes id="{number}">'
        f'<instance_attributes id="s{number}">{counts}</instance_attributes></transient_attributes></node_state>'
    )


def cluster(status: str, quorum: str = "1") -> str:
    """Two nodes, a fencing device, a web server, and a job that needs it."""
    return f"""<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="5" num_updates="2" admin_epoch="0"
 have-quorum="{quorum}" dc-uuid="1"><configuration>
<crm_config><cluster_property_set id="o"><nvpair id="o1" name="cluster-name" value="shop"/>
<nvpair id="o2" name="stonith-enabled" value="true"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
<resources><primitive id="power" class="stonith" type="fence_apc_snmp"><instance_attributes id="power-p">
<nvpair id="power-p-1" name="password" value="{SECRET}"/><nvpair id="power-p-2" name="pcmk_host_list" value="n1 n2"/>
<nvpair id="power-p-3" name="ip" value="pdu"/>
</instance_attributes></primitive><primitive id="web" class="ocf" provider="heartbeat" type="Dummy"/>
<primitive id="job" class="ocf" provider="heartbeat" type="Dummy"/></resources>
<constraints><rsc_order id="job-last" first="web" then="job"/></constraints>
<rsc_defaults><meta_attributes id="d"><nvpair id="d1" name="resource-stickiness" value="100"/></meta_attributes>
</rsc_defaults></configuration>
<status>{status}</status></cib>"""


WELL = cluster(
    node(1, ("power", operation("power", "start")), ("web", operation("web", "start")))
    + node(2, ("job", operation("job", "start")))
)


def monitored(document: str) -> str:
    """Add a running monitor to web and job."""
    for name in ("web", "job"):
        primitive, start = f'<primitive id="{name}" {_SERVICE}', operation(name, "start")
        configured = f'<operations><op id="{name}-monitor" name="monitor" interval="10s"/></operations>'
        result = operation(name, "monitor").replace("_last_0", "_monitor_0").replace("_monitor_0", "_monitor_10000")
        result = result.replace('interval="0"', 'interval="10000"').replace('call-id="5"', 'call-id="6"')
        document = document.replace(f"{primitive}/>", f"{primitive}>{configured}</primitive>")
        document = document.replace(start, start + re.sub(' op-digest="[^"]*"', "", result))
    return document


HEALTHY = monitored(WELL)
"""A cluster that passes every health check."""

_OFF = 'in_ccm="false" crmd="offline" join="down"'
LOST = cluster(
    node(1, ("power", operation("power", "start")))
    + node(2, ("web", operation("web", "start")), ("job", operation("job", "start"))).replace(
        'in_ccm="true" crmd="online" join="member"', _OFF
    )
)
"""Nobody knows whether n2, which has all services, is off."""


def failing(said: str) -> str:
    """The web server can't be started anywhere, and says why."""
    failed = operation("web", "start", 1, said) + operation("web", "stop")
    power = ("power", operation("power", "start"))
    return cluster(node(1, power, ("web", failed), failed="web") + node(2, ("web", failed), failed="web"))


SICK = failing("can't mount /dev/vg/web: no such device")
HOSTILE_TEXT = "</p><script>alert(1)</script>\u202e'\"{{ 7*7 }}"
HOSTILE = failing(HOSTILE_TEXT)
