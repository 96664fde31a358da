"""Edit, verify and display a working copy of the configuration, and commit it atomically.

Only `commit` writes to a backend.
"""
