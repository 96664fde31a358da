"""The shell's levels (command groups) and their commands. Each level is imported on first use."""
