"""The messaging layer: heartbeats, authenticated links, agreed views, quorum inputs, and the supervisor of the node.

It knows nothing of resources. What it tells the controller is in `messages`; how the controller reaches it, in
`client`. `node.HeartbeatNode` is the core, `layer` what it shares with the one on Corosync, `command` the command
`heartbeat`. Its rooms, lower ones first:

    session       reliable, ordered messages between controllers
    supervision   the node's other daemons
    config        ha.cf and authkeys
    crypto        seals of datagrams and streams
    views         who is a member
    tiebreak      arbiter and ping nodes, for two nodes
    quorum        what a view may do
    network       sockets
    corosync      the second engine
    daemon        the process around the core
"""
