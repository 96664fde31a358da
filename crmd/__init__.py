"""The controller of a node. All of them keep the CIB alike, and one, the DC, has the cluster do its work.

`controller.Controller` is the core: events in, effects out. It has two owners: `local_member`, which is always there,
and `dc_term`, for as long as this node is DC. Both are made of parts, each of which can be built alone. Each puts what
it asks for into an outbox (`outbox`), and the controller gives that to the part or the process that does it.

    what happened                   who deals with it
    a view came, a node left        local_member, member.membership, then dc.register
    a DC is to be chosen            member.election; member.accepted_dc says whom this node obeys
    the DC's orders, their results  member.local_executor, then dc.results
    something is to be done         dc.execution, dc.fencing_orders
    a remote machine answers or not member.connections, then dc.remote
    a tool asks                     serving.requests; for what only the DC can do, dc.tool_requests
    a private attribute changes     serving.private_requests, dc.private_changes, member.private_attributes
    the CIB changed                 local_replica
    a drill's command has died      dc.drill_watch, by what drill_mark says
    this node is to stop            leaving, member.shutdown
    the DC's term begins or ends    dc_term
    a timer fired                   timers says whose it is

Its rooms, lower ones first:

    alerts          telling programs what happens
    incidents       what went wrong, and how long services were away
    recorded        what it reads from the CIB and writes there
    remote_access   clients on other machines
    member          this node as one of the cluster's
    dc              what the DC does
    classic         ha.cf and haresources taken over
    serving         tools on this node
    daemon          the process around the core

`messages` is what tools ask and `client` how; `peer_messages` is what controllers tell each other.
"""
