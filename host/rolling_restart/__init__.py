"""The program of a rolling restart. Its logic is in `manage.nodes.rolling_restart`."""
