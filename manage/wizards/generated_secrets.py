"""The passwords that a wizard generates, as cluster secrets."""

from __future__ import annotations

from manage.resources.secrets.secrets import Secret
from manage.wizards.arguments import FilledWizard


def generated_secrets(filled: FilledWizard) -> dict[Secret, str]:
    """Return the generated passwords to which a wizard's configuration refers."""
    passwords = filled.passwords if filled.uses_secrets else {}
    return {Secret(filled.texts["id"], name): value for name, value in passwords.items()}
