"""Inter-process communication and the low-level helpers that all other packages share.

This package imports no other Pacekeeper package; see docs/design/contracts.md. Its subpackages are:

- transport: Unix sockets, framing and message decoding
- access: client credentials, permissions and secrets
- log: log records and their destinations
- files: the node's directories and safe file access
- system: operating system services, such as reboot and ICMP
- text: parsing and escaping

The top-level modules define values that several processes share, such as timers, exit codes and supervision messages.
"""
