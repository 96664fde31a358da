"""Operating system services: running programs, polling, reboot, process priority, ICMP echo and distributions."""
