"""Property-based tests of the crm shell."""
