"""Support for `crm report`: its options, collection from other nodes, and log analysis.

All data must pass through `manage.common.secrets_in_files` before it is written to a report.
"""
