"""The routine work of both roles: applying the parameters, checking the installation, and archiving leftover WAL."""

import shutil
import time
from contextlib import suppress

from ocf.agent import AgentError
from ocf.postgres.config_text import is_same_value
from ocf.postgres.hba_text import Block
from ocf.postgres.instance import Instance
from ocf.postgres.queries import Configuration

_LOW_SPACE_BYTES = 128 << 20
_ARCHIVE_RETRY_S = 5.0


def apply_parameters(instance: Instance, configuration: Configuration) -> bool:
    """Update the running server's configuration, and return whether it changed. Problems only produce warnings."""
    has_changed = instance.accept_settings() | instance.config.write()
    errors = configuration_errors(instance, configuration)
    if not (has_changed or errors or configuration.pending_restart):
        instance.config.confirm_settings()
    try:
        has_changed |= instance.config.redirect_old_server() | _update_access_rules(instance, configuration)
    except OSError as error:
        instance.warnings.append(f"cannot write {instance.config.hba_file()}: {error}")
    if has_changed:
        instance.server.reload()
    instance.warnings += errors
    instance.warnings += instance.config.overrides()
    _check_installation(instance)
    return has_changed


def configuration_errors(instance: Instance, configuration: Configuration) -> list[str]:
    """Describe the errors with which the server would not start again."""
    errors = [f"error in {each.file}, line {each.line}: {each.error}" for each in configuration.errors]
    for name, default in (
        (("ssl_cert_file", "server.crt"), ("ssl_key_file", "server.key")) if configuration.has_tls else ()
    ):
        if not (path := instance.data.path / (instance.config.value(name) or default)).exists():
            errors.append(f"ssl is on, but {path} does not exist")
    return errors


def _update_access_rules(instance: Instance, configuration: Configuration) -> bool:
    memory, rules, reports = instance.memory, instance.access_rules, instance.cluster.reports
    addresses = {name: reports[name].addresses if name in reports else () for name in instance.cluster.state.nodes}
    needs_tls = configuration.has_tls and (configuration.has_tls_client or (rules.block() or Block()).needs_tls)
    has_changed = rules.update_replication(addresses, needs_tls=needs_tls) | _update_login(instance, configuration)
    if (parameter := instance.call.text("hba")) != memory.rejected_rules[0] or not parameter:
        try:
            return rules.update_parameter(instance.queries) or has_changed
        except ValueError as error:
            memory.rejected_rules = parameter, str(error)
    instance.warnings.append(f"the parameter hba was not applied: {memory.rejected_rules[1]}")
    return has_changed


def _update_login(instance: Instance, configuration: Configuration) -> bool:
    """Remove the temporary rule for the system user as soon as the agent's own role works."""
    rules = instance.access_rules
    try:
        if rules.update_map():
            return True
    except OSError as error:
        instance.warnings.append(f"cannot write {instance.config.ident_file()}: {error}")
    if not configuration.has_agent_role or not (rules.block() or Block()).admits_system_user:
        return False
    return instance.queries.admits_agent_role() and rules.admit_system_user(False)


def _check_installation(instance: Instance) -> None:
    if instance.server.runs_replaced_program():
        instance.warnings.append("restart pending, because PostgreSQL's programs were upgraded")
    for path in (instance.data.path, instance.data.path / "pg_wal"):
        if shutil.disk_usage(path).free < _LOW_SPACE_BYTES:
            instance.warnings.append(f"less than {_LOW_SPACE_BYTES >> 20} MB are free for {path}")
            break
    instance.warnings += [
        f"{each} has changes that were made outside the cluster and are not on the primary. Check it, and delete it"
        for each in instance.data.abandoned_copies()
    ]


def take_over_backlog(instance: Instance) -> None:
    """Take over the WAL that this server had to archive as a primary.

    The WAL of an unsupervised instance may conflict with the archive, so only its timeline is reserved there.
    """
    names = instance.backlog.left_in_pg_wal()
    if instance.data.is_marked():
        names = [name for name in names if name.endswith(".history")]
    if names and is_same_value(instance.config.value("archive_mode"), "on"):
        _prepare_backlog(instance)
        instance.backlog.take_over(names)


def keep_wal_of_lost_primary(instance: Instance) -> None:
    """Queue the WAL that this standby has received, because its absent primary may not have archived all of it.

    Call this before the promotion, whose checkpoint removes these files.
    """
    config = instance.config
    if instance.data.is_marked() or not (
        is_same_value(config.value("archive_mode"), "on") and _archive_command(instance)
    ):
        return
    if names := instance.backlog.received(instance.data.timeline()):
        _prepare_backlog(instance)
        instance.backlog.add_spares(names)


def _prepare_backlog(instance: Instance) -> None:
    instance.backlog.create_directory()
    if instance.config.write():
        instance.server.reload()
    instance.memory.last_archiving = None


def _archive_command(instance: Instance) -> str:
    return "" if instance.config.value("archive_library") else instance.config.value("archive_command")


def archive_backlog(instance: Instance) -> None:
    """Retry archiving the WAL that was taken over, and add a warning while some is left."""
    backlog, memory = instance.backlog, instance.memory
    if not backlog.directory.exists() or backlog.remove_if_done():
        return
    if memory.last_archiving is None or time.monotonic() > memory.last_archiving + _ARCHIVE_RETRY_S:
        memory.last_archiving = time.monotonic()
        with suppress(AgentError, OSError):
            if command := _archive_command(instance):
                backlog.run(command)
    if backlog.own_files():
        instance.warnings.append(
            f"the WAL archive lacks the files in {backlog.directory}. If this persists, see {backlog.log}. "
            "If the archive rejects them because it has them already, delete the directory"
        )
