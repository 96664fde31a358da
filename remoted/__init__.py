"""The daemon of a remote node, which runs resources but has no vote and no copy of the CIB.

It takes the place of a member's heartbeat daemon and controller. Members connect to it over TLS
(`crmd.remote_messages`), and it accepts requests from one of them, its owner.

`remoted.machine` is the pure core, with the rules of the lease in `remoted.lease`.
`remoted.daemon` is the I/O shell.
"""
