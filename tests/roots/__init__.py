"""Fresh Debian root filesystems, and a script that runs the demo and the tests in them."""
