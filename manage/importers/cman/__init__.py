"""The importer for cluster.conf files of Red Hat's cman and rgmanager.

Services become groups, failover domains become location constraints, and fence methods become fencing levels. Every
element or attribute that the importer does not read is reported as not imported.
"""
