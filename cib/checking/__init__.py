"""Semantic checks of a schema-valid configuration. The entry point is `cib.checks`."""
