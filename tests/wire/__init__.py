"""What is on the wire and on disk, written down by a program and held against the released versions."""
