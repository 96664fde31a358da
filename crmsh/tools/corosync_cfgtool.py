"""`corosync-cfgtool` for the native stack: print link status in Corosync's format, or reload the configuration."""

from __future__ import annotations

from crmd.client import Client
from crmsh.invocation.cib_selection import acting_user
from crmsh.invocation.tool_runner import Tool, ToolCall, run
from crmsh.tools.corosync_emulation import StackSnapshot, query_stack
from crmsh.tools.corosync_passthrough import exec_real_tool
from heartbeat.config.reload_diff import describe_reload
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.option_parser import REQUIRED, Option, UsageError
from manage.health.node_checks.link_status import Ring

TOOL = Tool(
    "corosync-cfgtool",
    "show the cluster links in Corosync's format",
    (
        Option("status", ("-s",), "print the status of this node's links; exit with 1 if any is faulty"),
        Option("nodes", ("-n",), "print the other members, each with its links"),
        Option("link", ("-i",), "show only the link with this number or local address", REQUIRED, "LINK"),
        Option("brief", ("-b",), "ignored: -s always prints one status line per link"),
        Option("address", ("-a",), "print the addresses of a node", REQUIRED, "ID"),
        Option("reload", ("-R",), "reload ha.cf and authkeys on all members"),
        Option("reopen", ("-L",), "ignored: there is no Corosync log to reopen"),
        Option("enable", ("-r",), "ignored: failed links are retried automatically"),
        Option("kill", ("-k",), "", REQUIRED, "ID"),
        Option("shutdown", ("-H",), ""),
        Option("force", ("--force",), ""),
        Option("version", ("-V", "--version"), "print the version"),
        Option("verbose", ("--verbose",), "ignored"),
        Option("help", ("-h", "--help"), "show this help"),
    ),
    formats=("text",),
    refused={"kill": "use 'stonith_admin --reboot NODE'", "shutdown": "use 'heartbeat stop'"},
)
_FAULTY = 1


def main(argv: list[str] | None = None) -> int:
    """Run the tool and return its exit code."""
    exec_real_tool(TOOL.name, argv)
    return run(TOOL, argv, _answer)


def _answer(call: ToolCall) -> int:
    given = call.given
    if not any(map(given.has, ("status", "nodes", "address", "reload"))):
        if given.has("reopen") or given.has("enable"):
            return exit_codes.OK
        raise UsageError("an option is required, such as -s to show the links")
    seen = query_stack()
    if given.has("reload"):
        with Client.connect(user=acting_user()) as client:
            call.print_text("".join(f"{line}\n" for line in (*reload_files(client), "Done")))
    elif given.has("address"):
        name = seen.name_of(given.get("address"))
        if not seen.addresses(name):
            raise Failure(
                exit_codes.ERROR,
                f"the address of {name} is not known: no heartbeat was received from it since this node started",
            )
        call.print_text(f"{' '.join(seen.addresses(name))}\n")
    elif given.has("nodes"):
        _print_nodes(call, seen)
    else:
        return _print_links(call, seen)
    return exit_codes.OK


def reload_files(client: Client) -> list[str]:
    """Reload the configuration files on all members, even without quorum. Raise Failure or ClientError on error."""
    done = client.change_files(None, force=True)
    if done.problems:
        raise Failure(exit_codes.ERROR, "the reload failed on some members", done.problems)
    return [
        "Reloading ha.cf and authkeys; this cluster does not use corosync.conf",
        *(f"{member.node}: {line}" for member in done.members for line in describe_reload(member.taken)),
    ]


def _chosen(call: ToolCall, seen: StackSnapshot) -> list[tuple[int, Ring]]:
    wanted = call.given.get("link")
    found = [(number, ring) for number, ring in enumerate(seen.rings) if wanted in ("", str(number), ring.address)]
    if wanted and not found:
        there = ", ".join(f"{number} ({ring.address})" for number, ring in enumerate(seen.rings))
        raise Failure(exit_codes.ERROR, f"there is no link '{wanted}'; available links: {there}")
    return found


def _print_links(call: ToolCall, seen: StackSnapshot) -> int:
    found = _chosen(call, seen)
    call.print_text(f"Local node ID {seen.own_id}\n")
    for number, ring in found:
        address, names = ring.address, ring.silent
        state = f"FAULTY: no heartbeats from {', '.join(names)}" if names else "active with no faults"
        # Corosync prints no spaces before the tabs, but ha_cluster_exporter needs them to find the links.
        call.print_text(f"RING ID {number}\n\tid \t= {address}\n\tstatus \t= ring {number} {state}\n")
    return _FAULTY if any(ring.silent for _, ring in found) else exit_codes.OK


def _print_nodes(call: ToolCall, seen: StackSnapshot) -> None:
    found, own = _chosen(call, seen), seen.status.node
    call.print_text(f"Local node ID {seen.own_id}, transport udpu\n")
    for name in (name for name in seen.members if name != own):
        call.print_text(f"nodeid: {seen.ids.get(name, '0')} reachable\n")
        for number, ring in found:
            ends = f"{ring.addresses.get(own, ring.address)}->{ring.addresses.get(name, name)}"
            call.print_text(f"   LINK: {number} udp ({ends}) enabled{'' if name in ring.silent else ' connected'}\n")
        call.print_text("\n")
