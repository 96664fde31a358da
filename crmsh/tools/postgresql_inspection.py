"""Answers a replication query about one PostgreSQL instance on this host. Input and output are JSON."""

from crmsh.tools.json_queries import answer_query
from manage.resources.replication.postgresql import PostgresQuery, query_postgresql

if __name__ == "__main__":
    answer_query(PostgresQuery, "replication query", query_postgresql)
