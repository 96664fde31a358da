"""What decides between two nodes that do not hear each other.

- `evidence`: what is found out of the absent node, as quorum needs it
- `messages`: what nodes and the arbiter say to each other
- `arbiter`: the third machine's core, which gives its vote to one of the two
- `vote`: a node's side of that
- `ping_node`: the addresses of ha.cf's `ping` and `ping_group` lines
- `heartbeat.quorum.state` has these together, as a node needs them
- `arbiter_daemon`, `arbiter_link`: the shells of the arbiter, and of a node that asks it
"""
