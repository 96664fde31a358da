"""Fault injectors, systemd nodes and recovery checks for `lab.namespaces`."""
