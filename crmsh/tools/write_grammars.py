"""Write the CIB schemas for other programs at installation: `python -m crmsh.tools.write_grammars DIRECTORY`."""

from __future__ import annotations

import sys
from pathlib import Path

from manage.installation.system import cib_schemas

if __name__ == "__main__":
    cib_schemas.write(Path(sys.argv[1]))
