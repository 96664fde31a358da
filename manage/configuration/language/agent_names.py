"""Convert between short and full agent names, such as `IPaddr2` and `ocf:heartbeat:IPaddr2`."""

from __future__ import annotations

from ipc.agent_classes import KNOWN
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.language.parsed_objects import AgentSpec

DEFAULT_PROVIDER = "heartbeat"
_OF_PACEMAKER = frozenset(
    {"HealthCPU", "HealthIOWait", "HealthSMART", "attribute", "controld", "ifspeed", "o2cb", "ping", "remote"}
)
"""Agents that exist only in ocf:pacemaker. The list is fixed so that a line means the same on every node."""


def find_agent(text: str) -> AgentSpec:
    """Parse `[class:[provider:]]type`. Raises ValueError.

    A bare type defaults to ocf:heartbeat, unless it exists only in ocf:pacemaker.
    """
    parts = text.split(":")
    if not all(parts):
        raise ValueError(f"'{text}' is not an agent: expected class:provider:type, class:type or type")
    if len(parts) == 1:
        return AgentSpec("ocf", _provider_of(parts[0]), parts[0])
    if parts[0] not in KNOWN:
        raise ValueError(f"'{parts[0]}' is not an agent class ({', '.join(KNOWN)}){did_you_mean(parts[0], KNOWN)}")
    if parts[0] == "ocf":
        if len(parts) > 3:
            raise ValueError(f"'{text}' has too many parts: expected ocf:provider:type")
        provider, kind = (parts[1], parts[2]) if len(parts) == 3 else (_provider_of(parts[1]), parts[1])
        return AgentSpec("ocf", provider, kind)
    # A systemd unit's name may itself have colons.
    if len(parts) > 2 and (parts[0] not in ("systemd", "service") or parts[1] in (DEFAULT_PROVIDER, "pacemaker")):
        raise ValueError(f"only agents of the class ocf have a provider: expected {parts[0]}:{':'.join(parts[2:])}")
    return AgentSpec(parts[0], "", ":".join(parts[1:]))


def full_name(text: str) -> str:
    """Expand an agent name to include its class and provider. Raises ValueError."""
    found = find_agent(text)
    return ":".join(part for part in (found.standard, found.provider, found.type) if part)


def _provider_of(kind: str) -> str:
    return "pacemaker" if kind in _OF_PACEMAKER else DEFAULT_PROVIDER


def agent_text(standard: str, provider: str, kind: str) -> str:
    """Format an agent name for a crm line, omitting the default prefix `ocf:heartbeat`."""
    if standard == "ocf":
        if provider == DEFAULT_PROVIDER == _provider_of(kind):
            return kind
        return ":".join(part for part in (standard, provider, kind) if part)
    return f"{standard}:{kind}" if not provider else f"{standard}:{provider}:{kind}"
