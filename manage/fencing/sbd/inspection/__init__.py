"""Reads and checks SBD's disks, daemons, watchdogs and settings. Also has the single steps that change them."""
