"""The checks of a configuration, which `commit`, `verify`, `crm_verify` and the console share."""
