"""The entry point, prompt and completion of `crm`. The commands are in `crmsh.levels`."""
