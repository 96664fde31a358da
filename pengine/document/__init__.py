"""Parse the sections of the CIB into typed values.

Scheduler runs never modify these values. A value that a patch does not affect is the same object in the next state.
"""
