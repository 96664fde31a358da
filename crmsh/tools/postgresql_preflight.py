"""Checks whether this node could run a replicated PostgreSQL database. Input and output are JSON."""

from crmsh.tools.json_queries import answer_query
from manage.wizards.postgresql_checks import PreflightQuery, check_local_node

if __name__ == "__main__":
    answer_query(PreflightQuery, "query", check_local_node)
