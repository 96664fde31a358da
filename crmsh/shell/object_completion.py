"""Completion inside object definitions. The grammar gives the token types; the CIB and agents give the values."""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from cib.catalogue.bundle_options import BUNDLE_OPTIONS
from cib.catalogue.cluster_options import OPTION_BY_NAME
from cib.catalogue.operation_attributes import OPERATION_ATTRIBUTES
from cib.catalogue.option_definition import Setting
from cib.catalogue.resource_meta import CLONE_META, RESOURCE_META
from crmsh.levels.framework.command_framework import Completion, ShellSession
from crmsh.shell.completion_sources import REQUIRED, source
from manage.configuration.editing.sections import CONTAINERS
from manage.configuration.language.agent_names import find_agent
from manage.configuration.language.constraint_parsing import ACTIONS, ROLES
from manage.configuration.language.grammar_terminals import literals
from manage.configuration.language.parse import expectation
from manage.configuration.language.word_splitting import Word
from manage.resources.agents.metadata import AgentMetadata, read_metadata

AskAgent = Callable[[str, str, str], AgentMetadata | None]


def object_candidates(session: ShellSession, words: list[Word], current: Word) -> list[Completion]:
    """Return the completions that can follow `words`, which start with an object keyword."""
    texts = [word.text for word in words]
    if "=" in current.text:
        return _value_candidates(session, texts[0].lower(), texts, current.text)
    expected = expectation(words)
    if expected is None:
        return []
    # A parameter set may start with a score, but offering scores there would clutter the list of parameters.
    terminals = [name for name in expected.terminals if name != "SCORE" or _block(texts) in ("", "rule")]
    found = [Completion(word, "keyword") for word in literals(terminals)]
    accepted = set(expected.terminals)
    if "RESOURCE" in accepted:
        is_container = expected.keyword in CONTAINERS
        found += _free_members(session, expected.keyword, texts) if is_container else source(session, "resource")
    if "MEMBER" in accepted or "MONITORED" in accepted or "OBJECT" in accepted:
        found += source(session, "resource")
        found += _member_suffixes(expected.keyword, current.text)
    if "NODE_NAME" in accepted and expected.keyword != "node":
        found += source(session, "node")
    if "AGENT" in accepted:
        found += source(session, "agent")
    if "TEMPLATE" in accepted:
        found += [Completion(f"@{name}", "template") for name in session.copy.names("template")]
    if "OPERATION_NAME" in accepted:
        found += [
            Completion(name) for name in ("monitor", "start", "stop", "promote", "demote", "migrate_to", "migrate_from")
        ]
    if "ROLE_NAME" in accepted:
        found += [Completion(name, "role") for name in session.copy.names("acl_role")]
    if "DEVICES" in accepted:
        found += [Completion(e.get("id", "")) for e in session.copy.objects() if e.get("class") == "stonith"]
    if "FENCING_TARGET" in accepted:
        found += [Completion(f"{name}:") for name in session.copy.all_node_names()]
    if "OPTION" in accepted:
        # A bundle may have several mappings, each with the same names.
        begins = max((at for at, text in enumerate(texts) if text in BUNDLE_OPTIONS), default=0)
        given = {text.partition("=")[0] for text in texts[begins if expected.keyword == "bundle" else 0 :]}
        options = known_options(session, expected.keyword, texts)
        found += [Completion(f"{option.name}=", option.short) for option in options if option.name not in given]
    return found


def _member_suffixes(keyword: str, text: str) -> list[Completion]:
    """Complete the action or role after `RESOURCE:` in a constraint."""
    name, colon, _ = text.partition(":")
    if not colon:
        return []
    return [Completion(f"{name}:{mark}") for mark in (ACTIONS if keyword == "order" else ROLES[:4])]


def _free_members(session: ShellSession, keyword: str, texts: list[str]) -> list[Completion]:
    """Return the resources that can still be added to a group, clone or bundle."""
    tags = ("primitive",) if keyword in ("group", "bundle") else ("primitive", "group")
    found = []
    for element in session.copy.objects():
        parent = element.getparent()
        inside = parent is not None and parent.tag in CONTAINERS
        if element.tag in tags and not inside and element.get("id") not in texts:
            found.append(Completion(element.get("id", ""), str(element.tag)))
    return found


