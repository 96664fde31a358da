"""Support for `crm report`: its options, collection from other nodes, and log analysis.

All data must pass through `secret_masking` before it is written to a report.
"""
