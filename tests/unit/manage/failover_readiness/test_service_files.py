"""The list of a service's files, and their comparison between two nodes, on files in a temporary directory."""

import os
import shutil
import sqlite3
import tarfile
from contextlib import closing
from functools import partial

import pytest

from crmsh.levels.resources.resource_files import difference_lines
from ipc.tool_error import Failure
from manage.resources.service_files import collection, data_directories, examination, listing, packages, path_rules
from manage.resources.service_files.copying import copy_files, plan_copy
from manage.resources.service_files.data_directories import DataDeclaration
from manage.resources.service_files.differences import Difference, compare, file_with_fixed_address, summarised
from manage.resources.service_files.examination import Examiner
from manage.resources.service_files.items import Examined, Item, Question, State
from manage.resources.service_files.listing import FileList
from ocf.lib.mounts import parse_mountinfo
from tests.unit.crmsh.cluster.test_cluster_copy import ACCESS, acl

NAMES, ADDRESSES = ["n1", "n2"], ["10.0.0.1", "10.0.0.2"]


@pytest.fixture
def app(tmp_path, monkeypatch):
    """An application's directory. The temporary directory counts as an ordinary one, and its owner as root."""

    def is_written(path, status, tree, uid):
        return data_directories.is_written(path, status, tree or tmp_path.stat(), uid or os.getuid())

    monkeypatch.setattr(listing, "is_written", is_written)
    monkeypatch.setattr(listing, "STATE", (f"{tmp_path}/var",))
    monkeypatch.setattr(listing, "VOLATILE", ("/run", "/proc", "/dev"))
    monkeypatch.setattr(listing, "DATA", (f"{tmp_path}/var",))
    (root := tmp_path / "app").mkdir()
    (root / "server.py").write_text("print('hello')\n")
    return root


def states(*items):
    examiner = Examiner(Question(list(items), NAMES, ADDRESSES, with_times=True))
    return {each: examiner.examine(each) for each in items}


def changes(item, edit):
    """Return the differences between a tree before an edit, as the active node, and after it."""
    before = states(item)
    edit()
    after = states(item)
    found = compare([item], "n1", _with_parents(before), _with_parents(after), shares_files=False)
    return {os.path.relpath(each.name, item.name): each for each in summarised(found)}


class _with_parents(dict):
    def get(self, item, default=None):
        return super().get(item, Examined())


def listed(fill, mount_points=(), excluded=()):
    fill(files := FileList(mount_points, NAMES, excluded))
    return {(each.kind, each.name) for each in files.finish(packages.Owners())}


def test_content_mode_links_and_missing_directories_differ(app):
    for name in ("lib", "templates"):
        (app / name).mkdir()
        (app / name / "file").write_text("one")
    (app / "current").symlink_to("lib")
    (app / os.fsdecode(b"caf\xe9")).touch()

    def edit():
        (app / "lib/file").write_text("two")
        (app / "server.py").chmod(0o600)
        shutil.rmtree(app / "templates")
        (app / "current").unlink()
        (app / "current").symlink_to("templates")
        (app / os.fsdecode(b"caf\xe9")).unlink()

    found = changes(Item("content", str(app)), edit)
    assert {name: each.change for name, each in found.items()} == {
        "lib/file": "differs", "server.py": "permissions", "templates": "missing", "current": "differs",
        os.fsdecode(b"caf\xe9"): "missing",
    }  # fmt: skip
    assert not any("two" in each.text or not each.can_copy for each in found.values())


def test_only_node_specific_files_are_skipped_and_skipped_directories_are_named(app):
    skipped = ("__pycache__/a.pyc", ".git/HEAD", "shop.log", "n1.pem", "local/own", "server.py~")
    compared = ("web/cache/__init__.py", "vendor/psr/log/Logger.php", "Gemfile.lock", "data/rates.db")
    for name in (*skipped, *compared):
        (app / name).parent.mkdir(parents=True, exist_ok=True)
        (app / name).write_text("one")

    def edit():
        for name in (*skipped, *compared, "written-when-active"):
            (app / name).write_text("two")

    item = Item("content", str(app), (f"{app}/loc*",))
    assert {name for name, each in changes(item, edit).items() if not each.is_harmless} == set(compared)
    assert [os.path.basename(each) for each in states(item)[item].skipped] == [b".git", b"local"]


