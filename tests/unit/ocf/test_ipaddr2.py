"""The IPaddr2 agent's parameters and packets, without kernel calls."""

import socket
import struct
from collections.abc import Callable
from unittest.mock import Mock

import pytest

from ocf import IPaddr2
from ocf.agent import Exit
from ocf.lib import configured_addresses, machine_addresses, netlink
from ocf.lib.arp import gratuitous_frames
from tests.unit.ocf.call import call


@pytest.mark.parametrize(
    ("parameters", "reason"),
    [
        ({"ip": "10.0.0.256"}, "parameter ip: '10.0.0.256' is not an IPv4 or IPv6 address"),
        ({"ip": "10.0.0.1", "cidr_netmask": "33"}, "'33' is not a prefix length from 1 to 32"),
        ({"ip": "10.0.0.1", "cidr_netmask": "255.0.255.0"}, "'255.0.255.0' is not a prefix length"),
        ({"ip": "fd00::1", "cidr_netmask": "255.255.0.0"}, "is not a prefix length from 1 to 128"),
        ({"ip": "10.0.0.1", "arp_count": "x"}, "parameter arp_count: 'x' is not a whole number"),
        ({"nic": "eth0"}, "parameter ip is required"),
    ],
)
def test_invalid_parameters_are_reported(parameters: dict[str, str], reason: str) -> None:
    said = call(IPaddr2.AGENT, "validate-all", parameters)
    assert said.code == Exit.NOT_CONFIGURED
    assert reason in said.errors


@pytest.mark.parametrize("mask", ["", "24", "255.255.255.0"])
def test_masks_may_be_prefixes_or_dotted_or_missing(mask: str) -> None:
    assert call(IPaddr2.AGENT, "validate-all", {"ip": "10.0.0.1", "cidr_netmask": mask}).code == Exit.OK


def test_one_address_for_several_clone_instances_is_refused() -> None:
    meta = {"OCF_RESKEY_CRM_meta_clone_max": "2", "OCF_RESKEY_CRM_meta_globally_unique": "true"}
    assert call(IPaddr2.AGENT, "start", {"ip": "10.0.0.1"}, **meta).code == Exit.NOT_CONFIGURED


def test_gratuitous_arp_goes_out_as_request_and_as_reply() -> None:
    mac = bytes.fromhex("021122334455")
    request, reply = gratuitous_frames(mac, "10.0.0.9")
    ethernet = "ffffffffffff" + "021122334455" + "0806"
    hardware = "0001" + "0800" + "06" + "04"
    assert request.hex() == ethernet + hardware + "0001" + "021122334455" + "0a000009" + "000000000000" + "0a000009"
    assert reply.hex() == ethernet + hardware + "0002" + "021122334455" + "0a000009" + "021122334455" + "0a000009"


class Answers:
    """A route socket whose kernel answers each question with the next of these dumps of addresses."""

    def __init__(self, *dumps: tuple[int, list[str]]) -> None:
        self.dumps = list(dumps)
        self.answer = b""

    def __call__(self, *_: int) -> Answers:
        return self

    def send(self, question: bytes) -> None:
        flags, ips = self.dumps.pop(0)
        sequence = struct.unpack_from("=I", question, 8)[0]
        self.answer = b""
        for ip in ips:
            body = struct.pack("=BBBBI", socket.AF_INET, 24, 0x80, 0, 2) + struct.pack(
                "=HH4s", 8, 2, socket.inet_aton(ip)
            )
            self.answer += struct.pack("=IHHII", 16 + len(body), 20, 2 | flags, sequence, 0) + body
        self.answer += struct.pack("=IHHIIi", 20, 3, 2 | (0 if ips else flags), sequence, 0, 0)

    def recv(self, _: int) -> bytes:
        return self.answer

    def __getattr__(self, _: str) -> Callable[..., None]:
        return lambda *_: None


def test_interrupted_netlink_dump_is_retried(monkeypatch: pytest.MonkeyPatch) -> None:
    interrupted = 0x10
    kernel = Answers((interrupted, ["10.0.0.8"]), (interrupted, []), *[(0, ["10.0.0.8", "10.0.0.9"])] * 2)
    monkeypatch.setattr("socket.socket", kernel)
    found = netlink.Kernel().addresses("10.0.0.9")
    assert [address.ip for address in found] == ["10.0.0.9"]


def test_repeatedly_interrupted_dump_is_an_error(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("socket.socket", Answers(*[(0x10, [])] * 100))
    said = call(IPaddr2.AGENT, "monitor", {"ip": "10.0.0.9"})
    assert (said.code, said.errors) == (
        Exit.GENERIC,
        "ocf-exit-reason:netlink dump was repeatedly interrupted by network changes\n",
    )


def test_permanent_addresses_need_one_dump_per_family_and_read_files_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("socket.socket", Answers((0, [f"10.0.0.{number}" for number in range(1, 200)]), (0, [])))
    monkeypatch.setattr(configured_addresses, "link_addresses", links := Mock(return_value={"10.0.0.150"}))
    assert machine_addresses.permanent_addresses()["10.0.0.150"] == "used by a cluster link"
    links.assert_called_once()
