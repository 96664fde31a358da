"""Records what the last release does for each case. Requires the Git history, and root for the live transcripts."""

import argparse
import sys
import tempfile
from pathlib import Path

from tests.lab import released
from tests.transcripts.releases import running, transcript
from tests.transcripts.releases.command_server import CRASHED, NOT_FOUND
from tests.transcripts.releases.shapes import Shape
from tests.transcripts.releases.whole_scripts import run_scripts


def record(results, *, is_repeatable):
    """Replace the facts of the cases, given pairs of a case and its result."""
    for case, result in results:
        assert all(code >= 0 and code not in (CRASHED, NOT_FOUND) for code in result.codes), f"{case.line}: {result}"
        case.facts = Shape(result, case.options, is_repeatable=is_repeatable).facts


def main():
    parser = argparse.ArgumentParser("python -m tests.transcripts.releases", description=__doc__)
    parser.add_argument("files", nargs="*", type=Path, default=transcript.ALL)
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        Path(directory).chmod(0o755)  # Some cases and the console run as another user.
        commands = released.make(Path(directory), released.RELEASED)
        for path in arguments.files:
            sys.stderr.write(f"Recording {path.name}\n")
            entries = transcript.read(path)
            if path.samefile(transcript.LIVE):
                record(running.live(commands, entries), is_repeatable=False)
            elif path.samefile(transcript.SCRIPTS):
                record(run_scripts(commands, Path(directory, "source"), entries), is_repeatable=True)
            else:
                with running.offline(commands) as run:
                    record(((each, run(each)) for each in entries if each.is_case), is_repeatable=True)
            transcript.write(path, entries)


if __name__ == "__main__":
    main()
