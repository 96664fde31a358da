"""Health findings and their codes, and the checks that need only the CIB. Add a new code to `health_codes`."""
