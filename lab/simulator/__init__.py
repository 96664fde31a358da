"""The deterministic simulator: N nodes in one process, virtual time, every fault from one seed.

It is a second shell over the very cores that the daemons run: `heartbeat.node.HeartbeatNode`,
`crmd.controller.Controller`, `lrmd.executor.Executor` and the policy engine. A seed replays exactly.

- `world`: virtual time, the queue of what happens next, chance, the trace
- `process`: a process that can be paused and killed, its timers, its connections
- `network`: datagrams and streams that are late, lost, doubled, reordered and cut
- `disk`: what is written, what of it was synced, what a power cut leaves
- `machine`: one node: power, processes, disk, resources
- `supervisor`, `layer`, `messaging`, `controller`, `executor`: the three daemons' shells
- `corosync`: a played Corosync, and the second engine on it
- `tempo`: how long things take
- `agents`: simulated resources and fence devices
- `third_party`: what decides between two nodes
- `power`: the switch behind every fence device
- `clients`: the people and programs that use the cluster
- `histories`: clients that write and read at the same time, and note down what they are told
- `private_notes`: agents that keep a position in a private attribute
- `scenario`: what a seed means: cluster, configuration, workload, faults; `faults`: what each kind does
- `coincidences`: faults that wait for the moment of another one
- `storm`: one burst of faults after the other; `hits`: counts its faults; `coverage`: what it reached
- `combined`: seeds that draw all features independently; `campaign`: runs them and keeps the counts
- `invariants`: the promises together; `promises`: each kind of them
- `runner`: runs seeds and says what was reached
- `stage`, `played`: a cluster whose history a test plays, with a messaging layer that does what it is told
- `broken`, `unprepared`, `overhasty`, `biased`: cores with a defect, which a run must catch
- `mutations`: looks for seeds that show one wrong line in a core

docs/design/simulator.md says what is checked, what a seed is made of, and what to do when one fails.
"""
