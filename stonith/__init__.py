"""Fencing, which ensures that a lost node is down before its resources start elsewhere.

`stonith.fencer` is the pure core, and `stonith.events` defines its events and effects. A request passes through:

- `stonith.fencing_job`: the state of one target's fencing
- `stonith.device_search`: finding the devices that can fence the target
- `stonith.topology`, `stonith.fencing_plan`: ordering the devices into alternatives
- `stonith.fencing_delays`, `stonith.rejoin_wait`, `stonith.fence_race`: waiting for the delays, a rejoin and the lease
- `stonith.attempt_runner`, `stonith.fencing_attempt`, `stonith.agent_call_queue`: running the agents of one alternative
- `stonith.watchdog_fencing`: waiting for the target's watchdog as a last resort
- `stonith.history`: sharing the result with all nodes

`stonith.power_watch` polls the power status, to bar wrong devices and to recognise a node that is switched off.
`stonith.timeline` calculates how long these steps take.

docs/design/fencing.md describes the protocol, the timeouts and the safety argument.
"""
