"""Parameters that every fence device accepts in addition to those of its agent.

Source: Pacemaker Explained, "Special Meta-Attributes for Fencing Resources".
"""

from __future__ import annotations

from cib.catalogue.option_definition import Setting

_ACTIONS = dict.fromkeys(("reboot", "off", "on"), "60s") | dict.fromkeys(("list", "monitor", "status"), "20s")
"""The default timeout of each fence agent action."""
DEVICE_PARAMETERS = (
    Setting(
        "pcmk_host_list",
        "string",
        "",
        "Lists the nodes that the device can fence",
        "Separate the names with spaces or commas. If neither this parameter nor pcmk_host_map is set, "
        "the cluster queries the device.",
    ),
    Setting(
        "pcmk_host_map",
        "string",
        "",
        "Maps node names to the device's ports or outlets",
        "For example, node1:1;node2:2,3 uses outlet 1 for node1, and outlets 2 and 3 for node2.",
    ),
    Setting(
        "pcmk_host_check",
        "select",
        "dynamic-list",
        "Selects how the cluster determines which nodes the device can fence",
        words=("dynamic-list", "static-list", "status", "none"),
    ),
    Setting(
        "pcmk_host_argument",
        "string",
        "port",
        "Names the agent parameter that receives the target node",
        "With the value 'none', the target node is not passed to the agent.",
        advanced=True,
    ),
    Setting(
        "pcmk_delay_base",
        "string",
        "0s",
        "Sets a fixed delay before a node is fenced",
        "Give one duration, or a duration for each target, such as node1:0s;node2:5s.",
    ),
    Setting("pcmk_delay_max", "duration", "0s", "Sets the maximum random delay before a node is fenced"),
    Setting(
        "pcmk_action_limit", "integer", "1", "Limits the number of concurrent actions on the device (-1 means no limit)"
    ),
    *(
        setting
        for action, limit in _ACTIONS.items()
        for setting in (
            Setting(
                f"pcmk_{action}_action",
                "string",
                action,
                f"Names the agent action to run for '{action}'",
                advanced=True,
            ),
            Setting(
                f"pcmk_{action}_timeout",
                "duration",
                limit,
                f"Sets the timeout of the '{action}' action",
                advanced=True,
            ),
            Setting(
                f"pcmk_{action}_retries",
                "integer",
                "2",
                f"Limits the number of attempts of the '{action}' action",
                advanced=True,
            ),
        )
    ),
)
