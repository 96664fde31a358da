"""Transcript tests of the crm shell."""
