"""Network I/O: UDP links, TCP streams and ICMP pings, with their interfaces, socket buffers and MTU checks."""
