"""Commands that edit the configuration, shadow CIBs and templates."""
