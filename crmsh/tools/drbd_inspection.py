"""Answers a query about one DRBD resource on this host. Input and output are JSON."""

from crmsh.tools.json_queries import answer_query
from manage.resources.replication.drbd import DrbdQuery, query_drbd

if __name__ == "__main__":
    answer_query(DrbdQuery, "DRBD query", query_drbd)
