"""What agents say of themselves, and running one by hand.

It starts agents as processes of this node, past the cluster, and changes no configuration.
"""
