"""The command-line tools. Each tool's module has an option table and a function that handles a call."""
