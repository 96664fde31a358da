"""Measurements beside a real peer: the same machine, the same run, the same resources; figures are ratios.

    .venv/bin/python -m bench.failover      power cut of the active node to address and page
    .venv/bin/python -m bench.engines       both engines beside the peer: failover, start, rest, a write
    .venv/bin/python -m bench.shortest      the same for an address alone, beside keepalived; false alarms
    .venv/bin/python -m bench.fencing       a fencing: from the loss to the agent, from its answer to the service
    .venv/bin/python -m bench.cold_start    three nodes from nothing to idle with a DC
    .venv/bin/python -m bench.scheduling    the policy engine on generated clusters
    .venv/bin/python -m bench.commands      start-up of the command line tools
    .venv/bin/python -m bench.shell         the shell beside crmsh
    .venv/bin/python -m bench.cib_writes    writes and queries of the CIB, ours alone
    .venv/bin/python -m bench.many          many resources: started, and at rest with their monitors
    .venv/bin/python -m bench.console       what the web console costs its node, ours alone
    .venv/bin/python -m bench.nodes         many nodes: their start, their rest, the loss of one
    .venv/bin/python -m bench.remote_nodes  remote nodes: connected, their services started, their member lost
    .venv/bin/python -m bench.bundle_monitor  a monitor of a small shell agent inside a podman bundle
    .venv/bin/python -m bench.memory        what the daemons of a node hold

The peer is Pacemaker with Corosync as Debian packages them (pacemaker, pacemaker-cli-utils, corosync,
resource-agents). Where they are missing, the peer's part is left out with the reason. The benches that start clusters
need root, as the lab does. What came of it is in docs/design/figures.md.
"""
