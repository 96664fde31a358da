"""Simulated machines, resource agents, and the processes that run the daemons' real cores."""
