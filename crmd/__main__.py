"""Entry point of `python -m crmd`, which runs the controller or checks the node's configuration."""

from ipc.startup_imports import startup_imports

with startup_imports(__name__):
    import argparse
    import sys

    from cib.tree.xpath_cost import CostGuard
    from crmd.daemon.configuration_check import UnusableConfiguration, preview, problems
    from crmd.daemon.daemon import run
    from ipc import exit_codes
    from ipc.files.node_directories import NodeDirectories


def main(arguments: list[str]) -> int:
    """Run the daemon, or the check that an option selects, and return the exit code."""
    parser = argparse.ArgumentParser(prog="crmd", description="The controller of a cluster node.")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--check", action="store_true", help="check cib.xml, ha.cf and haresources for errors, and exit")
    mode.add_argument(
        "--import-preview",
        action="store_true",
        help="print the configuration that the first start would import from haresources, and exit",
    )
    parser.add_argument("--node", default="", help="name of this node (default: the stored name, or the host name)")
    options = parser.parse_args(arguments)
    directories = NodeDirectories.from_environment()
    if options.check:
        return _check(directories, options.node)
    if options.import_preview:
        return _preview(directories, options.node)
    CostGuard.on = True
    return run(directories)


def _check(directories: NodeDirectories, node: str) -> int:
    found = problems(directories, node)
    for line in found:
        sys.stderr.write(line + "\n")
    return exit_codes.CONFIG if found else exit_codes.OK


def _preview(directories: NodeDirectories, node: str) -> int:
    try:
        lines, warnings = preview(directories, node)
    except UnusableConfiguration as error:
        for line in error.lines:
            sys.stderr.write(line + "\n")
        return exit_codes.CONFIG
    for warning in warnings:
        sys.stderr.write(warning + "\n")
    for line in lines:
        sys.stdout.write(line + "\n")
    return exit_codes.OK


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
