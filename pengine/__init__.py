"""The scheduler: computes from the CIB where each resource should run and which actions are needed.

`pengine.scheduler.schedule` runs the stages in order. Each subpackage imports only from those listed before it:

- `pengine.document`: the CIB as typed values. Later stages never see XML.
- `pengine.working_set`: the nodes, resources and actions of one scheduler run.
- `pengine.status`: the current state of nodes and resources, including failures.
- `pengine.placement`: constraints and scores, which determine each resource's node and role.
- `pengine.transition`: actions, their ordering, and the transition graph.
- `pengine.explain`: the reasons for placements and actions.
- `pengine.simulation`: simulated execution of a transition.
- `pengine.incremental`: optimisations that skip resources that are already in the desired state.
- `pengine.causes`: root cause analysis for incidents.

`pengine.unpack` parses the input, and `pengine.graph` defines the output. The controller runs `pengine.worker` in a
long-lived process and exchanges the messages of `pengine.wire` with it.

Semantics and terminology follow Pacemaker, so its manual applies.
"""
