"""Write the CIB schemas for other programs at installation: `python -m crmsh.tools.write_grammars DIRECTORY`."""

from __future__ import annotations

import sys
from pathlib import Path

from host.placing import grammars

if __name__ == "__main__":
    grammars.write(Path(sys.argv[1]))
