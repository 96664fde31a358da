"""Changes the timeouts and the key of the native stack."""
