"""`pacemakerd`: report the version and features that agents and tools check, or stop the node."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cib.values.parameter_digests import FEATURE_SET
from crmsh.invocation.cib_selection import open_backend
from crmsh.invocation.tool_runner import Tool, ToolCall, need_own_process, run
from ipc import exit_codes
from ipc.lazy_import import on_demand
from ipc.version import VERSION
from manage.common.option_parser import FEATURES, FOLLOWED_RELEASE, REQUIRED, VERSION_LINE, Option, UsageError

if TYPE_CHECKING:
    from manage.nodes.joining import node_service_control
else:
    node_service_control = on_demand("manage.nodes.joining.node_service_control", preload=False)

TOOL = Tool(
    "pacemakerd",
    "compatibility command for scripts that call pacemakerd to query its features or to stop the node",
    (
        Option("features", ("-F", "--features"), "print the feature set and the supported features"),
        Option("shutdown", ("-S", "--shutdown"), "stop this node, as 'heartbeat stop' does"),
        Option("foreground", ("-f", "--foreground"), ""),
        Option("standby", ("-s", "--standby"), ""),
        Option("pid-file", ("-p", "--pid-file"), "ignored", REQUIRED, "FILE"),
    ),
    refused={
        "foreground": "run 'heartbeat start' to start this node",
        "standby": "to start this node in standby, set PCMK_node_start_state; see 'crm help manual node-options'",
    },
)


def main(argv: list[str] | None = None) -> int:
    """Run the tool and return its exit code."""
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    if call.given.has("features"):
        call.print_text(f"{VERSION_LINE} Supporting v{FEATURE_SET}: {' '.join(FEATURES)}\n")
        about = call.root.add(
            "pacemakerd", version=FOLLOWED_RELEASE, build=f"pacekeeper-{VERSION}", feature_set=FEATURE_SET
        )
        features = about.add("features")
        for feature in FEATURES:
            features.add("feature", feature)
    elif call.given.has("shutdown"):
        need_own_process()  # the pre-forked workers stop with the node
        open_backend().client()  # fail if the cluster is not running or a CIB file is selected
        node_service_control.stop()
    else:
        raise UsageError("this command does not start the cluster: run 'heartbeat start'")
    return exit_codes.OK