def test_an_acl_differs_although_the_mode_is_equal(app):
    (key := app / "key").touch(0o640)
    os.setxattr(key, ACCESS, acl(4321))
    found = changes(Item("content", str(app)), lambda: os.removexattr(key, ACCESS))
    assert found["key"].text.endswith("0640 with the ACL group::---,user:4321:r--")


@pytest.mark.parametrize(
    ("name", "text", "is_harmless"),
    [("a.conf", "# note\n\nport 1\n", True), ("a.conf", "#port 1\n", False), ("a.conf", "#include b\nport 1\n", False),
     ("a.css", "#id {}\nport 1\n", False)],
)  # fmt: skip
def test_only_comments_in_settings_are_harmless(app, name, text, is_harmless):
    (app / name).write_text("port 1\n")
    found = changes(Item("content", str(app)), lambda: (app / name).write_text(text))[name]
    assert (found.is_harmless, found.can_copy) == (is_harmless, True)


@pytest.mark.parametrize(("compiled_at", "is_harmless"), [(200, True), (50, False)])
def test_a_compiled_table_may_differ_unless_it_is_older_than_its_source(app, compiled_at, is_harmless):
    (app / "map.conf").write_text("a b\n")
    (table := app / "map.conf.db").write_bytes(b"\0one")
    os.utime(app / "map.conf", (100, 100))
    found = changes(Item("content", str(app)), lambda: (table.write_bytes(b"\0two"), os.utime(table, (0, compiled_at))))
    assert found["map.conf.db"].is_harmless is is_harmless


@pytest.mark.parametrize(
    ("other", "can_copy"),
    [("name n2\nbind 10.0.0.2\n", None), ("name n2\nbind 10.0.0.2\nmore\n", False), ("name n1\nbind 10.0.0.1\nx", True),
     ("name n11\nbind 10.0.0.21\n", True)],
)  # fmt: skip
def test_a_copy_never_replaces_a_nodes_own_name_or_address(app, other, can_copy):
    (file := app / "server.conf").write_text("name n1\nbind 10.0.0.1\n")
    found = changes(Item("content", str(file)), lambda: file.write_text(other))
    assert [each.can_copy for each in found.values()] == ([] if can_copy is None else [can_copy])


def test_an_address_of_the_active_node_in_equal_files_is_found(app):
    (file := app / "server.conf").write_text("bind 10.0.0.1\n")
    active = states(item := Item("content", str(file)))
    assert file_with_fixed_address([item], "10.0.0.1", active, active) == str(file)
    file.write_text("bind 10.0.0.2\n")
    assert not file_with_fixed_address([item], "10.0.0.1", active, states(item))


def test_a_tree_past_the_limit_is_not_checked(app):
    with (app / "image").open("wb") as file:
        file.truncate(101 << 20)
    (found,) = changes(Item("content", str(app)), lambda: (app / "server.py").unlink()).values()
    assert (found.change, found.can_copy) == ("not-checked", False)


def test_a_network_filesystem_is_not_accessed(app, monkeypatch):
    monkeypatch.setattr(examination, "network_mounts", lambda: {f"{app}/nfs": "server:/export"})
    (app / "nfs").mkdir()
    (app / "nfs/file").touch()
    tree, inside = Item("content", str(app)), Item("data", f"{app}/nfs/file")
    found = states(tree, inside)
    assert [os.path.basename(each) for each in found[tree].states] == [b"app", b"server.py"]
    monkeypatch.setattr(examination, "network_mounts", dict)
    unmounted = _with_parents(states(item := Item("data", f"{app}/nfs")))
    mounted = _with_parents({item: Examined({os.fsencode(item.name): State("network filesystem")})})
    (difference,) = compare([item], "n1", mounted, unmounted, shares_files=False)
    assert (difference.change, difference.can_copy) == ("differs", False)


