"""The process that describes this machine for the comparison with other nodes. Its input is a JSON question."""

import sys

from crmsh.tools.json_queries import read_query, run_inspection
from manage.resources.service_files.items import MachineQuestion
lazy from manage.resources.service_files.baselines import describe_machine


def main() -> None:
    """Print the compressed description."""
    sys.stdout.buffer.write(describe_machine(read_query(MachineQuestion, "question about the machine")))


if __name__ == "__main__":
    run_inspection(main)
