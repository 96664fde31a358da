"""Communication between local processes: Unix sockets, framing, decoding and client limits."""
