"""Sockets: links for datagrams, TCP for streams, ICMP for ping nodes; their interfaces, buffers and MTU."""
