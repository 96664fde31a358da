"""Access control lists (ACLs): which parts of the CIB a user may read and change.

Every reply to a restricted user is filtered by this package, including error messages.
"""
