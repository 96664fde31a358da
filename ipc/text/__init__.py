"""Text helpers for integers, addresses, lists, tables, encodings, XML escaping and error messages."""
