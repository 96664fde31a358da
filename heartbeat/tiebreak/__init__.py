"""Tiebreakers that decide which node of a two-node cluster continues after a network partition.

- `heartbeat.tiebreak.quorum_inputs`: the inputs to the quorum decision
- `heartbeat.tiebreak.messages`: the protocol between the nodes and the arbiter
- `heartbeat.tiebreak.arbiter`, `heartbeat.tiebreak.arbiter_daemon`: the arbiter's core and I/O shell
- `heartbeat.tiebreak.arbiter_vote`, `heartbeat.tiebreak.arbiter_link`: a node's core and socket for that protocol
- `heartbeat.tiebreak.ping_node`: the evaluation of ping replies

`heartbeat.quorum.state` combines them.
"""
