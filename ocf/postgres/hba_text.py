"""Parses and formats the blocks that the agent keeps at the top of pg_hba.conf and pg_ident.conf."""

import ipaddress
import re
from collections.abc import Iterable
from contextlib import suppress

from msgspec import Struct

from ocf.postgres.records import AGENT_ROLE

MEMBERS = "members"
"""The value of `replication_network` that allows only the addresses of the cluster's nodes."""
_BEGIN = "# BEGIN Pacekeeper: this block is generated. Add your rules below it, or to the resource parameter 'hba'."
_BEGIN_MAP = "# BEGIN Pacekeeper: this block is generated. Add your maps below it."
_SYSTEM_USER_RULE = re.compile(r'^local postgres "[^"]*" peer\r?$', re.MULTILINE)
_PARAMETER = "# From the resource parameter 'hba':"
_END = "# END Pacekeeper"
_BLOCK = re.compile(r"^# BEGIN Pacekeeper\b.*?^# END Pacekeeper[^\n]*\n?", re.MULTILINE | re.DOTALL)
_NODE_RULE = re.compile(r"^host\w* \S+ \S+ (\S+)/\d+ \S+ # (\S+)\r?$", re.MULTILINE)


class Block(Struct, frozen=True):
    """The variable parts of the agent's block."""

    addresses: dict[str, tuple[str, ...]] = {}
    """The addresses from which each node replicates."""
    rules: tuple[str, ...] = ()
    """The lines of the `hba` parameter."""
    needs_tls: bool = False
    admits_system_user: bool = True
    """Whether the agent logs in as the system user, because its own role does not work yet.

    That rule hides the administrator's rule for the same user, so it is temporary.
    """


def parse_block(text: str) -> Block | None:
    """Return the agent's block in a pg_hba.conf, or None if there is none."""
    if (match := _BLOCK.search(text)) is None:
        return None
    own, _, rules = match[0].partition(_PARAMETER)
    addresses: dict[str, tuple[str, ...]] = {}
    for address, node in _NODE_RULE.findall(own):
        addresses[node] = (*addresses.get(node, ()), address)
    return Block(addresses, tuple(rules.splitlines()[1:-1]), "\nhostssl " in own, bool(_SYSTEM_USER_RULE.search(own)))


def with_block(text: str, block: Block, system_user: str, role: str, network: str) -> str:
    """Return a pg_hba.conf that contains this block. An existing block is replaced where it is."""
    allow = f'{"hostssl" if block.needs_tls else "host"} replication,postgres "{role}"'
    lines = [
        _BEGIN,
        f'local postgres "{AGENT_ROLE}" peer map={AGENT_ROLE}',
        f'local replication,all "{AGENT_ROLE}" reject',
        f'host replication,all "{AGENT_ROLE}" all reject',
    ]
    if block.admits_system_user:
        lines.append(f'local postgres "{system_user}" peer')
    if network == MEMBERS:
        for node, addresses in sorted(block.addresses.items()):
            lines += [f"{allow} {each} scram-sha-256 # {node}" for each in _host_networks(addresses)]
        lines.append(f'host replication,all "{role}" all reject')
    else:
        lines.append(f"{allow} {network} scram-sha-256")
    lines += [_PARAMETER, *block.rules, _END] if block.rules else [_END]
    return _with_lines(text, lines)


def with_map(text: str, system_user: str) -> str:
    """Return a pg_ident.conf that lets the system user log in as the agent's role."""
    return _with_lines(text, [_BEGIN_MAP, f'{AGENT_ROLE} "{system_user}" "{AGENT_ROLE}"', _END])


def _with_lines(text: str, lines: list[str]) -> str:
    new = "".join(f"{line}\n" for line in lines)
    match = _BLOCK.search(text)
    if match is None:
        return new + text
    is_unchanged = match[0].splitlines() == lines
    return text if is_unchanged else text[: match.start()] + new + text[match.end() :]


def block_lines(text: str) -> range:
    """Return the line numbers of the agent's block."""
    match = _BLOCK.search(text)
    return range(text.count("\n", 0, match.start()) + 1, text.count("\n", 0, match.end()) + 1) if match else range(0)


def _host_networks(addresses: Iterable[str]) -> list[str]:
    networks = []
    for each in addresses:
        with suppress(ValueError):
            networks.append(str(ipaddress.ip_network(ipaddress.ip_address(each.partition("%")[0]))))
    return networks
