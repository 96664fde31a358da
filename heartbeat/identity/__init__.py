"""Decide which machine may use a node's name after its disk was copied or restored (docs/design/node-identity.md)."""
