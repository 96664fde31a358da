"""Extracts the reload action, the advice, and the reloadable, private and unique parameters from an agent's meta-data.

The controller records the parameters as `op-force-restart` and `op-secure-params`. An OCF 1.1 agent has the action
`reload-agent` and marks parameters as `reloadable`. If an OCF 1.0 agent has the action `reload`, every parameter that
is not `unique` is reloadable. In OCF 1.1, `reload` reloads the service itself and is unrelated to parameters.

Source: OCF resource agent API 1.0 and 1.1; Pacemaker Explained, "Reloading an Agent After a Definition Change".
"""

import math
from xml.etree import ElementTree

import msgspec

from ipc.operation_advice import INTERVAL, PROMOTED_INTERVAL, format_advice
from ipc.text.integer_parsing import is_number
from lrmd.action_types import RELOADS
from lrmd.messages import AgentTraits
from ocf.lib.durations import parse_seconds

LEGACY_RELOAD = "reload"
RELOAD = "reload-agent"

NEED_TRAITS = RELOADS | {"start", "monitor", "promote", "demote", "notify", "migrate_to", "migrate_from"}
"""Actions whose results are recorded with the restart and secure digests."""

_SECRETS_BY_CUSTOM = ("password", "passwd", "user")
"""Parameter names that are treated as secret if the agent marks none as private."""
_OCF_1_1 = (1, 1)
_TRUE = frozenset({"1", "true", "yes", "on", "y"})


class InvalidMetadata(ValueError):
    """An agent's output is not valid meta-data."""


class ParsedMetadata(msgspec.Struct, frozen=True):
    """The parts of an agent's meta-data that the executor uses.

    These are the non-reloadable and private parameters, and the name of the reload action, which is empty if there is
    none.
    """

    traits: AgentTraits
    reload: str = ""
    reloads_service: bool = False
    """Whether the agent advertises the action `reload`."""


def describe(metadata: str) -> ParsedMetadata:
    """Parse an agent's meta-data, or raise `InvalidMetadata`. Parameters are listed in reverse document order."""
    try:
        root = ElementTree.fromstring(metadata)
    except ElementTree.ParseError as error:
        raise InvalidMetadata(f"the meta-data is not XML: {error}") from error
    if root.tag != "resource-agent":
        raise InvalidMetadata(f"the meta-data has the root element {root.tag!r}; expected resource-agent")
    is_modern = _version(root.findtext("version") or "") >= _OCF_1_1
    actions = {action.get("name") for action in root.iter("action")}
    parameters = [each for each in reversed(list(root.iter("parameter"))) if each.get("name")]
    reload = RELOAD if RELOAD in actions else LEGACY_RELOAD if LEGACY_RELOAD in actions and not is_modern else ""
    restart: tuple[str, ...] | None = None
    if reload == RELOAD:
        restart = tuple(_name(each) for each in parameters if not _is_set(each, "reloadable"))
    elif reload:
        restart = tuple(_name(each) for each in parameters if _is_set(each, "unique"))
    private = tuple(_name(each) for each in parameters if _is_set(each, "private"))
    if not private:
        private = tuple(_name(each) for each in parameters if _name(each) in _SECRETS_BY_CUSTOM)
    unique = tuple(_name(each) for each in parameters if _is_set(each, "unique") or each.get("unique-group"))
    traits = AgentTraits(restart, private, unique or msgspec.UNSET, _advice(root, reload))
    return ParsedMetadata(traits, reload, "reload" in actions)


def _advice(root: ElementTree.Element, reload: str) -> str:
    """Return the longest timeout of each action, and the first interval of each role's basic monitor."""
    advice: dict[str, int] = {}
    for action in root.iter("action"):
        name = action.get("name", "")
        advice[name] = max(advice.get(name, 0), _seconds(action, "timeout"))
        if name == "monitor" and action.get("depth", "0") == "0" and (interval := _seconds(action, "interval")):
            is_promoted = action.get("role", "").lower() in ("promoted", "master")
            advice.setdefault(PROMOTED_INTERVAL if is_promoted else INTERVAL, interval)
    return format_advice({**advice, RELOAD: advice.get(reload, 0) if reload else 0})


def _seconds(action: ElementTree.Element, attribute: str) -> int:
    return math.ceil(parse_seconds(action.get(attribute, "").strip().lower()) or 0)


def _name(parameter: ElementTree.Element) -> str:
    return parameter.get("name", "")


def _is_set(parameter: ElementTree.Element, attribute: str) -> bool:
    return parameter.get(attribute, "").lower() in _TRUE


def _version(text: str) -> tuple[int, ...]:
    """Parse a version such as `1.1`. An invalid version sorts before all others."""
    parts = text.strip().split(".")
    return tuple(int(part) for part in parts) if all(is_number(part) for part in parts) else ()
