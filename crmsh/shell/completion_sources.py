"""Sources of completion candidates (ids, nodes, agents, files), keyed by the names used in `Command.arguments`."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from cib.tree.schema_versions import schema_names
from crmsh.invocation.shadow_copies import shadow_names
from crmsh.levels.framework.command_framework import Completion, ShellSession
from crmsh.levels.setup.console import SUBCOMMANDS
from ipc.lazy_import import on_demand
from lrmd.classes.ocf import OWN_PROVIDER
from manage.configuration.editing.properties import PROPERTY_DEFAULTS
from manage.configuration.editing.sections import KIND_OF, RESOURCES, kind_of, object_id
from manage.resources.agents.metadata import agent_types, providers_of, standards
from manage.state.history.time_formats import show_time
from manage.wizards.definition import load, names
from pengine.local_timezone import process_zone

if TYPE_CHECKING:
    from crmsh.shell import history_sessions
else:
    history_sessions = on_demand("crmsh.shell.history_sessions")

REQUIRED = "required: "
"""The prefix of a required parameter's description."""


def source(session: ShellSession, name: str) -> list[Completion]:
    """Return the tab completions from the completion source called `name`.

    If there is no such source, treat `name` as a list of literal words separated by `|`.
    """
    if name in SOURCES:
        return SOURCES[name](session)
    return [Completion(word) for word in name.split("|") if word]


def _ids(*tags: str) -> Callable[[ShellSession], list[Completion]]:
    def names(session: ShellSession) -> list[Completion]:
        return [Completion(object_id(e), kind_of(e)) for e in session.copy.objects() if not tags or e.tag in tags]

    return names


def _nodes(session: ShellSession) -> list[Completion]:
    return [Completion(name, "node") for name in session.copy.all_node_names()]


def _shown(session: ShellSession) -> list[Completion]:
    types = [Completion(f"type:{kind}") for kind in dict.fromkeys(KIND_OF.values())]
    tags = [Completion(f"tag:{name}") for name in session.copy.names("tag")]
    return [Completion("xml"), Completion("json"), Completion("changed"), *types, *tags, *_ids()(session)]


def _properties(session: ShellSession) -> list[Completion]:
    return [Completion(name, f"default {value}" if value else "") for name, value in PROPERTY_DEFAULTS.items()]


def _schemas(_session: ShellSession) -> list[Completion]:
    return [Completion(name) for name in schema_names()]


def _shadows(session: ShellSession) -> list[Completion]:
    return [Completion("live"), *map(Completion, shadow_names())]


def _files(session: ShellSession) -> list[Completion]:
    return [Completion(str(path) + ("/" if path.is_dir() else "")) for path in Path().iterdir()]


def _documents(session: ShellSession) -> list[Completion]:
    words = (Completion(word, text) for word, text in SUBCOMMANDS.items())
    return [*words, *_files(session), *(Completion(f"shadow:{name}", "shadow CIB") for name in shadow_names())]


def _wizards(session: ShellSession) -> list[Completion]:
    return [Completion(name, load(name).summary) for name in names()]


def _standards(session: ShellSession) -> list[Completion]:
    return [Completion(name) for name in standards()]


def _providers(session: ShellSession) -> list[Completion]:
    return [Completion(name) for name in providers_of("ocf")]


def _agents(session: ShellSession) -> list[Completion]:
    found = [Completion(f"{name}:", "class", is_begun=True) for name in standards()]
    for provider in dict.fromkeys((*providers_of("ocf"), OWN_PROVIDER)):
        types = agent_types("ocf", provider)
        found += [Completion(f"ocf:{provider}:{kind}") for kind in types]
        if provider == "heartbeat":
            found += [Completion(kind, "ocf:heartbeat") for kind in types]
    others = [name for name in standards() if name != "ocf"]
    return found + [Completion(f"{name}:{kind}") for name in others for kind in agent_types(name)]


def _past_nodes(session: ShellSession) -> list[Completion]:
    """Return the names of the nodes in the logs or report that `crm history` is reading."""
    return [Completion(node.name) for node in history_sessions.history_of(session).source.nodes]


def _transitions(session: ShellSession) -> list[Completion]:
    zone = process_zone()
    return [
        Completion(str(kept.number), show_time(kept.at, zone)) for kept in history_sessions.history_of(session).inputs()
    ]


def _transition_parts(session: ShellSession) -> list[Completion]:
    return [*map(Completion, ("log", "tags", "showdot")), *_transitions(session)]


def _saved_sessions(session: ShellSession) -> list[Completion]:
    return [Completion(name) for name in history_sessions.saved_names()]


SOURCES: dict[str, Callable[[ShellSession], list[Completion]]] = {
    "resource": _ids(*RESOURCES),
    "primitive": _ids("primitive"),
    "group": _ids("group"),
    "clone": _ids("clone", "master"),
    "node": _nodes,
    "id": _ids(),
    "shown": _shown,
    "property": _properties,
    "schema": _schemas,
    "shadow": _shadows,
    "file": _files,
    "document": _documents,
    "wizard": _wizards,
    "standard": _standards,
    "provider": _providers,
    "agent": _agents,
    "past-node": _past_nodes,
    "transition": _transitions,
    "transition-part": _transition_parts,
    "saved-session": _saved_sessions,
}
