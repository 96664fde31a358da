"""The exit codes and output shapes of every release, and their replay. See docs/design/compatibility.md."""
