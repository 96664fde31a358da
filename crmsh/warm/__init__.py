"""Start commands, either in a pre-forked worker that has the tools loaded or in a new process.

- launcher.c: installed under the names of frequently used tools, if a C compiler is available. It calls a worker.
- launcher.sh: installed under all other command names. Both launchers use the script `pacekeeper` for a new process.
- `crmsh.warm.alone`: runs a command in its own process.
- `crmsh.warm.server`: loads the tools and opens the socket.
- `crmsh.warm.worker_pool`: keeps workers ready, each for one call.
- `crmsh.warm.worker`: receives a launcher's call and runs it as if the caller had started the tool.
- `crmsh.warm.process_attributes`: checks and adopts the caller's process attributes.
"""
