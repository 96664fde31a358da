"""Fuzz targets for hand-written configuration files and values."""

from contextlib import suppress
from zoneinfo import ZoneInfo

from tests.fuzz.target import NODES, NOW, fresh, target, text


@target()
def ha_cf(data, scratch):
    from heartbeat.config.ha_cf import parse_ha_cf

    result = parse_ha_cf(data, scratch / "ha.cf", "n1")
    assert result.config is not None or result.problems


@target()
def ha_cf_change(data, scratch):
    """A good file stays good when a node comes and goes, and says what was asked for."""
    from heartbeat.config import ha_cf_editing as editing
    from heartbeat.config.ha_cf import parse_ha_cf
    from manage.common.secrets_in_files import Masking

    def read(changed):
        result = parse_ha_cf(changed.encode(errors="surrogateescape"), scratch / "ha.cf", "n1")
        assert result.config is not None, result.problems
        return result.config

    said = data.decode("utf-8-sig", "surrogateescape")
    Masking().ha_cf(said)
    config = parse_ha_cf(data, scratch / "ha.cf", "n1").config
    if config is None or config.engine == "corosync" or not config.nodes or config.arbiter or config.ping:
        return
    with suppress(editing.CannotChange):
        grown = editing.with_node(said, "newcomer", [("eth0", "192.0.2.77")])
        assert set(read(grown).nodes) == {*config.nodes, "newcomer"}
        assert read(editing.without_node(grown, "newcomer", ["192.0.2.77"])).nodes == config.nodes
    with suppress(editing.CannotChange):
        assert read(editing.with_moved_address(said, "192.0.2.2", "192.0.2.78")).nodes == config.nodes
    if not config.watchdog:
        times = {"keepalive": 700, "warntime": 3500, "deadtime": 7000, "initdead": 70_000}
        assert read(editing.with_times(said, times)).deadtime == 7000


@target()
def authkeys(data, scratch):
    """A key that is added, sealed with and left alone is the file's only one."""
    from heartbeat.config import authkeys_editing as editing
    from heartbeat.config.authkeys import parse_authkeys
    from heartbeat.config.ha_cf_editing import CannotChange
    from heartbeat.crypto.message_auth import derive_seal

    result = parse_authkeys(data, scratch / "authkeys")
    assert result.keys is not None or result.problems
    if result.keys is not None:
        seal = derive_seal(result.keys.active, b"context")
        assert seal.open(1, b"head", seal.seal(1, b"head", b"word")) == b"word"
        with suppress(CannotChange):
            data = editing.with_key(data.removeprefix(b"\xef\xbb\xbf"), result.keys, 9, b"5a" * 32)
            for change in (editing.with_active_key, editing.without_others):
                data = change(data, parse_authkeys(data, scratch / "authkeys").keys, 9)
            assert parse_authkeys(data, scratch / "authkeys").keys.active.secret == b"5a" * 32


@target()
def haresources(data, scratch):
    from cib.document import Document
    from cib.operations import apply_requests
    from cib.schema import validate
    from crmd.classic_import import to_cib
    from crmd.classic_import.haresources import parse_haresources
    from crmd.classic_import.primitives import script_finder
    from tests.unit.crmsh.samples import EMPTY

    result = parse_haresources(data, scratch / "haresources", NODES)
    if result.lines and not any(each.severity == "error" for each in result.problems):
        settings = to_cib.LegacySettings(scratch, NODES, "on", (), {})
        with suppress(to_cib.ImportRefused):
            plan = to_cib.plan_import(result.lines, settings, script_finder(scratch, (), lambda unit: True))
            to_cib.describe(plan)
            apply_requests(Document.from_bytes(EMPTY.encode()), to_cib.requests(plan), validator=validate)


@target()
def corosync_conf(data, scratch):
    from heartbeat.config import corosync_conf as conf
    from heartbeat.corosync.quorum_settings import read_quorum
    from ipc.tool_error import Failure
    from manage.backups import corosync_files
    from manage.common.secrets_in_files import Masking
    from manage.importers.pacemaker_and_heartbeat.corosync_conf import read_corosync_conf
    from manage.stack.corosync import node_list

    said = conf.decoded(data)
    Masking().corosync_conf(said)
    assert conf.encoded(said) == data
    with suppress(conf.BadConf):
        conf.config_digest(conf.parse(said))
        assert conf.parse(conf.with_value(said, "totem.token", "4321")).get("totem.token") == "4321"
    with suppress(conf.BadConf):
        names = [each.name for each in node_list.listed(conf.parse(said))]
        grown = node_list.with_next_version(node_list.with_node(said, "newcomer", {0: "192.0.2.77", 1: "192.0.2.78"}))
        read_quorum(conf.parse(grown)).votes_needed, node_list.port_of(conf.parse(grown), 0)
        shrunk = node_list.with_two_node(node_list.without_node(grown, "newcomer"))
        assert [each.name for each in node_list.listed(conf.parse(shrunk))] == names
    with suppress(Failure):
        corosync_files.read(data)
        corosync_files.with_moved(data, {"192.0.2.1": "192.0.2.79"})
    with suppress(Failure):
        read_corosync_conf(said, "corosync.conf", resolve=lambda name: ["192.0.2.1"])


