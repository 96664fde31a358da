"""Read and parse agent metadata: parameters, actions and recommended timeouts.

Agents are looked up on this node, in the same places as by the executor.
"""

from __future__ import annotations

from functools import cache
from importlib import import_module
from typing import TYPE_CHECKING

from msgspec import Struct
from msgspec.structs import replace

from cib.tree.xml import Element, MalformedXml, add_element, children, descendants, parse_xml, to_text
from ipc.agent_classes import RUN
from ipc.tool_error import Failure
from lrmd.classes.agent_class import AgentNotFound, Launch
from lrmd.classes.systemd import SystemdClass
from lrmd.messages import AgentName, Operation
from manage.common.durations import seconds
from manage.resources.agents.agent_process import INHERITED, LocalAgentResult, finder, run_agent_locally
from ocf import PROVIDERS

if TYPE_CHECKING:
    from ocf.agent import Agent

METADATA_TIMEOUT_MS = 20_000
_COSTLY_S = 60
_CLUSTER_SUPPLIED = ("action", "plug", "port")
"""Required fence agent parameters that the cluster supplies itself."""
_TRUE = ("1", "true", "yes")


class AgentParameter(Struct, frozen=True):
    """A parameter as described in an agent's metadata."""

    name: str
    required: bool
    unique: bool
    default: str
    kind: str
    short: str
    long: str
    values: tuple[str, ...] = ()
    deprecated: bool = False
    """Whether the parameter is still accepted but has been superseded."""
    same_as: tuple[str, ...] = ()
    """Equivalent parameters: the old names of a current parameter, or the replacement of a deprecated one."""

    @property
    def must_be_set(self) -> bool:
        """Whether a resource must set the parameter. Some agents mark a parameter with a default as required."""
        return self.required and not self.deprecated and not self.default


class AdvisedAction(Struct, frozen=True):
    """An agent action with its recommended timeout, interval and role."""

    name: str
    attributes: tuple[tuple[str, str], ...]


class AgentMetadata(Struct, frozen=True):
    """The parsed metadata of a resource agent or fence agent."""

    name: str
    version: str
    short: str
    long: str
    parameters: tuple[AgentParameter, ...]
    actions: tuple[AdvisedAction, ...]
    has_costly_monitor: bool = False
    """Whether the agent declares a high `monitor-cost` or recommends a monitor timeout above one minute."""

    @property
    def promotable(self) -> bool:
        """Whether the agent has a promote action."""
        return any(action.name == "promote" for action in self.actions)


def standards() -> list[str]:
    """Return the agent classes that the executor supports."""
    return list(RUN)


def providers_of(standard: str) -> list[str]:
    """Return the installed providers of an agent class, sorted."""
    return sorted({agent.provider for agent in finder().find(standard, "") if agent.provider})


def agent_types(standard: str, provider: str = "") -> list[str]:
    """Return the sorted names of the installed agents of a class, optionally for one provider."""
    return sorted({agent.type for agent in finder().find(standard, provider)})


def units() -> SystemdClass:
    """Return an object for looking up this node's systemd units."""
    return SystemdClass({}, INHERITED)


@cache
def read_metadata(standard: str, provider: str, kind: str) -> AgentMetadata | None:
    """Return an agent's parsed metadata, or None if the agent is not installed or its XML is malformed."""
    text = metadata_text(standard, provider, kind)
    try:
        return None if text is None else parse_metadata(text)
    except MalformedXml:
        return None


def metadata_text(standard: str, provider: str, kind: str) -> bytes | None:
    """Return an agent's metadata XML, or None if the agent is not installed."""
    agent = AgentName(standard, provider, kind)
    question = Operation("", agent, "meta-data", 0, METADATA_TIMEOUT_MS, {})
    try:
        how = finder().prepare(question)
        if isinstance(how, Launch) and how.module:
            # Built-in agents provide their metadata without a subprocess.
            text: str = import_module(how.module).AGENT.metadata()
            return text.encode()
        return run_agent_locally(question).output
    except AgentNotFound:
        return None


@cache
def built_in_agent(standard: str, provider: str, kind: str) -> Agent | None:
    """Return the built-in OCF agent that this node runs under a name, or None if it runs another agent."""
    if standard != "ocf" or kind not in PROVIDERS:
        return None
    try:
        how = finder().prepare(Operation("", AgentName(standard, provider, kind), "meta-data", 0, 0, {}))
    except AgentNotFound:
        return None
    return import_module(how.module).AGENT if isinstance(how, Launch) and how.module else None


