"""Read agent metadata and run agents manually.

Agents run as local processes, outside the cluster's control. This package never changes the configuration.
"""
