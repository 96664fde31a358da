"""Measures the commands that compare, copy and back up a service's files, beside rsync over SSH.

usage: python -m bench.service_files [--files N...] [--rounds N]

Each application has files of 2 KiB, in directories of 20. The times are elapsed seconds on a pair with systemd.
rsync compares only the application's directory. Pacekeeper also derives the file list and compares the machines.
"""

import argparse
import time

from bench.reporting import cell, clean_up_on_sigterm, machine, print_line, table
from tests.lab.debian_site import Site, cluster

APPLICATION = r"""
mkdir /opt/{name}; cd /opt/{name}
for part in $(seq {directories}); do mkdir $part; head -c 40960 /dev/urandom | split -b 2048 - $part/; done
printf '#!/bin/sh\nexec sleep infinity\n' >run; chmod +x run
printf '[Service]\nExecStart=/opt/{name}/run\n' >/etc/systemd/system/{name}.service; systemctl daemon-reload
crm -F --wait configure load update - <<'END'
primitive {name} systemd:{name}
location {name}-home {name} 100: node1
END
"""
RSYNC = "rsync -aAX --checksum --fsync /opt/{name} node2:/opt"
CASES = (
    ("copy all files", "rm -rf /opt/{name}", "crm resource copy-files {name}", RSYNC),
    ("copy one changed file", "date >>/opt/{name}/1/aa", "crm resource copy-files {name} --from node1", RSYNC),
    ("compare equal files", ":", "crm resource diff-files {name}", f"{RSYNC} --dry-run"),
    ("list the files", ":", "crm resource files {name}", ""),
    ("health check", ":", "crm cluster health || [ $? -lt 3 ]", ""),
    ("backup", ":", "crm cluster backup /root/backup.tar.gz; rm /root/backup.tar.gz", ""),
)
"""A label, the preparation on node2, and Pacekeeper's and rsync's commands on node1."""


def main() -> None:
    """Run the benchmark and print its results."""
    parser = argparse.ArgumentParser(prog="python -m bench.service_files", description=__doc__)
    parser.add_argument("--files", type=int, nargs="+", default=[400, 4000])
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    clean_up_on_sigterm()
    print_line(machine())
    rows = [("seconds", "Pacekeeper", "rsync")]
    with cluster(2, packages=["openssh-server"]) as site:
        site.allow_ssh()
        for count in options.files:
            name = f"app{count}"
            site.do(APPLICATION.format(name=name, directories=count // 20), "node1")
            for label, *lines in CASES:
                preparation, *commands = (each.format(name=name) for each in lines)
                times = ([_time(site, preparation, each) for _ in range(options.rounds) if each] for each in commands)
                rows.append((f"{label}, {count} files", *map(cell, times)))
            site.do(f"crm --wait configure delete --force {name}", "node1")
    print_line(table(rows))


def _time(site: Site, preparation: str, command: str) -> float:
    site.do(preparation, "node2")
    begun = time.monotonic()
    site.do(command, "node1")
    return time.monotonic() - begun


if __name__ == "__main__":
    main()
