"""Telling programs of the administrator what happens in the cluster.

    events          what can be told, in the words of Pacemaker's alerts
    watching        which of it happened on this node, from what the controller hears and does
    configuration   who is to be told of what
    environment     what a program finds in its environment
    dispatcher      has them run, in a process beside the controller; says what was left out
    worker          that process
    running         runs one program, and ends it with all that it started

Nothing here decides about the cluster, and the controller waits for none of it.
"""
