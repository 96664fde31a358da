"""The demo: runs a web service on two nodes and measures its downtime during a failover and a failback."""