def as_device(text: bytes) -> bytes:
    """Adapt a fence agent's metadata XML for use as a resource.

    Mark the parameters that the cluster supplies as optional, and add start and stop actions.
    """
    try:
        root = parse_xml(text)
    except MalformedXml:
        return text
    for each in list(descendants(root)):
        if each.tag == "parameter" and each.get("name") in _CLUSTER_SUPPLIED:
            each.set("required", "0")
        elif each.tag == "actions":
            known = {action.get("name") for action in children(each)}
            for name in ("start", "stop"):
                if name not in known:
                    add_element(each, "action", name=name, timeout="20s")
    return to_text(root).encode()


def for_device(metadata: AgentMetadata) -> AgentMetadata:
    """Return fence agent metadata in which the parameters that the cluster supplies are optional."""
    own = (replace(each, required=False) if each.name in _CLUSTER_SUPPLIED else each for each in metadata.parameters)
    return replace(metadata, parameters=tuple(own))


def run_fence_agent(
    kind: str, action: str, parameters: dict[str, str], timeout_ms: int = 0, secrets_of: str = ""
) -> LocalAgentResult:
    """Run a read-only fence agent action (list, metadata or validate-all) on this node.

    `secrets_of` names the device whose stored secrets the parameters refer to.
    """
    agent, timeout_ms = AgentName("stonith", "", kind), timeout_ms or METADATA_TIMEOUT_MS
    return run_agent_locally(Operation("", agent, action, 0, timeout_ms, parameters, secrets_of=secrets_of))


def parse_metadata(data: bytes) -> AgentMetadata:
    """Read an agent's XML. Raises MalformedXml."""
    root = parse_xml(data)
    parameters = [_parameter(e) for e in descendants(root) if e.tag == "parameter"]
    actions = [
        AdvisedAction(e.get("name", ""), tuple((str(k), str(v)) for k, v in e.attrib.items() if k != "name"))
        for e in descendants(root)
        if e.tag == "action"
    ]
    return AgentMetadata(
        root.get("name", ""),
        root.get("version", ""),
        _text(root, "shortdesc"),
        _text(root, "longdesc"),
        tuple(parameters),
        tuple(actions),
        any(_is_costly(e) for e in descendants(root)),
    )


def _is_costly(element: Element) -> bool:
    if element.tag == "special":
        return element.get("tag") == "monitor-cost" and (element.text or "").strip() == "high"
    if element.tag != "action" or element.get("name") != "monitor" or element.get("depth", "0") != "0":
        return False
    try:
        return seconds(element.get("timeout", "0"), "timeout") > _COSTLY_S
    except Failure:
        return False


def _text(element: Element, tag: str) -> str:
    return next(((child.text or "").strip() for child in children(element) if child.tag == tag), "")


def _parameter(element: Element) -> AgentParameter:
    content = next((child for child in children(element) if child.tag == "content"), None)
    values = () if content is None else tuple(e.get("value", "") for e in children(content) if e.tag == "option")
    deprecated = next((child for child in children(element) if child.tag == "deprecated"), None)
    replacements = () if deprecated is None else tuple(child.get("name", "") for child in children(deprecated))
    return AgentParameter(
        element.get("name", ""),
        element.get("required", "0").lower() in _TRUE,
        element.get("unique", "0").lower() in _TRUE,
        "" if content is None else content.get("default", ""),
        "" if content is None else content.get("type", ""),
        _text(element, "shortdesc"),
        _text(element, "longdesc"),
        values,
        deprecated is not None or element.get("deprecated", "0").lower() in _TRUE,
        (*element.get("obsoletes", "").replace(",", " ").split(), *replacements),
    )


def describe(metadata: AgentMetadata) -> str:
    """Format agent metadata as a help page, with required parameters first."""
    lines = [f"{metadata.short or metadata.name}", ""]
    if metadata.long:
        lines += [metadata.long, ""]
    lines.append("Parameters (*: required, []: default):")
    for parameter in sorted(metadata.parameters, key=lambda p: not p.required):
        default = f", [{parameter.default}]" if parameter.default else ""
        star = "*" if parameter.required else ""
        lines += ["", f"{parameter.name}{star} ({parameter.kind}{default}): {parameter.short}"]
        lines += [f"    {line.strip()}" for line in parameter.long.splitlines() if line.strip()]
    lines += ["", "Recommended operation settings:", ""]
    for action in metadata.actions:
        values = " ".join(f"{name}={value}" for name, value in action.attributes if name != "depth")
        lines.append(f"    {action.name:<13} {values}")
    return "\n".join(lines)
