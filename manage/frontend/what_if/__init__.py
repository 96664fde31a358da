"""What-if simulations of node, operation, ticket and quorum events.

They run on a copy of the CIB and never affect the cluster.
"""
