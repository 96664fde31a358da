"""Imports classic Heartbeat's ha.cf and haresources files into an empty CIB."""
