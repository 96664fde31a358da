"""Advice that resolves or investigates a problem, as text and as typed fields."""

from __future__ import annotations

import shlex

from msgspec import Struct


class Remedy(Struct, frozen=True):
    """A suggested fix for a problem.

    The crm shell prints `text`. The web console uses the other fields and may offer a button.
    """

    action: str
    """The command without its arguments, such as `crm resource manage`. Empty if no command applies."""
    arguments: tuple[str, ...]
    text: str
    """The complete advice, for display only."""
    instruction: str = ""
    """An imperative sentence without the command and without a full stop."""
    risk: str = ""
    """Complete sentences that describe how following the advice can damage data or interrupt a service."""
    on: str = ""
    """The nodes on which the command must be run. Empty if any member will do."""

    @property
    def command(self) -> str:
        """The complete command, quoted for a shell. Empty if no command applies."""
        return shlex.join([*self.action.split(), *self.arguments])

    def after(self, problem: str) -> str:
        """Return a message that consists of the text `problem` followed by this suggested fix."""
        return f"{problem.removesuffix('.')}{'.' if self.instruction else ':'} {self.text}"

    def __str__(self) -> str:
        return self.text


def advise(instruction: str, action: str = "", *arguments: str, on: str = "", risk: str = "") -> Remedy:
    """Build a suggested fix from an instruction, a command, the node to run it on and a warning about its risk.

    The text has the form `Warning: RISK INSTRUCTION: run 'COMMAND' on NODE`.
    """
    text = f"Warning: {risk} {instruction}" if risk else instruction
    if action:
        text += f": run '{Remedy(action, arguments, '').command}'{f' on {on}' if on else ''}"
    return Remedy(action, arguments, text, instruction, risk, on)


def remedy(action: str, *arguments: str, text: str = "{}") -> Remedy:
    """Build a suggested fix that can be embedded in a sentence.

    `text` is a template in which `{}` is replaced by the quoted command. For health findings, use `advise` instead.
    """
    return Remedy(action, arguments, text.replace("{}", f"'{Remedy(action, arguments, '').command}'"))
