"""The crm configuration syntax, with one grammar for parsing, completion and error messages.

`parse` turns a line into a typed object, and `xml_conversion` converts between objects and XML. Code for specific
object types is in `object_types`. The package changes no files except the cache of parser tables (see
`keep_tables_in`).
"""
