"""Custom completion for commands whose arguments depend on each other, such as `resource param RSC set NAME`."""

from __future__ import annotations

from collections.abc import Callable

from cib.configuration import fenceable_nodes
from cib.tree.xml import Element, children, descendants
from crmsh.levels.framework.command_framework import Completion, ShellSession
from crmsh.shell.completion_sources import source
from crmsh.shell.object_completion import KnownOption, known_options
from manage.configuration.editing.sections import RESOURCES
from manage.fencing.devices.fence_agent_detection import suggest_agents
from manage.resources.agents.metadata import agent_types, read_metadata

_VERBS = ("set", "delete", "show")
_USUAL_ATTRIBUTES = ("standby", "maintenance")


def resource_value(tag: str) -> Callable[[ShellSession, list[str], str], list[Completion]]:
    """Return a completer for `RSC VERB NAME VALUE`. `tag` is instance_attributes, meta_attributes or utilization."""

    def complete(session: ShellSession, before: list[str], text: str) -> list[Completion]:
        if not before:
            return source(session, "resource")
        if len(before) == 1:
            return [
                Completion(verb) for verb in (*_VERBS, *(("merge",) if _has_settings(session, before[0], tag) else ()))
            ]
        element = session.copy.find(before[0])
        if element is None or element.tag not in RESOURCES:
            return []
        given = _given(element, tag)
        if len(before) == 2 and before[1] != "set":
            return [Completion(name, value) for name, value in given.items()]
        known = {option.name: option for option in _known(session, element, tag)}
        if len(before) == 2:
            about = {name: option.text for name, option in known.items()}
            return [Completion(name, text) for name, text in {**given, **about}.items()]
        if len(before) == 3 and before[1] == "set":
            values = known[before[2]].values if before[2] in known else ()
            return [Completion(value) for value in dict.fromkeys([*values, given.get(before[2], "")]) if value]
        return []

    return complete


def _has_settings(session: ShellSession, name: str, tag: str) -> bool:
    element = session.copy.find(name)
    return tag == "instance_attributes" and element is not None and element.get("type") == "postgresql"


def _given(element: Element, tag: str) -> dict[str, str]:
    """Return the names and values in an element's attribute sets of type `tag`."""
    pairs = (pair for content in children(element) if content.tag == tag for pair in children(content))
    return {pair.get("name", ""): pair.get("value", "") for pair in pairs if pair.tag == "nvpair"}


def _known(session: ShellSession, element: Element, tag: str) -> list[KnownOption]:
    """Return the options that are valid in a resource's attribute sets of type `tag`."""
    if tag == "utilization":
        names = {pair.get("name", "") for e in descendants(session.copy.root) if e.tag == tag for pair in children(e)}
        return [KnownOption(name) for name in sorted(names)]
    if tag == "meta_attributes":
        keyword = "clone" if element.tag in ("clone", "master") else "primitive"
        return known_options(session, keyword, [keyword, "", "", "meta"])
    parts = [element.get(name, "") for name in ("class", "provider", "type")]
    agent = f"@{element.get('template')}" if element.get("template") else ":".join(part for part in parts if part)
    return known_options(session, "primitive", ["primitive", "", agent, "params"])


def secret(session: ShellSession, before: list[str], text: str) -> list[Completion]:
    """Complete the resource, subcommand and parameter name of `resource secret`. Secret values are never completed."""
    if not before:
        return source(session, "primitive")
    if len(before) == 1:
        return [Completion(verb) for verb in ("set", "store", "stash", "unstash", "delete", "show", "check")]
    return parameter(session, [before[0], "set"], text) if len(before) == 2 else []


def node_value(tag: str) -> Callable[[ShellSession, list[str], str], list[Completion]]:
    """Return a completer for `NODE VERB NAME`, for node attributes or utilization."""

    def complete(session: ShellSession, before: list[str], text: str) -> list[Completion]:
        if not before:
            return source(session, "node")
        if len(before) == 1:
            return [Completion(verb) for verb in _VERBS]
        if len(before) != 2:
            return []
        nodes = [e for e in session.copy.objects() if e.tag == "node"]
        own = next((_given(node, tag) for node in nodes if node.get("uname") == before[0]), {})
        if before[1] != "set":
            return [Completion(name, value) for name, value in own.items()]
        names = [*(_USUAL_ATTRIBUTES if tag == "instance_attributes" else ())]
        names += [name for node in nodes for name in _given(node, tag)]
        return [Completion(name, own.get(name, "")) for name in dict.fromkeys(names)]

    return complete


