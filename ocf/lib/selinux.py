"""Label the files that an agent creates for daemons that SELinux confines."""

import os
import sys
from collections.abc import Iterable
from pathlib import Path

_ATTRIBUTE = "security.selinux"


def copy_label(reference: Path, paths: Iterable[Path]) -> None:
    """Give files the SELinux label of `reference`, if it has one. Missing files are skipped, and links not followed.

    A failure is only logged, because a filesystem that is mounted with `context=` needs no labels and rejects them.
    """
    try:
        label = os.getxattr(reference, _ATTRIBUTE)
    except OSError:
        return
    for path in paths:
        try:
            os.setxattr(path, _ATTRIBUTE, label, follow_symlinks=False)
        except FileNotFoundError:
            continue
        except OSError as error:
            sys.stderr.write(f"cannot give {path} the SELinux label of {reference}: {error.strerror}\n")
