"""Parse a fence agent's metadata for its supported actions and the parameter that names the target."""

from xml.etree import ElementTree

import msgspec

from cib.values.scalars import boolean_or, interval_ms_or

MAX_METADATA_BYTES = 1024 * 1024
"""The size limit for metadata. Larger output is rejected without being parsed."""
_POWER_TIMEOUT_MS_DEFAULT = 20_000
"""The default of the agents' common library."""


class MetadataError(ValueError):
    """A fence agent's metadata cannot be read. The message gives the reason."""


class FenceAgentMetadata(msgspec.Struct, frozen=True):
    """The parts of a fence agent's metadata that determine how it is called."""

    actions: tuple[str, ...]
    parameters: tuple[str, ...]
    on_is_unfencing: bool = False
    """Whether `on` restores a node's storage or network access.

    It is then used only for unfencing, never in a reboot.
    """
    on_target: bool = False
    """Whether `on` must run on the target itself. On another node it would install the target's key there."""
    reboot_method: str = ""
    """How the agent reboots by default: `onoff`, `cycle`, or an empty string if that is unknown."""
    is_status_authoritative: bool = False
    """Whether the agent declares that a node runs nowhere if `status` reports it as off."""
    power_timeout_ms: int = _POWER_TIMEOUT_MS_DEFAULT
    """The default of the agent's `power_timeout`."""
    power_wait_ms: int = 0
    """The default of the agent's `power_wait`."""

    def supports(self, action: str) -> bool:
        """Whether the agent lists `action`."""
        return action in self.actions

    @property
    def host_argument(self) -> str | None:
        """The parameter that names the target: `plug`, `port` in older agents, or None."""
        for name in ("plug", "port"):
            if name in self.parameters:
                return name
        return None


ASSUMED = FenceAgentMetadata(actions=("off", "reboot", "metadata"), parameters=("port",))
"""The metadata assumed if an agent's own cannot be read. It allows only off and reboot, since `on` may be unfencing."""
_UNFENCING = ("automatic", "required")


def parse_metadata(text: str) -> FenceAgentMetadata:
    """Parse the XML that a fence agent prints for its `metadata` action.

    Raises MetadataError if it is not resource agent metadata or lists no action. Source: the fence agent API
    (FenceAgentAPI.md) and the resource agent API's metadata format.
    """
    if len(text) > MAX_METADATA_BYTES:
        raise MetadataError(f"it is longer than {MAX_METADATA_BYTES} bytes")
    if "<!ENTITY" in text:
        raise MetadataError("the metadata declares XML entities, which are not allowed in fence agent metadata")
    try:
        root = ElementTree.fromstring(text.strip())
    except ElementTree.ParseError as error:
        raise MetadataError(f"it is not well-formed XML: {error}") from error
    if root.tag != "resource-agent":
        raise MetadataError(f"its root element is <{root.tag}>, expected <resource-agent>")
    actions = tuple(name for element in root.iterfind("actions/action") if (name := element.get("name")))
    parameters = tuple(name for element in root.iterfind("parameters/parameter") if (name := element.get("name")))
    if not actions:
        raise MetadataError("it lists no actions")
    on = root.findall("actions/action[@name='on']")
    return FenceAgentMetadata(
        actions,
        parameters,
        on_is_unfencing=any(_is_set(element.get(name)) for element in on for name in _UNFENCING),
        on_target=any(_is_set(element.get("on_target")) for element in on),
        reboot_method=_reboot_method(root, parameters),
        is_status_authoritative=root.find("actions/action[@name='status'][@authoritative='1']") is not None,
        power_timeout_ms=interval_ms_or(_default(root, "power_timeout"), _POWER_TIMEOUT_MS_DEFAULT),
        power_wait_ms=interval_ms_or(_default(root, "power_wait")),
    )


def _default(root: ElementTree.Element, parameter: str) -> str | None:
    content = root.find(f"parameters/parameter[@name='{parameter}']/content")
    return None if content is None else content.get("default", "")


def _reboot_method(root: ElementTree.Element, parameters: tuple[str, ...]) -> str:
    """Return the default `method`. Without that parameter, the agents' common library switches off and then on."""
    if (method := _default(root, "method")) is not None:
        return method
    return "onoff" if "power_wait" in parameters else ""


def _is_set(flag: str | None) -> bool:
    """Return whether an unfencing flag in a fence agent's metadata is true.

    An invalid value is treated as true, which is the safe choice. At worst, a fenced node stays off instead of being
    powered on again.
    """
    return flag is not None and boolean_or(flag, default=True)
