"""The downtime benchmark: Pacekeeper and Pacemaker 3 on Debian 13, with default settings and IPMI fencing."""
