"""The process that describes this machine for the comparison with other nodes. Its input is a JSON question."""

import sys

from crmsh.tools.json_queries import read_query
from host.health.service_files.baselines import answer
from host.health.service_files.items import MachineQuestion

if __name__ == "__main__":
    sys.stdout.buffer.write(answer(read_query(MachineQuestion, "question about the machine")))
