"""Access control: client credentials, the permission table, dropping privileges and handling secrets."""
