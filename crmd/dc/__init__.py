"""The sans-I/O components of the DC, which joins members, runs transitions, fences nodes and serves clients.

Each term starts with a new `Coordinator`.
"""
