"""Builds a system package from this virtual environment and prints its path. `./run package` runs this module.

usage: python -I packages DIRECTORY [--rpm]

`contents` and `steps.sh` hold the files and installation steps that the Debian package and the RPM share.
"""

import argparse
import os
import stat
import sys
import tempfile
from pathlib import Path

import debian.build
import rpm.build
from contents import INTERPRETER


def main() -> None:
    parser = argparse.ArgumentParser(prog="./run package", usage="%(prog)s [--rpm]")
    parser.add_argument("target", type=Path, help=argparse.SUPPRESS)
    parser.add_argument(
        "--rpm", action="store_true", help="build an RPM for Fedora, RHEL and SUSE instead of a Debian package"
    )
    options = parser.parse_args()
    if private := [each for each in INTERPRETER.parents if not each.stat().st_mode & stat.S_IXOTH]:
        sys.exit(
            f"run: the cluster's unprivileged accounts cannot run {INTERPRETER}, because {private[-1]} is private. "
            f"Remove {sys.prefix}, and set PYTHON to an interpreter that all users can read"
        )
    os.umask(0o022)
    build = rpm.build.build if options.rpm else debian.build.build
    options.target.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory() as directory:
        print(build(Path(directory), options.target))  # noqa: T201


if __name__ == "__main__":
    main()
