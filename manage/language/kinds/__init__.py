"""The kinds of lines. A file has all four ways of its kinds, and lists them in `KINDS` (`kind.LineKind`).

`rules` and `attribute_sets` are parts that several kinds have.
"""
