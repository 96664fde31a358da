"""QEMU machines for tests that need their own kernel, such as those of NFS servers, DRBD and watchdog resets.

QEMU emulates the processor and runs Debian's kernel 10 to 20 times slower than the host, so do not use these machines
for benchmarks. They read the host's files, write to their own disks, and can reach only each other over the network.
"""
