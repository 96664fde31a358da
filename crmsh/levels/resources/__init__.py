"""Commands that operate and inspect resources and their agents."""
