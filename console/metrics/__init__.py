"""Prometheus metrics, named as in ha_cluster_exporter so that existing dashboards and alerts keep working.

Each possible state has a sample of 1 or 0. Metrics that start with `pacekeeper_` are additions.
"""
