"""Build fence device definitions from user input, and test them locally before they are configured."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec import Struct

from cib.document import Document
from crmd.recorded.fencer_adapter import devices_of
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.checks.agents_check import CLUSTER_SUPPLIED_PARAMETERS, is_bmc_agent
from manage.configuration.language.word_splitting import quote
from manage.fencing.devices.fence_device_queries import run_locally
from manage.resources.agents.metadata import AgentMetadata, AgentParameter
from stonith.bmc_ownership import ownership_faults
from stonith.device import Device, is_same_node
from stonith.device_check import Checkup
from stonith.events import DevicesChanged
from stonith.host_mapping import format_host_map
from stonith.messages import DeviceAnswer

USUAL = ("ip", "username", "password")
"""Parameters to prompt for whenever an agent supports them, although few agents mark them as required."""
PLUG = "plug"
MONITOR = "op monitor interval=5min timeout=60s"
_TARGET_PARAMETERS = frozenset({"pcmk_host_map", "pcmk_host_list"})


class InvalidDeviceArgument(ValueError):
    """A fence device argument is malformed, or names an unknown parameter or node."""


class DeviceArguments(Struct):
    """The device parameters that the user supplied, for all nodes and for individual nodes."""

    common: dict[str, str]
    own: dict[str, dict[str, str]]
    """Node-specific parameters, by node name."""

    def value(self, node: str, name: str) -> str:
        """Return a parameter's value for a node, or an empty string if it is unset."""
        return self.own.get(node, {}).get(name) or self.common.get(name, "")


def parse_device_arguments(words: Sequence[str], nodes: Sequence[str], metadata: AgentMetadata) -> DeviceArguments:
    """Parse fence device arguments of the forms `NAME=VALUE` and `NODE:NAME=VALUE`. Raises `InvalidDeviceArgument`."""
    known = [parameter.name for parameter in metadata.parameters]
    given = DeviceArguments({}, {})
    for word in words:
        name, equals, value = word.partition("=")
        node, colon, own = name.rpartition(":")
        if not equals:
            raise InvalidDeviceArgument(f"'{word}': expected NAME=VALUE, or NODE:NAME=VALUE for one node")
        if own not in known and not own.startswith("pcmk_"):
            raise InvalidDeviceArgument(f"'{own}': {metadata.name} has no such parameter{did_you_mean(own, known)}")
        if not colon:
            given.common[own] = value
            continue
        found = next((each for each in nodes if is_same_node(each, node)), None)
        if found is None:
            raise InvalidDeviceArgument(f"'{word}': there is no node '{node}'{did_you_mean(node, list(nodes))}")
        given.own.setdefault(found, {})[own] = value
    if given.own and not is_bmc_agent(metadata) and (targets := sorted(_TARGET_PARAMETERS & set(given.common))):
        raise InvalidDeviceArgument(f"{targets[0]} cannot be combined with NODE:NAME=VALUE: use NODE:plug=NAME instead")
    return given


class MissingParameter(Struct, frozen=True):
    """A device parameter that has no value yet. `node` is empty if the parameter applies to all nodes."""

    name: str
    node: str
    text: str
    required: bool


def missing_parameters(metadata: AgentMetadata, nodes: Sequence[str], given: DeviceArguments) -> list[MissingParameter]:
    """Return the parameters that the user still has to supply, with address and credentials first."""
    own_address = is_bmc_agent(metadata)
    found: list[MissingParameter] = []
    for parameter in sorted(metadata.parameters, key=_prompt_order):
        needed = parameter.required and parameter.name not in CLUSTER_SUPPLIED_PARAMETERS
        if parameter.deprecated or not (needed or parameter.name in USUAL):
            continue
        about = parameter.short or parameter.name
        if own_address and parameter.name == "ip":
            found += [
                MissingParameter("ip", node, f"{about} (BMC of {node})", required=True)
                for node in nodes
                if not given.value(node, "ip")
            ]
        elif not given.common.get(parameter.name) and not all(given.value(node, parameter.name) for node in nodes):
            found.append(MissingParameter(parameter.name, "", about, needed))
    if not own_address and _TARGET_PARAMETERS.isdisjoint(given.common):
        found += [
            MissingParameter(
                PLUG, node, f"Plug or name of {node} on the fence device (default: {node})", required=False
            )
            for node in nodes
            if any(parameter.name == PLUG for parameter in metadata.parameters) and not given.value(node, PLUG)
        ]
    return found


def _prompt_order(parameter: AgentParameter) -> int:
    return USUAL.index(parameter.name) if parameter.name in USUAL else len(USUAL)


def plan_devices(agent: str, metadata: AgentMetadata, nodes: Sequence[str], given: DeviceArguments) -> list[Device]:
    """Return one device for all nodes, or one per node if the agent controls a BMC or more than the plug differs."""
    if is_bmc_agent(metadata):
        # A BMC ignores the target's name. Without a host list of one node, the device could reset the wrong node.
        return [
            Device(f"fence-{node}", agent, {**given.common, **given.own.get(node, {}), "pcmk_host_list": node})
            for node in nodes
        ]
    plugs = {node: given.own.get(node, {}).get(PLUG, "") or node for node in nodes}
    if all(set(given.own.get(node, ())) <= {PLUG} for node in nodes):
        return [Device("fencing", agent, _with_targets(given.common, plugs))]
    return [
        Device(f"fence-{node}", agent, _with_targets(given.common | given.own.get(node, {}), {node: plugs[node]}))
        for node in nodes
    ]


def _with_targets(given: Mapping[str, str], plugs: Mapping[str, str]) -> dict[str, str]:
    """Return the parameters of a device that fences each node through its plug."""
    # The fencer does not override a configured plug, so the device would switch that plug for every target.
    parameters = {name: value for name, value in given.items() if name != PLUG}
    if _TARGET_PARAMETERS.isdisjoint(parameters):
        named = any(plug != node for node, plug in plugs.items())
        parameters |= {"pcmk_host_map": format_host_map(plugs)} if named else {"pcmk_host_list": " ".join(plugs)}
    return parameters


def require_separate_bmcs(document: Document, made: Sequence[Device]) -> None:
    """Raise Failure if the new devices would use one BMC for several nodes, also together with configured devices."""
    names = {device.id for device in made}
    for fault in ownership_faults([*devices_of(document, concurrent=True).devices, *made]):
        if fault.device.id in names:
            raise Failure(exit_codes.CONFIG, f"cannot configure {fault.device.id}: {fault.text}")


def check_devices_locally(made: Sequence[Device], nodes: Sequence[str]) -> list[DeviceAnswer]:
    """Check from this node that the devices respond and can report each node's power status."""
    # A checkup skips the node that runs it. Pass no node name, so that this node's power status is queried too.
    checkup = Checkup(DevicesChanged(tuple(made)), "", nodes, ())
    run_locally(checkup)
    return list(checkup.answers.values())


def configuration_lines(made: Sequence[Device]) -> list[str]:
    """Return the crm lines that define the devices and enable fencing."""
    return [
        *(_primitive_line(device.id, device.agent, device.parameters) for device in made),
        "property stonith-enabled=true",
    ]


def _primitive_line(name: str, agent: str, parameters: Mapping[str, str]) -> str:
    given = " ".join(f"{each}={quote(value)}" for each, value in parameters.items() if value)
    return f"primitive {name} stonith:{agent} params {given} {MONITOR}"
