"""Simulates a user's cluster under random faults, for `crm cluster drill --random`.

The simulator's own seeds test the software with configurations that are known to be correct. A drill tests the
configuration instead. It runs no agent, uses no fence device or socket, and writes no file.
"""
