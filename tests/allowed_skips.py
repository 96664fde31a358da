"""The skips that CI accepts. With `./run test --strict-skips`, any other skip fails its stage."""

from dataclasses import dataclass

from tests.results import Result


@dataclass(frozen=True)
class AllowedSkip:
    """Allows the tests whose IDs start with one of `tests` to skip with a message that contains `message`."""

    tests: tuple[str, ...]
    message: str
    reason: str
    in_full_run: bool = True


ALLOWED = (
    AllowedSkip(
        ("conformance/", "property/pengine/test_recorded_graph_invariants.py", "unit/cib/test_against_pacemaker.py"),
        "not beside the project",
        "Pacemaker's recorded results are not part of this repository",
    ),
    AllowedSkip(
        ("lab/upgrades/test_released_state.py",),
        "not beside the project",
        "the archived state of the releases is not part of this repository",
    ),
    AllowedSkip(
        ("lab/services/test_postgresql_manual.py", "unit/ocf/postgres/test_agent.py"),
        "needs PostgreSQL 18",
        "`.ci/run` installs it only if micromamba is available",
    ),
    AllowedSkip(("lab/services/test_sap_hana.py",), "needs SAPHanaSR-angi", "Debian does not package SUSE's agents"),
    AllowedSkip(
        ("lab/services/test_clouds.py",),
        "needs Debian's",
        "the clouds' tools are large, so only `.ci/run --full` installs them",
        in_full_run=False,
    ),
    AllowedSkip(
        ("lab/health/test_health_diagnosis.py",),
        "./run test --full",
        "unit tests cover the messages",
        in_full_run=False,
    ),
    AllowedSkip(
        ("lab/migration/test_keepalived_agents.py",),
        "a kernel without IPVS",
        "a test cannot remove IPVS from the host's kernel",
    ),
    AllowedSkip(
        ("lab/agents/test_agent_platforms.py",), "leaves files unlabelled", "a test cannot disable SELinux on the host"
    ),
    AllowedSkip(
        ("property/cib/test_patches_of_pacemaker.py",), "only Pacemaker 2.1", "Pacemaker 3 cannot write legacy patches"
    ),
    AllowedSkip(("unit/cib/test_catalogue.py",), "the document sets it", "the test's CIB overrides this default"),
    AllowedSkip(("lab/faults/test_overload.py",), "no cgroup can limit", "a test cannot enable the host's controllers"),
)


def reason_for(skip: Result, *, full: bool) -> str:
    """Return the reason why a skip is allowed, or an empty string if it is not."""
    for allowed in ALLOWED:
        is_listed = skip.test.removeprefix("tests/").startswith(allowed.tests) and allowed.message in skip.skip_message
        if is_listed and (allowed.in_full_run or not full):
            return allowed.reason
    return ""
