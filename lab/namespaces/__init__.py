"""Runs real daemons and agents on nodes made of Linux namespaces. The entry point is `lab.namespaces.lab.Lab`."""
