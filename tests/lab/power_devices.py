"""Mock power devices for Debian's fence agents. They run outside the cluster and operate the lab's power switch.

The arguments select the device:

`virsh COMMAND [MACHINE]` imitates a hypervisor.

`strips ADDRESS ADDRESS` serves SNMP as two APC MasterSwitch PDUs. A node has power while either outlet is on.
An outlet switches one second after the PDU has acknowledged the command.

The variable POWER_SWITCH overrides the path of the switch's socket. For BMCs, see `tests.drivers.testbed.bmcs`.

Sources: RFC 1157 and the agents fence_virsh and fence_apc_snmp.
"""

import os
import select
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor

NODES = ("node1", "node2")
_OUTLET_LATENCY_S = 1
_SYSTEM = bytes([0x2B, 6, 1, 2, 1, 1, 2, 0])
_APC = bytes([0x2B, 6, 1, 4, 1, 0x82, 0x3E])
_STATE, _NAME = (_APC + bytes([1, 1, 4, 4, 2, 1, column]) for column in (3, 4))
_INTEGER, _TEXT, _OID, _SEQUENCE, _GET_NEXT, _RESPONSE, _SET = 0x02, 0x04, 0x06, 0x30, 0xA1, 0xA2, 0xA3
_ON, _OFF, _NO_SUCH_NAME = b"\1", b"\2", b"\2"


def switch(action: str, node: str) -> str:
    with socket.socket(socket.AF_UNIX) as power:
        power.connect(os.environ.get("POWER_SWITCH", "/lab/power"))
        power.sendall(f"{action} {node}\n".encode())
        return power.makefile().readline().strip()


def is_on(node: str) -> bool:
    return switch("status", node).endswith("on")


def virsh(command: str, machine: str = "") -> None:
    machines = {f"vm{number}": node for number, node in enumerate(NODES, 1)}
    states = {name: "running" if is_on(node) else "shut off" for name, node in machines.items()}
    if command == "list":
        sys.stdout.write(" Id Name State\n---\n" + "".join(f" - {name} {state}\n" for name, state in states.items()))
    elif command == "domstate":
        sys.stdout.write(states.get(machine, "error: failed to get domain") + "\n")
    else:
        switch({"start": "on", "destroy": "off"}[command], machines[machine])


def strips(*addresses: str) -> None:
    outlets = {}
    relays = {node: ThreadPoolExecutor(max_workers=1) for node in NODES}

    def switch_outlet(own: dict, oid: bytes, value: tuple[int, bytes]) -> None:
        time.sleep(_OUTLET_LATENCY_S)
        if all(other[oid][1] == _OFF for other in outlets.values() if other is not own):
            switch("off" if value[1] == _OFF else "on", NODES[oid[-1] - 1])
        own[oid] = value

    for address in addresses:
        strip = socket.socket(type=socket.SOCK_DGRAM)
        strip.bind((address, 161))
        outlets[strip] = {_SYSTEM: (_OID, _APC)}
        for number, node in enumerate(NODES, 1):
            outlets[strip] |= {
                _STATE + bytes([number]): (_INTEGER, _ON),
                _NAME + bytes([number]): (_TEXT, node.encode()),
            }
    while True:
        for strip in select.select(list(outlets), [], [])[0]:
            request, asker = strip.recvfrom(1500)
            version, community, (kind, body) = _items(_items(request)[0][1])
            number, _, _, (_, bindings) = _items(body)
            (_, oid), value = _items(_items(bindings)[0][1])
            known = outlets[strip]
            found = min((each for each in known if each > oid), default=b"") if kind == _GET_NEXT else oid
            if kind == _SET and oid.startswith(_STATE) and oid in known:
                relays[NODES[oid[-1] - 1]].submit(switch_outlet, known, oid, value)
            error = (_NO_SUCH_NAME, b"\1") if found not in known else (b"\0", b"\0")
            binding = _coded((_OID, found or oid), known.get(found, value))
            answer = _coded(number, *((_INTEGER, each) for each in error), (_SEQUENCE, _coded((_SEQUENCE, binding))))
            strip.sendto(_coded((_SEQUENCE, _coded(version, community, (_RESPONSE, answer)))), asker)


def _items(data: bytes) -> list[tuple[int, bytes]]:
    """Decode BER items as (tag, content) pairs. Only lengths of up to 127 bytes are supported."""
    return [(data[0], data[2 : 2 + data[1]]), *_items(data[2 + data[1] :])] if data else []


def _coded(*items: tuple[int, bytes]) -> bytes:
    return b"".join(bytes([kind, len(content)]) + content for kind, content in items)


if __name__ == "__main__":
    {"virsh": virsh, "strips": strips}[sys.argv[1]](*sys.argv[2:])
