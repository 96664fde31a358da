"""Commands that check, restart, back up and drill a running cluster."""
