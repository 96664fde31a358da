"""Fencing, which ensures that a lost node is down before its resources start elsewhere.

`stonith.fencer` is the pure core, and `stonith.events` defines its events and effects. A request passes through:

- `stonith.request_admission`: rejecting the request, or assigning it to a job
- `stonith.fencing_job`, `stonith.job_queue`: the state of one target's fencing, and when it may start
- `stonith.job_runner`: taking the job through the following stages, or withdrawing it (`stonith.membership`)
- `stonith.device_search`: finding the devices that can fence the target
- `stonith.topology`, `stonith.fencing_plan`: ordering the devices into alternatives
- `stonith.fencing_delays`, `stonith.rejoin_wait`, `stonith.fence_race`: waiting for the delays, a rejoin and the lease
- `stonith.attempt_runner`, `stonith.fencing_attempt`, `stonith.agent_call_queue`: running the agents of one alternative
- `stonith.request_forwarder`: asking the other members in turn
- `stonith.watchdog_fallback`, `stonith.watchdog_fencing`: waiting for the target's watchdog as a last resort
- `stonith.job_reporter`, `stonith.history`: replying to the requesters, and sharing the result with all nodes

`stonith.power_watch` polls the power status, to bar wrong devices and to recognise a node that is switched off.
`stonith.timeline` calculates how long these steps take.

docs/design/fencing.md describes the protocol, the timeouts and the safety argument.
"""
