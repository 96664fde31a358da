"""The demo's command line: runs the scenario, prints the results, and leaves the cluster running on request."""

import argparse
import os
import sys
from contextlib import closing

import msgspec

from ipc.files.descriptors import redirect_to_null
from lab.demo.cluster import TIMEOUTS, DemoCluster
from lab.demo.control import ControlServer
from lab.demo.interrupts import Interrupts
from lab.demo.invocation import program
from lab.demo.lifecycle import console_advice, option_parser, print_line, run_with_cluster
from lab.demo.scenario import Demo, run_demo
from lab.kept import usage
from lab.namespaces.node import LabError

NODES = ("node1.example.com", "node2.example.com", "node3.example.com")
_POLL_S = 0.1


def main(interrupts: Interrupts) -> int:
    """Run the demo. Return 0 on success, 130 if interrupted, and 1 on failure."""
    options = _options()
    say = (lambda line: None) if options.json else print_line
    kept_pipe = _continue_in_child(interrupts) if options.keep else None

    def demonstrate(cluster: DemoCluster) -> None:
        story = run_demo(cluster, say, interrupts.check)
        interrupts.check()
        if options.json:
            print_line(as_json(story))
        if cluster.double_mounts():
            raise LabError("the shared disk was mounted twice: " + cluster.double_mounts()[0])
        if kept_pipe is None:
            say(f"\nTo try a cluster like this one yourself, run: {program()} playground")
        else:
            _keep(cluster, options, kept_pipe, interrupts)

    return run_with_cluster(options, NODES, interrupts, say, demonstrate)


def _options() -> argparse.Namespace:
    parser = option_parser("demo", "Demonstrate fencing, failover and failback with three nodes on this machine.")
    parser.add_argument(
        "--json", action="store_true", help="print the results as one JSON object, without progress messages"
    )
    parser.add_argument(
        "--keep", action="store_true", help=f"leave the cluster running afterwards; manage it with '{program()} lab'"
    )
    return parser.parse_args()


def _continue_in_child(interrupts: Interrupts) -> int:
    """Fork, because the cluster's owner must outlive the command. Call this before any thread is started.

    The child gets a pipe, and the parent exits with 0 when the child writes to it. Otherwise, the parent exits with the
    child's status.
    """
    reader, writer = os.pipe()
    if not (child := os.fork()):
        interrupts.handle_in_this_process()
        os.close(reader)
        return writer
    os.close(writer)
    interrupts.forward_to(child)
    sys.exit(0 if os.read(reader, 1) else os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))


def _keep(cluster: DemoCluster, options: argparse.Namespace, kept_pipe: int, interrupts: Interrupts) -> None:
    """Detach from the terminal, and serve `lab` commands until one stops the cluster."""
    with closing(ControlServer(cluster)) as control:
        stream = sys.stderr if options.json else sys.stdout
        advice = console_advice(cluster, cluster.nodes[0], f"{program()} lab")
        interrupts.check()
        stream.write(f"\nThe cluster is still running, and serves {cluster.url}.\n{usage()}\n{advice}\n")
        stream.flush()
        os.setsid()
        redirect_to_null(0, 1, 2)
        os.write(kept_pipe, b"\n")
        while not control.stop_requested.wait(_POLL_S):
            interrupts.check()


def as_json(story: Demo) -> str:
    """Format the results as a JSON object with the keys `moves`, `moments` and `timeouts`."""
    timeouts = {"keepalive_ms": TIMEOUTS.keepalive_ms, "deadtime_ms": TIMEOUTS.deadtime_ms}
    return msgspec.json.encode({"moves": story.moves, "moments": story.moments, "timeouts": timeouts}).decode()
