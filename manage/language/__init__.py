"""The configuration language: one grammar for parsing, completion and error text.

`parse` turns a line into an object of `objects`; `translation` turns that into XML, and goes the other way. What is
special to a kind of line is in `kinds`; `transform`, `build`, `read` and `write` have what all of them need.
It works on text and elements alone; the grammar's tables are kept where `keep_tables_in` says.
"""
