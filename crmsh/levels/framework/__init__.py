"""Command tables, dispatch, help and the behaviour that all commands share."""
