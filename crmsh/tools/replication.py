"""Answers a replication query about one Redis instance on this host. Input and output are JSON."""

from crmsh.tools.json_queries import answer_query
from manage.resources.replication.redis import RedisQuery, query_redis

if __name__ == "__main__":
    answer_query(RedisQuery, "replication query", query_redis)
