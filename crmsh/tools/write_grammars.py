"""`python -m crmsh.tools.write_grammars DIRECTORY`: what other programs read the CIB by, for an installation."""

from __future__ import annotations

import sys
from pathlib import Path

from host.placing import grammars

if __name__ == "__main__":
    grammars.write(Path(sys.argv[1]))
