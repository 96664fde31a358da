"""The I/O shell of the heartbeat daemon: event loop, control socket, log, state file, watchdog and reload."""
