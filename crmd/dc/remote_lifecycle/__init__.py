"""The DC's reaction when a remote node joins, leaves or becomes unreachable, which starts or aborts transitions.

- `joins`: handling the messages that members relay from remote nodes
- `nodes`: applying the states of `crmd.dc.remote` to each decision, and running their deadlines
- `reachability`: having members ping nodes that were unreachable

See docs/design/remote-nodes.md.
"""
