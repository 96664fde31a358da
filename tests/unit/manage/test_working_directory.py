"""Temporary working directories tolerate concurrent cleanup."""

import tempfile

from manage.common.temporary_directory import WorkingDirectory, remove_abandoned


def test_directory_removed_before_locking_is_recreated(tmp_path, monkeypatch):
    make, made = tempfile.mkdtemp, []

    def make_while_another_clears_up(**where):
        made.append(make(**where))
        if len(made) == 1:
            remove_abandoned(tmp_path, "work-")
        return made[-1]

    monkeypatch.setattr(tempfile, "mkdtemp", make_while_another_clears_up)
    with WorkingDirectory(tmp_path, "work-") as path:
        assert [str(path)] == made[1:]
        remove_abandoned(tmp_path, "work-")
        assert path.is_dir()
    assert not list(tmp_path.iterdir())
