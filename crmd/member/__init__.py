"""The sans-I/O components that run on every member: election, join, executor, fencer and remote node connections."""
