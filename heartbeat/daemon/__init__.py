"""The process around the core (`heartbeat.node`): its loop, socket, log, state file, watchdog and reload."""
