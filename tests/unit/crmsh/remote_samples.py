"""A sample CIB with each node type: members n1 and n2, remote node db7, guest node g and bundle node box-0."""

from lxml import etree

from tests.transcripts.pengine.clusters import read

CONFIGURED = """\
option cluster-infrastructure=pacekeeper
cib dc-uuid=id-n1
node n1
node n2
primitive power stonith:fence_x params pcmk_host_list=n1,n2,db7
primitive db7 ocf:pacemaker:remote params server=192.0.2.7
primitive vm ocf:heartbeat:Dummy meta remote-node=g
primitive web ocf:heartbeat:Dummy
primitive mail ocf:heartbeat:Dummy
bundle box localhost/mail 1 192.0.2.20 mail
location near web 100 db7
defaults rsc resource-stickiness=1
history n1 power start 0
history n1 vm start 0
history n1 g start 0
state g in_ccm=900 life=1
history n2 box-ip-192.0.2.20 start 0
history n2 box-podman-0 start 0
history n2 box-0 start 0
state box-0 in_ccm=900 host=n2 container=box-podman-0
history box-0 mail start 0
"""
CONNECTED = "history n1 db7 start 0\nstate db7 in_ccm=900 life=1\nhistory db7 web start 0\n"
LOST = f"{CONNECTED}history n1 db7 monitor=30000 1 status=0 exit-reason=silent\n"
ABSENT = "state db7 in_ccm=0 'absent=its cluster software was stopped'\nhistory n2 web start 0\n"
_IMPLICIT = {
    "g": ("pacemaker", "remote"),
    "box-0": ("pacemaker", "remote"),
    "box-podman-0": ("heartbeat", "podman"),
    "box-ip-192.0.2.20": ("heartbeat", "IPaddr2"),
}


def cluster(lines: str = CONNECTED) -> str:
    """Return the CIB as XML. `lines` describes the state of db7."""
    root = read(CONFIGURED + lines).root
    for history in root.iter("lrm_resource"):
        if agent := _IMPLICIT.get(history.get("id")):
            history.attrib.update({"provider": agent[0], "type": agent[1]})
    return etree.tostring(root, encoding="unicode")
