"""Authentication and encryption with the cluster's secret: of datagrams, of streams, of new keys on their way."""
