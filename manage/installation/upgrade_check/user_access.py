"""Names the users who had full access in release 1.2, and whom the installed version restricts."""

from __future__ import annotations

import grp
from collections.abc import Iterator

from cib.access.acls import Subject, acls_apply
from cib.configuration import cluster_options
from cib.document import Document
from ipc.access.permission_table import GROUP
from ipc.access.user_groups import groups_of
from manage.access.acl_roles import ALL, describe_access, role_of
from manage.common.suggested_fix import advise
from manage.health.findings.health_finding import RISK, Finding


def about_user_access(document: Document) -> Iterator[Finding]:
    """Yield a finding for each member of haclient, and each user with a role, who would lose full access."""
    if cluster_options(document).enable_acl:
        return
    targets = document.root.iterfind("configuration/acls/acl_target")
    for name in sorted({*_members(), *(each.get("name") or each.get("id", "") for each in targets)}):
        subject = Subject.local(name, groups_of(name))
        if acls_apply(document, subject) and role_of(document, subject) != ALL:
            yield Finding.of(
                RISK,
                "upgrade.user-access",
                f"with the installed version, {describe_access(document, subject)}",
                remedy=advise("To keep full access, assign that role", "crm cluster remote role", name, ALL),
            )


def _members() -> list[str]:
    try:
        return grp.getgrnam(GROUP).gr_mem
    except KeyError:
        return []
