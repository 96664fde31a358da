"""The controller's client API server: connections, permissions, quotas and request routing."""
