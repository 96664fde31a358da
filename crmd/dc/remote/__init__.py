"""The DC's model of remote, guest and bundle nodes, which the execution of transitions uses.

- `session`: the link states of a node, and their transition table
- `states`: the state of a node at a decision, and the actions that each state blocks
- `transition_filter`: removing blocked actions from a transition graph
- `bundle_node_mapping`: translating between a bundle node and the executor of its host
- `action_routing`: storing the sessions, routing orders, and applying the results of connection resources

Code that starts or aborts transitions belongs in `crmd.dc.remote_lifecycle`. See docs/design/remote-nodes.md.
"""
