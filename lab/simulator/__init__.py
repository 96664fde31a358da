"""A deterministic cluster simulator that runs the daemons' real cores in one process on virtual time.

A seed determines every fault and delay, so a run replays exactly. `cluster.SimulatedCluster` builds a cluster, and
`observer.StatusRecorder` receives its events. See docs/design/simulator.md.
"""
