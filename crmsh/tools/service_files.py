"""The process that reports the state of the services' files on this node. Its input is a JSON question."""

from __future__ import annotations

import sys

from crmsh.tools.json_queries import read_query, run_inspection
from ipc.size_limits import INSPECTION_BYTES_MAX
from manage.resources.service_files.items import Question
lazy from manage.resources.service_files.examination import examine_items


def main() -> None:
    """Print one line for each item. Each line is flushed, so that it is not lost if a later item hangs."""
    question = read_query(Question, "question about files")
    for line in examine_items(question, INSPECTION_BYTES_MAX):
        sys.stdout.buffer.write(line)
        sys.stdout.buffer.flush()


if __name__ == "__main__":
    run_inspection(main)
