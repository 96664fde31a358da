"""Only a name that was released; joining is done in `host.joining`."""
