"""The importer for keepalived.conf, based on keepalived.conf(5) and the behaviour of keepalived 2.2.

Each node's file is preprocessed, parsed and interpreted. VRRP instances that fail over together are then matched across
nodes and converted to one group. Priorities and tracking become constraints, and notify scripts become alerts.
"""
