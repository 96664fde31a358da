"""Runs a recorded call of a command-line tool, and compares its exit status, output and resulting CIB files.

A case has a shell `command`, and optionally `env`, `stdin`, the content of its `cib` file and its `shadow` files.
`expect` has `exit`, `stdout`, and the files that change. `{"file": NAME}` stands for the text in blobs/NAME.txt.
"""

import os
import re
import subprocess
import tempfile
from pathlib import Path
from xml.etree import ElementTree

TIMEOUT_S = 120
_MASKS = (
    (r' api-version="[^"]*"', ' api-version="*"'),
    (r'\brequest="[^" ]*/', 'request="'),
    (r"^(\s*\*?\s*Last (?:updated|change):) .*", r"\1"),
    (r'<(last_update|last_change) time="[^"]*"', r'<\1 time="*"'),
    (r"(Migration will take effect until:) .*", r"\1"),
    (r' (crm_feature_set|default)="[^"]*"', r' \1="*"'),
    (r' validate-with="pacemaker-[^"]*"', ' validate-with="*"'),
    (r' cib-last-written="[^"]*"', ""),
    (r' last-rc-change="[-+A-Za-z0-9: ]*"', ""),
    (r" last-rc-change='[-+A-Za-z0-9: ]*',?", ""),
    (r"\(version .*\)", "(version *)"),
    (r'( |<resource-agent[^>]*)version="[^"]*"', r'\1version="*"'),
    (r"\(default: [^)]*\)", "(default: *)"),
    (r'(<change-attr name="(?:crm_feature_set|validate-with|cib-last-written)"[^>]*? value=")[^"]*"', r'\1*"'),
    (r"(@crm_feature_set=|@validate-with=pacemaker-)[0-9.]+", r"\1*"),
    (r"Created new pacemaker-\S* configuration", "Created new * configuration"),
    (r' (start|end)="[0-9][-+: 0-9]*Z*"', r' \1="*"'),
    (r"^Entity: line [0-9]+: ", ""),
    (r"\((\w+)@[\w.]+:[0-9]+\)", r"(\1)"),
    (r"(Injecting attribute last-failure-\S+=)[0-9]+", r"\1*"),
)
"""Patterns and replacements for the output that depends on the build or the time."""
_IGNORED_CIB_ATTRIBUTES = ("crm_feature_set", "update-origin", "update-client", "update-user")


def differences(case: dict, recordings: Path, tools: Path) -> list[str]:
    """Run a case with the commands in `tools`, and return the names of the results that differ."""
    with tempfile.TemporaryDirectory() as home:
        cib, shadows = Path(home, "cib.xml"), Path(home, "shadow")

        def expand(text: str | dict) -> str:
            if isinstance(text, dict):
                text = (recordings / "blobs" / f"{text['file']}.txt").read_text(encoding="utf-8")
            for name, path in (("@DATA@", recordings / "data"), ("@SHADOW_DIR@", shadows), ("@CIB_FILE@", cib)):
                text = text.replace(name, str(path))
            return text

        def files(state: dict) -> dict[Path, str]:
            found = {shadows / name: expand(text) for name, text in state.get("shadow", {}).items()}
            return found | ({cib: expand(state["cib"])} if "cib" in case and not missing else {})

        missing = isinstance(case.get("cib"), dict) and case["cib"].get("missing")
        environment = {key: value for key, value in os.environ.items() if not key.startswith(("CIB_", "OCF_", "PCMK_"))}
        environment.update(LC_ALL="C", TZ="UTC", PCMK_stderr="1", HOME=home, PATH=f"{tools}:{os.environ['PATH']}")
        environment.update(case.get("env", {}))
        if "cib" in case:
            environment["CIB_file"] = expand(missing or "@CIB_FILE@")
        if "shadow" in case:
            shadows.mkdir()
            environment["CIB_shadow_dir"] = str(shadows)
        for path, content in files(case).items():
            path.write_text(content, encoding="utf-8")
        result = subprocess.run(
            ["bash", "-c", expand(case["command"])],
            input=expand(case.get("stdin") or ""),
            env=environment,
            cwd=home,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=TIMEOUT_S,
            check=False,
        )
        expected = case | case["expect"]
        written = [path for path in (*Path(home).glob(cib.name), *shadows.glob("*")) if path.suffix != ".lock"]
        matches = {
            "exit": result.returncode == expected["exit"],
            "stdout": _normalise(result.stdout) == _normalise(expand(expected["stdout"])),
            "files": {path: _normalise(path.read_text(encoding="utf-8")) for path in written}
            == {path: _normalise(content) for path, content in files(expected).items()},
        }
    return [name for name, is_equal in matches.items() if not is_equal]


def _normalise(text: str) -> object:
    """Return XML without its formatting and attribute order, or else lines without trailing whitespace."""
    for pattern, replacement in _MASKS:
        text = re.sub(pattern, replacement, text, flags=re.MULTILINE)
    try:
        return _tree(ElementTree.fromstring(text))
    except ElementTree.ParseError:
        return [line.rstrip() for line in text.rstrip().splitlines()]


def _tree(element: ElementTree.Element) -> tuple:
    ignored = _IGNORED_CIB_ATTRIBUTES if element.tag == "cib" else ()
    attributes = {name: value for name, value in element.items() if name not in ignored}
    text = (element.text or "").strip()
    content = _normalise(text) if text.startswith(("<cib", "<?xml", "<diff")) else text
    return element.tag, attributes, content, [_tree(child) for child in element], (element.tail or "").strip()
