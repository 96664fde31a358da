"""Unit tests of the crm shell and the command-line tools."""
