"""Netlink messages are encoded and decoded as by pyroute2."""

import socket

from pyroute2.netlink.rtnl.ifaddrmsg import ifaddrmsg
from pyroute2.netlink.rtnl.ifinfmsg import ifinfmsg
from pyroute2.netlink.rtnl.rtmsg import rtmsg

from ipc.system.netlink_encoding import decode_messages
from ocf.lib.route_messages import AddressReply, LinkReply, RouteReply, named_link_request


def body_of(kind, **values):
    message = kind()
    for name, value in values.items():
        if name.isupper():
            message["attrs"].append((name, value))
        else:
            message[name] = value
    message.encode()
    [decoded] = decode_messages(bytes(message.data))
    return decoded.body


def test_point_to_point_address_after_a_padded_label():
    attributes = {"IFA_LABEL": "tun0:a", "IFA_ADDRESS": "10.0.0.2", "IFA_LOCAL": "10.0.0.1", "IFA_FLAGS": 0x280}
    found = AddressReply(body_of(ifaddrmsg, family=socket.AF_INET, prefixlen=32, scope=253, index=300, **attributes))
    assert (found.ip, found.peer, found.label) == ("10.0.0.1", "10.0.0.2", "tun0:a")
    assert (found.prefix, found.scope, found.index, found.flags) == (32, 253, 300, 0x280)


def test_virtual_interface():
    details = {"attrs": [("IFLA_INFO_KIND", "macvlan")]}
    found = LinkReply(body_of(ifinfmsg, index=7, flags=0x41, IFLA_IFNAME="vmac1", IFLA_LINKINFO=details))
    assert (found.index, found.flags, found.name, found.kind) == (7, 0x41, "vmac1", "macvlan")


def test_route_through_a_gateway():
    attributes = {"RTA_TABLE": 254, "RTA_DST": "fd00::", "RTA_GATEWAY": "fe80::1", "RTA_OIF": 3, "RTA_PRIORITY": 1024}
    found = RouteReply(body_of(rtmsg, family=socket.AF_INET6, dst_len=64, proto=4, type=1, **attributes))
    assert (found.prefix, found.protocol, found.index, found.metric) == (64, 4, 3, 1024)
    assert (found.is_main_unicast, found.is_connected) == (True, False)


def test_long_interface_names_are_alternative_names():
    assert named_link_request("e" * 15) == body_of(ifinfmsg, IFLA_IFNAME="e" * 15)
    assert named_link_request("e" * 16) == body_of(ifinfmsg, IFLA_ALT_IFNAME="e" * 16)
