"""No shell command or tool drops an argument silently."""

import re
from contextlib import suppress
from importlib import import_module

import pytest

from crmsh.levels.framework.command_framework import Quit, level_below
from crmsh.levels.framework.command_lookup import EVERYWHERE
from crmsh.levels.root import LEVEL as ROOT
from crmsh.shell.crm import main
from ipc.files.node_directories import NodeDirectories
from manage.installation.commands import TOOLS
from manage.resources.agents.agent_process import finder
from manage.resources.agents.metadata import read_metadata
from tests.property.crmsh.confined import confined
from tests.unit.crmsh.configuration.test_commit_dialogues import dialogue
from tests.unit.crmsh.past import BETA_IS_BACK, PastNode
from tests.unit.crmsh.shell import run

STRAY = "zzstray"
SAMPLES = {
    "RSC": "db", "ID": "db", "PRIMITIVE": "db", "CLONE": "db", "GROUP": "site", "PARENT": "site", "NODE": "alpha",
    "OLD": "db", "N": "0", "NUMBER": "0", "COUNT": "1", "LEVEL": "1", "VALUE": "1", "FILE": "other.xml",
    "CONFIG": "saved", "WIZARD": "virtual-ip", "TYPE": "Dummy", "CLASS": "ocf", "PROVIDER": "pacekeeper",
    "OPERATION": "start", "INTERVAL": "0", "DIRECTORY": "/traces", "LIFETIME": "PT5M", "RESULT": "success",
    "STATUS": "done", "STATE": "started", "SETTING": "managed", "NAME": "x", "OPTION": "editor", "FROM": "2026-01-01",
    "TO": "2026-12-01",
}  # fmt: skip
"""A valid argument for each placeholder of the usage lines."""
TAKES_ANY_TEXT = ("history exclude", "history node", "history resource", "resource secret db set")
"""The last argument is a pattern, a former name or a secret."""
NEEDS_A_MACHINE = {
    "cluster backup", "cluster copy", "cluster engine", "cluster init", "cluster join", "cluster remote copy",
    "cluster remote delete", "cluster restore", "cluster rolling-restart", "configure default-timeouts",
    "corosync diff", "corosync link add", "corosync link update", "corosync push", "resource copy-files",
    "resource accept-differences",
    "resource diff-files", "resource restart",
}  # fmt: skip
"""The commands that fail on a CIB file before they read their arguments."""


@pytest.fixture
def cib(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    places = dict.fromkeys(("HOME", "XDG_CONFIG_HOME", "XDG_CACHE_HOME", "CIB_shadow_dir"), str(tmp_path))
    environment = NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path).environment()
    for name, value in {**environment, **places, "CIB_file": str(path := tmp_path / "cib.xml")}.items():
        monkeypatch.setenv(name, value)
    path.write_text(BETA_IS_BACK)
    yield path
    for cached in (read_metadata, finder):  # A confined command finds no installed agent.
        cached.cache_clear()


def expansions(usage):
    """Return each command line that a usage line describes, with one value for each repeated argument."""
    if not (found := re.search(r"\[([^][{}]*)\]|\{([^][{}]*)\}", usage)):
        return {" ".join(each.replace("…", "").split()) for each in usage.split(" | ")}
    choices = found[2].split("|") if found[1] is None else ["", *found[1].split("|")]
    return {line for each in choices for line in expansions(usage[: found.start()] + each + usage[found.end() :])}


def table(level=ROOT, path=""):
    yield from ((path, command) for command in level.commands.values())
    for name in level.below:
        if not path or name not in ROOT.below:
            yield from table(level_below(level, name), f"{path}{name} ")


def lines_of(path, command):
    usage = re.sub(r"(?<!-)\b[A-Z]+\b", lambda found: SAMPLES.get(found[0], "x"), command.usage)
    return [path + each for each in sorted({*expansions(usage), command.example}) if each.startswith(command.name)]


def outcome(cib, line):
    """Run a line from a fixed starting point. Return whether it failed, with all its output and the files it wrote."""
    for each in cib.parent.rglob("*"):
        if each.is_file():
            each.unlink()
    for name in ("cib.xml", "other.xml", "shadow.x"):
        cib.with_name(name).write_text(BETA_IS_BACK)
    PastNode(cib.with_name("ha-log"), cib.with_name("pengine"), "alpha").decided(1, BETA_IS_BACK)
    with confined(str(cib.parent)), suppress(Quit):
        ran = run(cib, *["template new saved virtual-ip params id=a ip=192.0.2.7"] * line.startswith("template"), line)
        return ran.failed, ran.out + ran.err + ran.cib + " ".join(each.name for each in cib.parent.rglob("*"))
    return False, ""


@pytest.mark.parametrize(("path", "command"), [pytest.param(*each, id=each[0] + each[1].name) for each in table()])
def test_command_rejects_or_reports_a_stray_argument(cib, path, command):
    name, is_reached = path + command.name, False
    for line in lines_of(path, command):
        failed, text = outcome(cib, f"{line} {STRAY}")
        is_reported = STRAY in text or "wrong number of arguments" in text
        assert "ignoring" not in text or line == "node status", line
        assert is_reported or failed or line.startswith(TAKES_ANY_TEXT), line
        is_reached = is_reached or is_reported or not failed or outcome(cib, line)[1] != text
    assert is_reached or name in NEEDS_A_MACHINE, "every line failed before the command read its arguments"