def test_a_long_answer_is_fetched_in_parts(app, monkeypatch):
    for number in range(40):
        (app / f"{number}.conf").write_text(str(number))
    question = Question([Item("content", str(each)) for each in app.iterdir()], NAMES, ADDRESSES)

    def inspect(document, node, topic, asked):
        lines = examination.examine_items(collection.msgspec.json.decode(asked, type=Question), bytes_max=3000)
        return type("Output", (), {"out": b"".join(lines), "code": 0})

    monkeypatch.setattr(collection, "inspect_node", inspect)
    found = collection._ask(None, question, partial(collection._decoded, Examined), "n2")  # noqa: SLF001
    assert [list(found[each].states) for each in question.items] == [
        [os.fsencode(each.name)] for each in question.items
    ]


@pytest.mark.parametrize(("encoding", "end"), [("utf-8", "\n"), ("utf-8-sig", "\r\n"), ("latin-1", "\r")])
def test_the_list_follows_the_paths_that_a_script_mentions(app, tmp_path, encoding, end):
    for name in ("var/shop/deep", "releases/5", "shared", "certificates"):
        (tmp_path / name).mkdir(parents=True)
    for name in ("certificates/site.pem", "unused", "shared/file", "own", "n1.conf"):
        (tmp_path / name).touch()
    (tmp_path / "live").symlink_to("releases/5")
    mentioned = ("certificates/site.pem", "var/shop/deep/log", "live", "shared/file", "absent", "own", "n1.conf")
    lines = [f"# é {tmp_path}/unused", *(f'path = "{tmp_path}/{each}"' for each in mentioned)]
    (app / "server.py").write_text("\n".join(lines), encoding, newline=end)
    found = listed(lambda files: files.add_program(f"{app}/server.py"), [f"{tmp_path}/shared"], [f"{tmp_path}/own"])
    assert {os.path.relpath(name, tmp_path) for kind, name in found if kind == "content"} == {
        "app", "app/server.py", "certificates/site.pem", "live", "releases/5",
    }  # fmt: skip
    assert "data" in dict(found)


@pytest.mark.parametrize("path", ["/", "/etc", "/opt", "/etc/ssl/private", "/usr/local/bin", "/var/www", "/home/anna"])
def test_directories_of_many_programs_are_never_listed_whole(path):
    assert path_rules.is_shared_directory(path)
    assert listed(lambda files: (files.add_path(path), files.add_application(path))) == set()


def test_a_node_without_the_package_gets_no_files():
    package, file = Item("package", "nginx"), Item("content", "/etc/nginx")
    active = {package: Examined({b"nginx": State("1.22")}), file: Examined({b"/etc/nginx": State("directory")})}
    plan = plan_copy(compare([package, file], "n1", active, _with_parents(), shares_files=False))
    assert (plan.changes, [each.text for each in plan.remaining]) == ([], ["the package nginx is not installed"])


