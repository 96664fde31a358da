"""The messaging layer: heartbeats, authenticated links, membership, quorum and supervision of the node's daemons.

This package has no knowledge of resources. `messages` defines its interface to the controller, and `client` connects to
it. `node.HeartbeatNode` is the core of the native stack, and `command` implements the `heartbeat` command.

Subpackages, from the lowest layer to the highest:

- session: reliable, ordered messages between controllers
- supervision: starting, restarting and stopping the node's other daemons
- config: ha.cf, authkeys and corosync.conf
- crypto: authentication and encryption of datagrams and streams
- identity: admission of new incarnations, which may come from a copied or restored disk
- views: failure detection and agreement on the membership
- tiebreak: the arbiter and ping nodes of two-node clusters
- quorum: vote counting and watchdog self-fencing
- network: sockets
- corosync: the Corosync cluster stack
- daemon: the I/O shell around the cores
"""
