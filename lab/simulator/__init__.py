"""A deterministic cluster simulator that runs the daemons' real cores in one process on virtual time.

A seed determines every fault and delay, so a run replays exactly. `cluster.SimulatedCluster` builds a cluster,
`observer.StatusRecorder` receives its events, and `runner.run_seed` runs one seed. See docs/design/simulator.md.
"""
