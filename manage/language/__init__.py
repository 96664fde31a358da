"""The crm configuration syntax, with one grammar for parsing, completion and error messages.

`parse` turns a line into a typed object, and `translation` converts between objects and XML. Code for specific object
types is in `kinds`. The package changes no files except the cache of parser tables (see `keep_tables_in`).
"""
