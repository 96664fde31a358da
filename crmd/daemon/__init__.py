"""The controller's I/O shell: sockets, files, clocks, threads and child processes. It contains no cluster policy."""
