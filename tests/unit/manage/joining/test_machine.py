"""Detection of conflicting cluster software."""

from __future__ import annotations

from pathlib import Path

from manage.nodes.joining.host_facts import other_software


def test_running_or_enabled_cluster_software_is_reported(tmp_path: Path) -> None:
    for number, name in enumerate(("corosync", "bash", "corosync", "pacemakerd"), 1):
        (tmp_path / f"proc/{number}").mkdir(parents=True)
        (tmp_path / f"proc/{number}/comm").write_text(f"{name}\n")
    (tmp_path / "proc/1/exe").symlink_to("/usr/sbin/corosync")
    (tmp_path / "proc/4/exe").symlink_to("/usr/bin/python3")  # our tool of this name, which agents call
    wants = tmp_path / "etc/systemd/system/multi-user.target.wants"
    wants.mkdir(parents=True)
    for name in ("corosync", "pacemaker", "ssh"):
        (wants / f"{name}.service").touch()
    (running,) = other_software(tmp_path)  # nothing is started by a systemd that does not run
    assert running.text.startswith("corosync is running")
    (tmp_path / "run/systemd/system").mkdir(parents=True)
    assert [finding.remedy for finding in other_software(tmp_path)] == [
        f"run 'systemctl disable --now {name}', which also stops any resources that it runs here"
        for name in ("corosync", "pacemaker")
    ]
