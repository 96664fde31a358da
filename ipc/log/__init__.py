"""Structured log records, rate limiting, syslog output and log rotation."""
