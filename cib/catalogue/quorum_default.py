"""The value of `no-quorum-policy` in a cluster that does not set it.

A partition without quorum need not stop its resources if the other partition halts its nodes before it takes over.
Stopping them would only turn a switch outage into downtime, and a stop that needs the network into a fencing.
"""

from cib.catalogue.effective_options import EffectiveOptions
from cib.catalogue.fence_agents import AUXILIARY_AGENTS, HALTING_AGENTS
from cib.values.xml_element_interface import Element


def halts_before_takeover(configuration: Element) -> bool:
    """Return whether a configuration's fence devices halt a lost node before any of its resources starts elsewhere.

    Another site takes over a ticket without fencing, and so does another node a resource that requires only quorum.
    """
    definitions = (each for tag in ("primitive", "template") for each in configuration.iter(tag))
    devices = [each for each in definitions if each.get("class") == "stonith"]
    agents = {each.get("type", "") for each in devices} - AUXILIARY_AGENTS
    if not agents or not agents <= HALTING_AGENTS or next(configuration.iter("rsc_ticket"), None) is not None:
        return False
    return not any(_avoids_halt(pair, devices) for pair in configuration.iter("nvpair"))


def _avoids_halt(pair: Element, devices: list[Element]) -> bool:
    name = pair.get("name")
    if name == "requires" and pair.get("value", "").lower() == "quorum":
        block = pair.getparent()
        return block is None or block.getparent() not in devices
    return name in ("network-fencing", "network_fencing")


def effective_quorum_policy(options: EffectiveOptions, *, halts_first: bool) -> str:
    """Return `no-quorum-policy` or its default. `halts_first` is the result of `halts_before_takeover`."""
    freezes = halts_first and options.flag("fencing-enabled") and options.flag("startup-fencing")
    return "freeze" if freezes and not options.is_set("no-quorum-policy") else options.word("no-quorum-policy")
