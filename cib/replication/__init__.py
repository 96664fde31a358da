"""Sans-I/O components that keep the nodes' copies of the CIB identical. The entry point is `cib.replica`.

This package decides when a write may be acknowledged. Read docs/design/cib.md before you reorder any effects.
"""
