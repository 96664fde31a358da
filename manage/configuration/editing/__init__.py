"""Edits and displays a working copy of the configuration. `manage.configuration.change` commits it."""
