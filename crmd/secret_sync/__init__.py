"""Versions, storage and transfer of resource secrets, for the controller and the tools. See docs/design/secrets.md."""
