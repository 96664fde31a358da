"""The exit codes and output shapes of the last release, and their replay. See docs/design/compatibility.md."""