@pytest.mark.parametrize("name", sorted({*EVERYWHERE} - {"help", "?"}))
def test_navigation_reports_a_stray_argument(cib, capsys, name):
    main([name, *["/"] * (name == "cd"), STRAY])
    assert STRAY in capsys.readouterr().err


def script(cib, *lines, options=()):
    cib.with_name("script").write_text("\n".join(["configure", "primitive new Dummy", *lines]))
    return main([*options, "-f", str(cib.with_name("script"))]), '"new"' in cib.read_text()


@pytest.mark.parametrize(
    "line",
    ["commit now", "commit --check", "commit --dry-rnu", "commit force -n", "quit --no-commit", "end check"],
)
def test_stray_word_in_a_script_commits_nothing(cib, capsys, line):
    assert script(cib, line) == (1, False)
    assert f"unexpected argument '{line.split()[-1]}'" in capsys.readouterr().err


@pytest.mark.parametrize("options", [[], ["--atomic"]])
def test_script_ends_at_a_quit_with_a_stray_word(cib, options):
    assert script(cib, "quit 0", "commit", options=options) == (1, False)


@pytest.mark.parametrize(("words", "warns"), [("replace", True), ("# check it", False), ("-F", False)])
def test_script_commits_with_a_comment_or_a_word_of_crmsh(cib, capsys, words, warns):
    assert script(cib, f"commit {words}") == (0, True)
    assert ("ignoring" in capsys.readouterr().err) == warns


@pytest.mark.parametrize(
    "line",
    [
        "verify scores",
        "node status alpha",
        "ra providers Dummy lsb",
        "resource trace db start force",
        "history refresh --force",
        "history diff 1 1 html",
        "history transition actions vv",
        "template list configs",
    ],
)
def test_words_of_crmsh_are_accepted(cib, line):
    assert "unexpected argument" not in outcome(cib, line)[1]


def test_template_list_configs_omits_the_wizards(cib):
    assert run(cib, "template new saved virtual-ip params id=a ip=192.0.2.7", "template list configs").out == "saved\n"


def test_prompt_rejects_any_stray_word_of_a_commit(cib):
    assert "unexpected argument 'now'" in dialogue(cib, "configure", "primitive new Dummy", "commit now")
    assert cib.read_text() == BETA_IS_BACK


def test_dry_run_option_works_before_other_arguments(cib):
    ran = run(cib, "resource move db --dry-run beta")
    assert ("cli-prefer-db" in ran.out, ran.cib) == (True, BETA_IS_BACK)


def tool(line):
    name, *arguments = line.split()
    module, _, function = TOOLS[name].replace("simulate:command", "crm_simulate:main").partition(":")
    return getattr(import_module(module), function)(arguments)


@pytest.mark.parametrize("line", ["crm verify", "crm_mon -1", "crm_verify -L"])
def test_file_is_not_mistaken_for_the_cluster(cib, capsys, line):
    assert main(["verify", "broken.xml"]) if line == "crm verify" else tool(f"{line} broken.xml")
    assert "--xml-file broken.xml" in capsys.readouterr().err


TOOL_ARGUMENTS = {
    "attrd_updater": ["--refresh"],
    "cibadmin": ["--query", "--empty pacemaker-3.9", "--empty=pacemaker-3.9"],
    "cibsecret": ["sync"],
    "cl_status": ["hbstatus", "rscstatus", "listnodes", "nodestatus alpha"],
    "corosync-cmapctl": [],  # Each argument is a key.
    "crm_attribute": ["-n a -v 1", "--list-options=cluster"],
    "crm_diff": ["-o cib.xml -n cib.xml"],
    "crm_error": ["1", "--list"],
    "crm_failcount": ["-r db -N alpha -G"],
    "crm_master": ["-r db -N alpha -G"],
    "crm_mon": ["-1", "-1 --output-as=xml", "-1 -x cib.xml"],
    "crm_node": ["-n", "-R beta"],
    "crm_report": ["dest"],
    "crm_resource": ["--list", "-r db --digests -N alpha"],
    "crm_rule": ["--check -r x"],
    "crm_simulate": ["-x cib.xml -R"],
    "crm_standby": ["-N alpha -G"],
    "crm_ticket": ["--info"],
    "crm_verify": ["-x cib.xml", "-x cib.xml --output-as=xml"],
    "crmadmin": ["-D", "-N cluster"],
    "hb_addnode": [],  # Each argument is a node.
    "stonith_admin": ["--list-registered"],
}
"""Valid command lines. The other tools are called with the stray argument alone."""


@pytest.mark.parametrize("line", [f"{name} {each}" for name in TOOLS for each in TOOL_ARGUMENTS.get(name, [""])])
def test_tool_rejects_or_reports_a_stray_argument(cib, capsys, line):
    with confined(str(cib.parent)):
        code = tool(f"{line} {STRAY}")
    assert STRAY in (text := capsys.readouterr().err) or (code and re.search("expected|are supported", text)), text
