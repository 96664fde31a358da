"""Copies, compares and edits files on several nodes, with their owners, modes, ACLs and extended attributes."""
