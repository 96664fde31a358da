"""Authentication and encryption of datagrams and streams, and the secure distribution of new keys."""