def _block(texts: list[str]) -> str:
    """Return the keyword of the clause being typed, such as `params` or `op`, or ""."""
    for text in reversed(texts[1:]):
        if text.lower() in ("params", "meta", "op", "utilization", "attributes", "op_params", "op_meta", "rule"):
            return text.lower()
    return ""


class KnownOption(Struct, frozen=True):
    """A parameter or attribute name that completion can offer before `=`."""

    name: str
    text: str = ""
    """The option's description."""
    default: str = ""
    required: bool = False
    values: tuple[str, ...] = ()

    @property
    def short(self) -> str:
        """The short description shown in the completion menu."""
        return (REQUIRED if self.required else "") + (self.text or (f"default {self.default}" if self.default else ""))

    @property
    def sentence(self) -> str:
        """The full description, including the default and the allowed values."""
        facts = ["required"] if self.required else []
        facts += [f"default {self.default}"] if self.default else []
        facts += [f"one of {', '.join(self.values)}"] if self.values else []
        return f"{self.name}: {self.text}" + (f" ({'; '.join(facts)})" if facts else "")


def known_options(
    session: ShellSession, keyword: str, texts: list[str], ask: AskAgent | None = None
) -> list[KnownOption]:
    """Return the options that are valid after the given words. `ask` reads an agent's metadata."""
    block = _block(texts)
    if keyword == "bundle":
        return [_option_from_setting(setting) for setting in _bundle_settings(texts)]
    if keyword == "property":
        return [_option_from_setting(option, name) for name, option in OPTION_BY_NAME.items() if not option.private]
    if keyword == "rsc_defaults":
        return [_option_from_setting(setting) for setting in RESOURCE_META]
    if keyword == "op_defaults" or block == "op":
        return [_option_from_setting(setting) for setting in OPERATION_ATTRIBUTES]
    if keyword in ("primitive", "rsc_template", "group", "clone") and block == "meta":
        return [
            _option_from_setting(setting) for setting in (*(CLONE_META if keyword == "clone" else ()), *RESOURCE_META)
        ]
    if keyword in ("primitive", "rsc_template") and block in ("", "params"):
        return _parameters(session, texts, ask)
    if keyword == "order":
        return [
            KnownOption("symmetrical", "whether the resources stop in reverse order", "true", values=("true", "false"))
        ]
    return []


def _bundle_settings(texts: list[str]) -> tuple[Setting, ...]:
    parts = {**BUNDLE_OPTIONS, "meta": RESOURCE_META}
    return next((parts[text.lower()] for text in reversed(texts[2:]) if text.lower() in parts), ())


def _option_from_setting(setting: Setting, name: str = "") -> KnownOption:
    values = setting.words or _values_of_kind(setting.kind)
    return KnownOption(name or setting.name, setting.short, setting.default, values=values)


def _parameters(session: ShellSession, texts: list[str], ask: AskAgent | None) -> list[KnownOption]:
    """Return the parameters of the agent named in the line."""
    if len(texts) < 3:
        return []
    try:
        if texts[2].startswith("@"):
            template = session.copy.find(texts[2][1:])
            if template is None:
                return []
            standard, provider, kind = (template.get(n, "") for n in ("class", "provider", "type"))
        else:
            agent = find_agent(texts[2])
            standard, provider, kind = agent.standard, agent.provider, agent.type
    except ValueError:
        return []
    metadata = (ask or read_metadata)(standard, provider, kind)
    return [] if metadata is None else [
        KnownOption(p.name, p.short or p.kind, p.default, p.required, p.values or _values_of_kind(p.kind))
        for p in metadata.parameters
    ]  # fmt: skip


def _values_of_kind(kind: str) -> tuple[str, ...]:
    return ("true", "false") if kind == "boolean" else ()


_USUAL = {"timeout": ("20s", "30s", "60s", "120s"), "interval": ("10s", "20s", "30s", "60s")}
"""Common durations to suggest."""


def _value_candidates(session: ShellSession, keyword: str, texts: list[str], text: str) -> list[Completion]:
    name = text.partition("=")[0]
    bare = name.removeprefix("$")
    option = next((option for option in known_options(session, keyword, texts) if option.name == bare), None)
    values = (option.values if option is not None else ()) or _USUAL.get(bare, ())
    return [Completion(f"{name}={value}") for value in values]
