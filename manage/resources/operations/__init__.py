"""Administrative operations on resources, such as move, restart and cleanup."""
