"""Restrictions for a tool that the host's executor runs on behalf of a bundle container.

The tool runs as root on the host, so it accepts only the options listed here. None of them accesses a file or runs an
agent. The controller limits what the tool may read and change in the cluster, as it does for remote nodes.
"""

from __future__ import annotations

import os

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.option_parser import Option, Parsed

_EVERYWHERE = "--output-as --verbose --version --help --quiet"
_ATTRIBUTES = (
    "--name --pattern --promotion --query --update --delete --node --type --lifetime --set-name --id --default "
    "--utilization --score --wait --resource --operation --interval"
)
PERMITTED = {
    "crm_attribute": _ATTRIBUTES,
    "crm_master": _ATTRIBUTES,
    "crm_failcount": _ATTRIBUTES,
    "attrd_updater": "--name --update --update-both --update-delay --query --delete --refresh --delay --set --node "
    "--all --lifetime --private --wait --utilization -S",
    "crm_node": "--name --cluster-id --list --partition --quorum --name-for-id --corosync",
    "crm_resource": "--list --list-raw --list-operations --list-all-operations --query-xml --query-xml-raw --locate "
    "--constraints --stack --why --get-parameter --cleanup --refresh --resource --node --meta --utilization "
    "--operation --interval --timeout",
    "crm_mon": "--one-shot --include --exclude --node --resource --group-by-node --inactive --failcounts --operations "
    "--timing-details --tickets --fence-history --neg-locations --show-node-attributes --hide-headers --show-detail "
    "--show-description --brief --pending --simple-status --as-xml",
    "cibadmin": "--query --md5-sum --md5-sum-versioned --xml-text --xml-pipe --timeout --scope --xpath --no-children "
    "--node-path --local --sync-call",
}
_OF_NODES = ("nodes", "status", "reboot", "forever")


def confine(tool: str, options: tuple[Option, ...], given: Parsed, node: str) -> None:
    """Restrict a tool that runs inside a bundle.

    Make `node` its default node, and raise Failure for an option that is not allowed there.
    """
    allowed = {*_EVERYWHERE.split(), *PERMITTED.get(tool, "").split()}
    for option in options:
        if given.has(option.key) and allowed.isdisjoint(option.names):
            raise _refused(max(option.names, key=len))
    if tool == "crm_mon":
        given.given.append((next(each.key for each in options if "--one-shot" in each.names), ""))
    if tool not in ("crm_attribute", "crm_master", "crm_failcount", "attrd_updater"):
        return
    of_node = tool != "crm_attribute" or _is_of_node(given)
    for_host = os.environ.get("OCF_RESKEY_CRM_meta_container_attribute_target") == "host"  # noqa: SIM112
    if of_node and not given.get("node") and (tool == "crm_failcount" or not for_host):
        given.given.append(("node", node))


def _is_of_node(given: Parsed) -> bool:
    if given.has("type"):
        return given.get("type") in _OF_NODES
    return any(given.get(key) for key in ("lifetime", "node", "pattern")) or any(
        given.has(key) for key in ("promotion", "utilization")
    )


def _refused(what: str) -> Failure:
    return Failure(
        exit_codes.INSUFFICIENT_PRIVILEGES, f"{what} is not permitted in a bundle: run the command on a cluster node"
    )
