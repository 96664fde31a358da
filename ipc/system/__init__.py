"""Operating system services: reboot, process priority, ICMP echo and distribution detection."""
