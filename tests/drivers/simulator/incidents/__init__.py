"""Checks recorded incidents against the faults and requests that the simulator injected.

Run `python -m tests.drivers.simulator.incidents --help` for usage.
"""
