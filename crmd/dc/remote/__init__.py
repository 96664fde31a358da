"""The DC's handling of remote, guest and bundle nodes. See docs/design/remote-nodes.md.

Pure modules:

    session       the link states of a node, and their transition table
    states        the state of a node at a decision, and the actions that each state blocks
    transition_filter  removes blocked actions from a transition graph
    containers    translates between a bundle node and the executor of its host

Modules that write the CIB, send messages or set timers:

    routes        stores the sessions, routes orders, and applies the results of connection resources
    joins         handles the messages that members relay from remote nodes
    nodes         applies the states to each decision, and runs their deadlines
    reachability  has members ping nodes that were unreachable
"""