def one_value(session: ShellSession, before: list[str], text: str) -> list[Completion]:
    """Complete ID.NAME and ID.OPERATION.NAME for `configure set`, showing the current values."""
    if before:
        return []
    identifier, dot, _ = text.partition(".")
    if not dot:
        return [Completion(f"{candidate.text}.", candidate.help, is_begun=True) for candidate in source(session, "id")]
    element = session.copy.find(identifier)
    if element is None:
        return []
    found = []
    for content in children(element):
        if content.tag == "operations":
            for operation in children(content):
                name = operation.get("name", "")
                found += [
                    Completion(f"{identifier}.{name}.{key}", str(value))
                    for key, value in operation.attrib.items() if key not in ("id", "name")
                ]  # fmt: skip
        found += [
            Completion(f"{identifier}.{pair.get('name')}", pair.get("value", ""))
            for pair in children(content) if pair.tag == "nvpair"
        ]  # fmt: skip
    return found


parameter = resource_value("instance_attributes")
meta = resource_value("meta_attributes")
utilization = resource_value("utilization")
node_attribute = node_value("instance_attributes")
node_utilization = node_value("utilization")


def drill(session: ShellSession, before: list[str], text: str) -> list[Completion]:
    """Complete the nodes and options of `cluster drill` that are compatible with the preceding arguments."""
    steps = {
        "--move": "live drill: put a node in standby",
        "--stop": "live drill: stop the cluster on a node",
        "--reset": "live drill: fence a node",
    }
    chance = {
        "--random": "simulate HOURS of random faults",
        "--seed": "replay the random drill simulation with seed NUMBER",
    }
    if not chance.keys().isdisjoint(before):
        left = {} if before[-1] in chance else chance | {"--json": "JSON output"}
        return [Completion(word, about) for word, about in left.items() if word not in before]
    if before and before[-1] in steps:
        return source(session, "node")
    if before[-1:] in (["--ask"], ["--accept"]):
        return []
    if steps.keys().isdisjoint(before):
        options = {
            "--pairs": "also predict the loss of node pairs",
            "--json": "JSON output",
            **({} if before else steps | chance),
        }
        options["--accept"] = (
            "do not let the predicted loss of this node, link or device affect the drill's exit status"
        )
        nodes = source(session, "node")
    else:
        options = {
            "--ask": "a command that checks a service during a live drill",
            "--json": "JSON output",
            "--dry-run": "only check the preconditions",
        }
        nodes = []
    return [
        *nodes,
        *(Completion(word, about) for word, about in options.items() if word not in before or word == "--ask"),
    ]


def fencing_parameter(session: ShellSession, before: list[str], text: str) -> list[Completion]:
    """Return tab completions for `cluster fence-setup`.

    For the first argument, offer fence agents, with those detected on this machine first. For later arguments, offer
    that agent's parameters.
    """
    if not before:
        found = {choice.agent: choice.why for choice in suggest_agents()}
        return [Completion(agent, why) for agent, why in {**found, **dict.fromkeys(agent_types("stonith"), "")}.items()]
    metadata = read_metadata("stonith", "", before[0])
    if metadata is None or "=" in text:
        return []
    node, colon, _ = text.rpartition(":")
    given = {word.partition("=")[0] for word in before[1:]}
    names = [
        Completion(f"{node}{colon}{parameter.name}=", parameter.short)
        for parameter in metadata.parameters
        if not parameter.deprecated and f"{node}{colon}{parameter.name}" not in given
    ]
    nodes = fenceable_nodes(session.copy.document)
    return names if colon else [*names, *(Completion(f"{each}:", is_begun=True) for each in nodes)]
