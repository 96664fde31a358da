"""Upgrades a configuration to a newer schema version. Each step works on a copy and reports lost settings."""
