"""The CIB as an XML tree: paths, edits with undo, digests and source positions. Only this package imports lxml."""
