"""Finds the resource and fence agents that SUSE does not support in SLES 16, according to crmsh 5.1."""

from __future__ import annotations

from cib.tree.xml import Element

_CLASSES = ("lsb", "service")
_SUCCESSORS = {
    "ocf:heartbeat:IPaddr": "ocf:heartbeat:IPaddr2",
    "ocf:heartbeat:IPv6addr": "ocf:heartbeat:IPaddr2",
    "ocf:heartbeat:pingd": "ocf:pacemaker:ping",
    "ocf:suse:SAPHana": "SAPHanaSR-angi",
    "stonith:external/sbd": "stonith:fence_sbd",
}
_WITHOUT_SUCCESSOR = {
    "ocf:heartbeat:": """
        AoEtarget AudibleAlarm EvmsSCC Evmsd ICP LinuxSCSI ManageRAID ManageVE Pure-FTPd ServeRAID SphinxSearchDaemon
        SysInfo VIPArip WinPopup Xen asterisk clvm conntrackd dnsupdate dovecot eDir88 fio gcp-vpc-move-route ids ipsec
        iscsi jboss jira kamailio lxc lxd-info machine-info minio nagios ocivip openstack-cinder-volume
        openstack-floating-ip openstack-info openstack-virtual-ip pound proftpd rkt rsyslog scsi2reservation smb-share
        sybaseASE syslog-ng varnish vdo-vol vmware vsftpd zabbixserver
    """,
    "ocf:pacemaker:": "o2cb",
    "stonith:fence_": "amt compute docker evacuate ldom legacy openstack powerman rhevm xenapi zvm",
}
_REMOVED = frozenset(prefix + name for prefix, names in _WITHOUT_SUCCESSOR.items() for name in names.split())


def unsupported_agents(cib: Element) -> list[str]:
    """Return a sentence for each resource or template that uses an unsupported agent or filesystem."""
    found = []
    for resource in cib.iter("primitive", "template"):
        agent = ":".join(filter(None, (resource.get(name) for name in ("class", "provider", "type"))))
        successor = "a systemd unit" if resource.get("class") in _CLASSES else _SUCCESSORS.get(agent)
        if resource.find("instance_attributes/nvpair[@name='fstype'][@value='ocfs2']") is not None:
            agent, successor = "OCFS2", "GFS2"
        if successor or agent in _REMOVED:
            found.append(f"{resource.get('id')} uses {agent}: replace it with {successor or 'another agent'}")
    return found
