"""Parameters that every fence device accepts in addition to those of its agent.

Source: Pacemaker Explained, "Special Meta-Attributes for Fencing Resources".
"""

from __future__ import annotations

from cib.catalogue.setting import Setting

_ACTIONS = dict.fromkeys(("reboot", "off", "on"), "60s") | dict.fromkeys(("list", "monitor", "status"), "20s")
"""The default timeout of each fence agent action."""
DEVICE_PARAMETERS = (
    Setting(
        "pcmk_host_list",
        "string",
        "",
        "The nodes that the device can fence",
        "Names, separated by blanks or commas. Unless it or pcmk_host_map is set, the device is asked.",
    ),
    Setting(
        "pcmk_host_map",
        "string",
        "",
        "What the device calls the nodes",
        "For example node1:1;node2:2,3 for the outlets 1, and 2 with 3.",
    ),
    Setting(
        "pcmk_host_check",
        "select",
        "dynamic-list",
        "How it is found out which nodes the device can fence",
        words=("dynamic-list", "static-list", "status", "none"),
    ),
    Setting(
        "pcmk_host_argument",
        "string",
        "port",
        "The agent's parameter for the node",
        "none: the agent is not told a node.",
        advanced=True,
    ),
    Setting(
        "pcmk_delay_base",
        "string",
        "0s",
        "How long to wait before a node is fenced",
        "A duration, or one for each node, such as node1:0s;node2:5s.",
    ),
    Setting("pcmk_delay_max", "duration", "0s", "Up to how long to wait, at random, before a node is fenced"),
    Setting("pcmk_action_limit", "integer", "1", "How many actions the device takes at the same time (-1: any number)"),
    *(
        setting
        for action, limit in _ACTIONS.items()
        for setting in (
            Setting(f"pcmk_{action}_action", "string", action, f"What the agent calls '{action}'", advanced=True),
            Setting(
                f"pcmk_{action}_timeout",
                "duration",
                limit,
                f"How long '{action}' may take",
                advanced=True,
            ),
            Setting(f"pcmk_{action}_retries", "integer", "2", f"How often '{action}' is tried", advanced=True),
        )
    ),
)
