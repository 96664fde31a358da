"""Parsing, editing and comparison of ha.cf, authkeys and corosync.conf."""