@pytest.fixture
def local_destination(tmp_path, monkeypatch):
    """Let a copy to localhost keep its backups in the temporary directory, and leave systemd alone."""
    monkeypatch.setenv("PACEKEEPER_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    (tmp_path / "systemctl").symlink_to("/bin/true")


@pytest.mark.usefixtures("local_destination")
def test_a_copy_backs_up_the_files_that_it_deletes(app):
    extra = app / "local.conf"
    extra.write_text("only here")
    found = [Difference(Item("content", str(app)), str(extra), "extra", "", can_copy=True)]
    backup_path = copy_files("app", "localhost", "localhost", found)
    assert backup_path
    with tarfile.open(backup_path) as backup:
        assert [(f"/{each.name}", backup.extractfile(each).read()) for each in backup] == [(str(extra), b"only here")]
    assert not extra.exists()


@pytest.mark.usefixtures("local_destination")
def test_a_copy_keeps_a_backup_and_changes_nothing_if_the_source_is_unreadable(app, tmp_path):
    odd = app / "-a $(b) *\nc"
    odd.write_text("new")
    found = list(changes(Item("content", str(app)), lambda: odd.write_text("old")).values())
    with tarfile.open(copy_files("app", "localhost", "localhost", found)) as backup:
        assert [(f"/{each.name}", backup.extractfile(each).read()) for each in backup] == [(str(odd), b"old")]
    odd.unlink()
    with pytest.raises(Failure, match="cannot read the files on localhost"):
        copy_files("app", "localhost", "localhost", found)
    assert len(list((tmp_path / "state/replaced-files").iterdir())) == 1


def test_nothing_is_copied_if_a_tree_was_not_compared(app):
    (app / "image").touch()
    os.truncate(app / "image", 101 << 20)
    items = [Item("content", str(app)), Item("content", str(app / "server.py"))]
    active = _with_parents(states(*items))
    (app / "server.py").unlink()
    found = compare(items, "n1", active, _with_parents(states(*items)), shares_files=False)
    assert ([each.change for each in found], plan_copy(found).changes) == (["not-checked", "missing"], [])


def test_the_files_of_a_resource_that_runs_on_the_destination_are_not_copied(app):
    (app / "other").touch()
    found = changes(Item("content", str(app)), lambda: [each.unlink() for each in app.iterdir()])
    plan = plan_copy(list(found.values()), {Item("content", str(app), ("*.py",)): "intranet"})
    assert [each.name for each in plan.changes] == [f"{app}/server.py"]
    assert "because intranet runs on this node" in plan.remaining[0].text


@pytest.mark.parametrize("is_requested", [False, True])
def test_a_directory_that_only_a_script_mentions_is_compared_but_not_copied(app, tmp_path, is_requested):
    (other := tmp_path / "other").mkdir()
    (other / "file").touch()
    (app / "backup").write_text(f"#!/bin/sh\ntar czf - {other}\n")
    files = FileList((), NAMES, ())
    files.add_program(f"{app}/backup")
    if is_requested:
        files.add_requested(str(other))
    (item,) = (each for each in files.finish(packages.Owners()) if each.name == str(other))
    plan = plan_copy(list(changes(item, (other / "file").unlink).values()))
    assert (len(plan.changes), len(plan.remaining)) == ((1, 0) if is_requested else (0, 1))


@pytest.mark.parametrize("path", ["/etc/netplan/01.yaml", "/etc/wireguard", "/etc/network/interfaces", "/etc/lvm"])
def test_network_and_storage_configuration_is_node_specific(path):
    assert path_rules.is_node_specific(path)


def data_of(app, **declared):
    files = FileList((), NAMES, (), DataDeclaration(**declared))
    files.add_program(f"{app}/server.py")
    trees = [each for each in files.finish(packages.Owners()) if each.name == str(app) and each.kind == "content"]
    compared = {os.path.basename(path).decode() for path in states(*trees)[trees[0]].states}
    return {os.path.basename(path): place for path, place in files.data(packages.Owners()).items()}, compared


def test_data_is_recognised_by_evidence_and_is_not_compared(app):
    with closing(sqlite3.connect(app / "orders")) as database:
        database.execute("CREATE TABLE orders (id)")
    (app / "orders-wal").touch()
    (app / "incoming").mkdir()
    (app / "incoming").chmod(0o777)
    (app / "incoming/file").touch()
    (app / "uploads").mkdir()
    assert data_of(app) == ({"orders": "local", "incoming": "local"}, {"app", "server.py", "uploads"})


@pytest.mark.parametrize("place", ["shared", "replicated", "disposable"])
def test_declared_data_is_not_left_behind(app, tmp_path, place):
    (spool := tmp_path / "spool").mkdir()
    spool.chmod(0o777)
    (app / "server.py").write_text(f"SPOOL = '{spool}'")
    assert data_of(app)[0] == {"spool": "local"}
    assert data_of(app, **{place: (str(spool),)})[0] == {"spool": place}


def test_a_packaged_directory_needs_a_declaration_once_it_has_data(tmp_path):
    (tmp_path / "temporary").mkdir()
    (tmp_path / "lock").touch()
    assert DataDeclaration().place_of(str(tmp_path), is_packaged=True) == "empty"
    (tmp_path / "temporary/dump").write_text("data")
    assert DataDeclaration().place_of(str(tmp_path), is_packaged=True) == "local"
    assert DataDeclaration([f"{tmp_path}/temporary"]).place_of(str(tmp_path), is_packaged=False) == "empty"


@pytest.mark.parametrize(
    ("shared", "bound", "is_local"),
    [("8:17 /", "8:17 /nfsinfo", False), ("8:17 /", "8:1 /nfsinfo", True), ("8:1 /a", "8:1 /b", True)],
)
def test_a_bind_mount_from_a_cluster_filesystem_is_not_listed(app, monkeypatch, shared, bound, is_local):
    table = f"2 1 {shared} /srv/nfs rw - ext4 /dev/disk rw\n3 1 {bound} {app} rw - ext4 /dev/disk rw\n"
    monkeypatch.setattr(data_directories, "read_mounts", lambda: parse_mountinfo(table))
    files = FileList(["/srv/nfs"], NAMES, ())
    files.add_written(str(app))
    assert files.data(packages.Owners()) == ({str(app): "local"} if is_local else {})
    assert files.finish(packages.Owners()) == [Item("data", str(app))] * is_local


def test_a_package_does_not_claim_the_directory_of_another_server(tmp_path, monkeypatch):
    monkeypatch.setattr(listing, "_PACKAGED_UNITS", str(tmp_path))
    (tmp_path / "apache2.service").touch()
    owners = {"/usr/lib/php.service": "php", f"{tmp_path}/apache2.service": "apache2"}
    monkeypatch.setattr(packages, "_owners", lambda paths: owners)
    installed = [packages.PackageFile(each, "", 0) for each in ("/etc/apache2", "/etc/php")]
    monkeypatch.setattr(packages, "files_of", lambda names: {"php": installed})
    files, added = FileList((), NAMES, ()), []
    monkeypatch.setattr(files, "add_path", added.append)
    files.add_unit_file("/usr/lib/php.service")
    files.add_package_directories(packages.Owners())
    assert added == ["/etc/php"]


def test_only_the_entries_of_a_directory_that_systemd_creates_are_compared():
    item = Item("data", "/var/log/shop", user="shop", is_guess=True)
    active = {item: Examined({b"/var/log/shop": State("directory", "shop"), b"/var/log/shop/out": State("", "shop")})}
    passive = {item: Examined(active[item].states | {b"/var/log/shop/out": State("", "root")})}
    assert compare([item], "n1", _with_parents(active), _with_parents(), shares_files=False) == []
    (found,) = compare([item], "n1", _with_parents(active), _with_parents(passive), shares_files=False)
    assert found.text == "/var/log/shop/out belongs to root, not to shop"


def test_each_entry_of_a_data_directory_is_a_difference_and_only_the_text_is_shortened():
    item, paths = Item("data", "/var/log/shop", user="shop"), [f"/var/log/shop/{name}" for name in "abc"]

    def owned_by(user):
        entries = {path.encode(): State("", user) for path in paths}
        return _with_parents({item: Examined({b"/var/log/shop": State("directory", "shop")} | entries)})

    found = compare([item], "n1", owned_by("shop"), owned_by("root"), shares_files=False)
    assert [each.text for each in found] == [f"{path} belongs to root, not to shop" for path in paths]
    assert difference_lines("n2", found) == [f"n2: {found[0].text}, and 2 more of /var/log/shop differ likewise"]


def test_a_unit_s_state_directory_cannot_be_declared_as_read_only(app, tmp_path):
    (state := tmp_path / "var/cache-server").mkdir(parents=True)
    (state / "dump").write_text("data")
    files = FileList((), NAMES, ())
    files.add_requested(str(state))
    files.add_state(str(state))
    assert list(files.data(packages.Owners()).values()) == ["local"]


def test_the_compiled_table_of_a_mentioned_file_is_listed(app, tmp_path):
    for name in ("aliases", "aliases.db"):
        (tmp_path / name).touch()
    assert ("content", f"{tmp_path}/aliases.db") in listed(lambda files: files.add_text(f"hash:{tmp_path}/aliases"))


def test_the_wizard_takes_a_file_that_changed_while_the_unit_ran_for_data(app):
    for name in ("notes.json", "old.json"):
        (app / name).write_text("[]")
    os.utime(app / "old.json", (50, 50))
    files = FileList((), NAMES, ())
    files.add_program(f"{app}/server.py")
    files.add_changed_files(100)
    assert files.data(packages.Owners()) == {f"{app}/notes.json": "local"}