def _imported(data, scratch):
    from ipc.tool_error import Failure
    from manage.configuration.editing.working_copy import WorkingCopy
    from manage.configuration.language.parse import parse_line
    from manage.importers.format_detection import propose
    from manage.importers.proposal import Source
    from tests.unit.crmsh.samples import EMPTY

    try:
        proposal = propose([Source(str(scratch / "given"), data, "n1")], WorkingCopy.from_bytes(EMPTY.encode()))
    except Failure:
        return
    for line in proposal.lines:
        if line.strip() and not line.lstrip().startswith("#"):
            parse_line(line)


@target()
def keepalived(data, scratch):
    """Behind each form feed begins a file to include: conf.d/1.conf and so on."""
    main, *included = data.split(b"\f")
    (directory := fresh(scratch) / "conf.d").mkdir()
    for number, content in enumerate(included[:4], 1):
        (directory / f"{number}.conf").write_bytes(content)
    _imported(main, directory.parent)


@target()
def cman(data, scratch):
    _imported(data, scratch)


@target()
def language(data, scratch):
    """What is taken in is shown as lines that can be taken in again."""
    from ipc.tool_error import Failure, is_invalid_character_error
    from manage.common.crm_syntax_errors import LanguageError
    from manage.configuration.checks.verify import verify_cib
    from manage.configuration.editing.load_files import parse_text
    from manage.configuration.editing.load_objects import load_objects
    from manage.configuration.editing.show import text_of
    from manage.configuration.editing.working_copy import WorkingCopy
    from tests.unit.crmsh.samples import TWO_NODES

    copy = WorkingCopy.from_bytes(TWO_NODES.encode())
    try:
        entries = parse_text(text(data), "given")
        load_objects(copy, [each.thing for each in entries], "update", [each.remarks for each in entries])
    except Failure, LanguageError:
        return
    except ValueError as error:
        if is_invalid_character_error(error):  # which shell, tools and console tell as such
            return
        raise
    verify_cib(copy.text.encode())
    parse_text(text_of(copy, copy.objects(), obscure=()), "shown")


@target()
def values(data, scratch):
    """Times of ISO 8601 and of people, durations, scores, lists of hosts, addresses and tokens."""
    from cib.values import date_formats, dates, scalars
    from console.privileged import sessions
    from manage.nodes.joining.token import InvalidToken, JoinToken
    from manage.state.history.time_formats import parse_time
    from ocf.lib.http_client import PageError, read_url
    from stonith import host_mapping

    said, zone = text(data), ZoneInfo("Europe/Berlin")
    for read in (
        lambda: date_formats.format_instant(dates.parse_instant(said, zone, NOW), zone),
        lambda: date_formats.format_instant(dates.add_duration(NOW, date_formats.parse_duration(said), zone), zone),
        lambda: date_formats.parse_period(said, zone, NOW),
        lambda: parse_time(said, NOW, zone),
        lambda: scalars.readable_interval(scalars.parse_interval_ms(said)),
        lambda: scalars.parse_score(said),
        lambda: scalars.parse_boolean(said),
    ):
        with suppress(scalars.ValueFormatError):
            read()
    host_mapping.parse_host_list(said), host_mapping.parse_host_map(said), host_mapping.parse_list_output(said)
    with suppress(InvalidToken):
        JoinToken.parse(said)
    with suppress(PageError):
        read_url(said)
    assert sessions.read(said, b"k" * 32, NOW) is None


@target()
def users(data, scratch):
    """What is taken away is gone, and what is added is there beside the rest."""
    from crmd.remote_access.users import read_users, with_certificate, without_token, without_user

    said = text(data)
    known = read_users(said)
    for name in known.names():
        assert name not in read_users(without_user(said, name)).names()
    for digest in known.tokens:
        assert digest not in read_users(without_token(said, digest)).tokens
    assert set(read_users(with_certificate(said, "carol", "5a" * 32)).names()) == {*known.names(), "carol"}


@target()
def settings(data, scratch):
    """As crm.conf, as the console's list of other clusters, as a unit of systemd and as the name of a time zone."""
    from console.privileged.cluster_list_file import other_clusters
    from crmsh.invocation import preferences
    from manage.resources.agents.systemd_dependencies import settings_in
    from pengine.local_timezone import local_zone

    (path := fresh(scratch) / "crm" / "crm.conf").parent.mkdir(0o700)
    path.write_bytes(data)
    path.chmod(0o600)
    list(settings_in(path)), local_zone(text(data).replace("\0", ""))
    try:
        other_clusters(path)
    except ValueError as error:
        assert str(error).startswith(str(path))  # noqa: PT017
    before, _ = preferences.load()
    preferences.save_preferences({"skill-level": "operator"})
    assert preferences.load()[0] == {**before, "skill-level": "operator"}


def _wizards():
    from manage.wizards import definition

    for name in definition.names():
        slots = definition.all_parameters(definition.load(name))
        given = (f"{each.name}={value}" for each in slots if (value := each.parameter.example or each.default))
        yield "\n".join((name, *given)).encode()


@target(made=_wizards)
def wizard(data, scratch):
    """Its name, and a line for each value."""
    from ipc.tool_error import Failure
    from manage.configuration.editing.load_files import parse_text
    from manage.wizards import arguments, definition

    name, *lines = text(data).split("\n")
    with suppress(arguments.WizardError, Failure):
        filled = arguments.fill(definition.load(name), dict(line.partition("=")[::2] for line in lines), NODES)
        filled.preparations(), filled.warnings(), parse_text(filled.lines(), name)
