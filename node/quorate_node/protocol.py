"""The requests and responses. Only the type checker and the tests import this module.

Generated from src/protocol/ and src/health/, which document the fields. Do not edit: run
`UPDATE=1 scripts/run-tests.sh offline project::python_types::`.
"""

from typing import Any, Literal, Optional, TypedDict, Union


class AdoptedServer(TypedDict):
    data_directory: str
    programs: str
    port: int
    config_file: str
    hba_file: str
    ident_file: str
    old_units: list[str]
    python: str
    member_slots: list[str]


AdoptedService = Literal[
    "etcd",
    "patroni",
    "haproxy",
    "keepalived",
]


Side = Literal[
    "old",
    "new",
]


class ServiceSides(TypedDict):
    current: Optional[Side]
    runs_on: list[Side]


class ServerState(TypedDict):
    is_running: bool
    is_primary: bool


class AdoptionStatus(TypedDict):
    services: dict[AdoptedService, ServiceSides]
    server: Optional[ServerState]
    is_patroni_running: bool
    is_patroni_unpaused: bool
    has_vip: bool


class AdoptionStepStatus(TypedDict):
    kind: Literal["status"]


class ServiceAdoption(TypedDict):
    service: AdoptedService
    old_units: list[str]
    unit: str
    files: list[str]
    links: dict[str, str]


class HostAdoption(TypedDict):
    services: list[ServiceAdoption]
    server: Optional[AdoptedServer]
    masked_units: list[str]
    directories: list[str]
    etcd_directory: str
    patroni_address: str
    vip: Optional[str]
    settings: Any


class AdoptionStepKeepOld(TypedDict):
    kind: Literal["keep_old"]
    plan: HostAdoption


class AdoptionStepKeepNew(TypedDict):
    kind: Literal["keep_new"]


class StoreChangeRead(TypedDict):
    kind: Literal["read"]


class StoreChangePause(TypedDict):
    kind: Literal["pause"]


class StoreChangeShare(TypedDict):
    kind: Literal["share"]


class StoreChangeSeed(TypedDict):
    kind: Literal["seed"]
    sync: Any
    primary: Optional[str]
    has_absent_hosts: bool


class StoreChangeResume(TypedDict):
    kind: Literal["resume"]


StoreChange = Union[
    StoreChangeRead,
    StoreChangePause,
    StoreChangeShare,
    StoreChangeSeed,
    StoreChangeResume,
]


class AdoptionStepStore(TypedDict):
    kind: Literal["store"]
    side: Side
    change: StoreChange


class AdoptionStepPinStandbys(TypedDict):
    kind: Literal["pin_standbys"]


class AdoptionStepUnpinStandbys(TypedDict):
    kind: Literal["unpin_standbys"]


class AdoptionStepStartPrimary(TypedDict):
    kind: Literal["start_primary"]


class AdoptionStepStop(TypedDict):
    kind: Literal["stop"]
    service: AdoptedService


class AdoptionStepSwitch(TypedDict):
    kind: Literal["switch"]
    service: AdoptedService
    to: Side
    awaits_release: bool


class AdoptionStepSessions(TypedDict):
    kind: Literal["sessions"]


class AdoptionStepDiscard(TypedDict):
    kind: Literal["discard"]


class AdoptionStepFinish(TypedDict):
    kind: Literal["finish"]


AdoptionStep = Union[
    AdoptionStepStatus,
    AdoptionStepKeepOld,
    AdoptionStepKeepNew,
    AdoptionStepStore,
    AdoptionStepPinStandbys,
    AdoptionStepUnpinStandbys,
    AdoptionStepStartPrimary,
    AdoptionStepStop,
    AdoptionStepSwitch,
    AdoptionStepSessions,
    AdoptionStepDiscard,
    AdoptionStepFinish,
]


class ApplicationLogin(TypedDict):
    role: str
    database: str
    password: str


class ArchiveEnd(TypedDict):
    segment: str
    lsn: int
    bytes: int
    history: str


class ArchivedWalWithData(TypedDict, total=False):
    ahead: ArchiveEnd
    diverged: int
    unreadable: str


ArchivedWal = Union[
    Literal["nothing"],
    ArchivedWalWithData,
]


class _ArchiveSearchOptional(TypedDict, total=False):
    unmarked_timeline: Optional[int]


class ArchiveSearch(_ArchiveSearchOptional):
    wal: ArchivedWal


class BackgroundWork(TypedDict):
    database: str
    subscriptions: list[str]
    jobs: list[int]


class BackupListing(TypedDict):
    info: str
    incomplete: list[str]
    corrupt_files: dict[str, list[str]]


class BackupQuery(TypedDict):
    port: int
    sql: str


class Notice(TypedDict):
    message: str
    hint: str
    arguments: dict[str, str]


class BackupReport(TypedDict):
    is_leader: bool
    is_full: bool
    notices: list[Notice]


class BackupTaskTake(TypedDict):
    kind: Literal["take"]
    is_full: bool


class BackupTaskCheck(TypedDict):
    kind: Literal["check"]


class BackupTaskFindFault(TypedDict):
    kind: Literal["find_fault"]


class BackupTaskTryStaged(TypedDict):
    kind: Literal["try_staged"]
    repository: str


class BackupTaskList(TypedDict):
    kind: Literal["list"]


class BackupTaskPreviewExpiry(TypedDict):
    kind: Literal["preview_expiry"]


class BackupTaskExpire(TypedDict):
    kind: Literal["expire"]
    repository: str
    labels: list[str]


BackupTask = Union[
    BackupTaskTake,
    BackupTaskCheck,
    BackupTaskFindFault,
    BackupTaskTryStaged,
    BackupTaskList,
    BackupTaskPreviewExpiry,
    BackupTaskExpire,
]


class CertificateDetails(TypedDict):
    purpose: str
    path: str
    days_left: Optional[int]
    issuer: str
    serial: str


class CertificateFile(TypedDict):
    purpose: str
    path: str


class CertificateValidation(TypedDict):
    data_directory: str
    files: dict[str, str]
    allow_expired: bool
    is_new: bool
    seconds: int


class PooledLogins(TypedDict):
    ports: list[int]
    user: str


class _ClientQueryOptional(TypedDict, total=False):
    routes: dict[str, int]
    pooled: PooledLogins


class ClientQuery(_ClientQueryOptional):
    hosts: list[str]
    primary_port: int
    replica_port: int
    patroni_configuration: str


class Resolution(TypedDict):
    options: str
    limit: Optional[str]


RestorePurpose = Literal[
    "replace",
    "in_place",
    "rehearsal",
    "scheduled",
]


RestoreStage = Literal[
    "planned",
    "copied",
    "recovered",
    "promoted",
]


class _CopyStateOptional(TypedDict, total=False):
    resolution: Optional[Resolution]


class CopyState(_CopyStateOptional):
    target: str
    timeline: Optional[int]
    purpose: RestorePurpose
    stage: RestoreStage
    is_released: bool
    is_running: bool
    expected_loss: Optional[Notice]


class DatabaseQuery(TypedDict):
    port: int
    sql: str
    parameters: str
    contents: Optional[str]


class DumpFile(TypedDict):
    name: str
    bytes: int
    sha256: str


SourceKind = Literal[
    "backup",
    "replica",
    "set_aside",
]


class LeaderAddress(TypedDict):
    host: str
    port: int


class DumpRequest(TypedDict):
    source: SourceKind
    directory: Optional[str]
    work_directory: Optional[str]
    target: Optional[str]
    timeline: Optional[int]
    resolution: Optional[Resolution]
    accepts_loss: bool
    database: str
    tables: list[str]
    dependents: bool
    existing: Optional[list[str]]
    query: Optional[str]
    timeout_ms: int
    writes_dump: bool
    working_name: Optional[str]
    locations: list[str]
    subject: str
    leader: Optional[LeaderAddress]


class ExtractedTable(TypedDict):
    name: str
    rows: int


class QueryOutput(TypedDict):
    role: str
    output: str


class LoadNeeds(TypedDict):
    roles: list[str]
    tablespaces: dict[str, int]


class MissingObject(TypedDict):
    kind: str
    name: str


class WalLoss(TypedDict):
    first_segment: str
    last_segment: str
    wal_bytes: int
    since: str
    until: str
    reason: Optional[str]


class _DumpedOptional(TypedDict, total=False):
    missing: Optional[list[MissingObject]]
    owners: list[str]


class Dumped(_DumpedOptional):
    directory: str
    files: list[DumpFile]
    last_commit: Optional[str]
    tables: list[ExtractedTable]
    query: Optional[QueryOutput]
    needs: Optional[LoadNeeds]
    notes: list[Notice]
    loss: Optional[WalLoss]
    timeline: Optional[int]
    is_abandoned: Optional[bool]
    subject: Optional[str]


class Login(TypedDict):
    name: str
    password: str


class EtcdAccess(TypedDict):
    login: Login
    key_prefix: str


class EtcdOperationListMembers(TypedDict):
    kind: Literal["list_members"]


class EtcdOperationAddMember(TypedDict):
    kind: Literal["add_member"]
    peer_url: str


class EtcdOperationUpdateMember(TypedDict):
    kind: Literal["update_member"]
    id: str
    peer_url: str


class EtcdOperationRemoveMember(TypedDict):
    kind: Literal["remove_member"]
    id: str


class EtcdOperationTransferLeadership(TypedDict):
    kind: Literal["transfer_leadership"]
    id: str


class EtcdOperationStatus(TypedDict):
    kind: Literal["status"]


class EtcdOperationStatusWithoutTls(TypedDict):
    kind: Literal["status_without_tls"]


class EtcdOperationListAlarms(TypedDict):
    kind: Literal["list_alarms"]


class EtcdOperationClearSpaceAlarm(TypedDict):
    kind: Literal["clear_space_alarm"]
    id: str


class EtcdOperationCompact(TypedDict):
    kind: Literal["compact"]
    revision: str


class EtcdOperationDefragment(TypedDict):
    kind: Literal["defragment"]


class EtcdOperationReadKeys(TypedDict):
    kind: Literal["read_keys"]
    prefix: str


class EtcdOperationDeleteKey(TypedDict):
    kind: Literal["delete_key"]
    key: str


class EtcdOperationEnableAuth(TypedDict):
    kind: Literal["enable_auth"]
    access: Optional[EtcdAccess]


class EtcdOperationDisableAuth(TypedDict):
    kind: Literal["disable_auth"]


class EtcdOperationForceSnapshot(TypedDict):
    kind: Literal["force_snapshot"]


class EtcdOperationDowngrade(TypedDict):
    kind: Literal["downgrade"]
    version: str


class EtcdOperationEndDowngrade(TypedDict):
    kind: Literal["end_downgrade"]


EtcdOperation = Union[
    EtcdOperationListMembers,
    EtcdOperationAddMember,
    EtcdOperationUpdateMember,
    EtcdOperationRemoveMember,
    EtcdOperationTransferLeadership,
    EtcdOperationStatus,
    EtcdOperationStatusWithoutTls,
    EtcdOperationListAlarms,
    EtcdOperationClearSpaceAlarm,
    EtcdOperationCompact,
    EtcdOperationDefragment,
    EtcdOperationReadKeys,
    EtcdOperationDeleteKey,
    EtcdOperationEnableAuth,
    EtcdOperationDisableAuth,
    EtcdOperationForceSnapshot,
    EtcdOperationDowngrade,
    EtcdOperationEndDowngrade,
]


class EtcdQuery(TypedDict):
    url: str
    socket: str
    data_directory: str
    login: Optional[Login]


class EtcdRequest(TypedDict):
    url: str
    socket: str
    seconds: int
    operation: EtcdOperation


class EtcdUsersQuery(TypedDict):
    url: str
    socket: str
    name: str


class Expiry(TypedDict):
    is_leader: bool
    info: str
    deleted: list[str]
    kept: list[str]


class ExtractStepHold(TypedDict):
    kind: Literal["hold"]
    leader: Optional[LeaderAddress]


class ExtractStepRelease(TypedDict):
    kind: Literal["release"]


class ExtractStepSurvey(TypedDict):
    kind: Literal["survey"]
    new_database: Optional[str]


class ExtractStepListObjects(TypedDict):
    kind: Literal["list_objects"]
    database: str


class ExtractStepDump(DumpRequest):
    kind: Literal["dump"]


class ExtractStepFind(DumpRequest):
    kind: Literal["find"]


class ExtractStepPrepareLoad(TypedDict):
    kind: Literal["prepare_load"]
    needs: LoadNeeds


class ExtractStepCheckSpace(TypedDict):
    kind: Literal["check_space"]
    locations: dict[str, int]
    dump_bytes: int
    keeps_wal: bool


class ExtractStepLoad(TypedDict):
    kind: Literal["load"]
    working_name: str
    name: str
    files: list[DumpFile]
    bytes: int


class ExtractStepKeepDump(TypedDict):
    kind: Literal["keep_dump"]


class ExtractStepDiscard(TypedDict):
    kind: Literal["discard"]


ExtractStep = Union[
    ExtractStepHold,
    ExtractStepRelease,
    ExtractStepSurvey,
    ExtractStepListObjects,
    ExtractStepDump,
    ExtractStepFind,
    ExtractStepPrepareLoad,
    ExtractStepCheckSpace,
    ExtractStepLoad,
    ExtractStepKeepDump,
    ExtractStepDiscard,
]


class ExtractRequestHold(ExtractStepHold):
    port: int


class ExtractRequestRelease(ExtractStepRelease):
    port: int


class ExtractRequestSurvey(ExtractStepSurvey):
    port: int


class ExtractRequestListObjects(ExtractStepListObjects):
    port: int


class ExtractRequestDump(ExtractStepDump):
    port: int


class ExtractRequestFind(ExtractStepFind):
    port: int


class ExtractRequestPrepareLoad(ExtractStepPrepareLoad):
    port: int


class ExtractRequestCheckSpace(ExtractStepCheckSpace):
    port: int


class ExtractRequestLoad(ExtractStepLoad):
    port: int


class ExtractRequestKeepDump(ExtractStepKeepDump):
    port: int


class ExtractRequestDiscard(ExtractStepDiscard):
    port: int


ExtractRequest = Union[
    ExtractRequestHold,
    ExtractRequestRelease,
    ExtractRequestSurvey,
    ExtractRequestListObjects,
    ExtractRequestDump,
    ExtractRequestFind,
    ExtractRequestPrepareLoad,
    ExtractRequestCheckSpace,
    ExtractRequestLoad,
    ExtractRequestKeepDump,
    ExtractRequestDiscard,
]


class FailedUpdate(TypedDict):
    database: str
    extension: str
    error: str


class FileCheck(TypedDict):
    path: str
    account: str
    command: list[str]


class FormerLeader(TypedDict):
    name: str
    health_url: str


class HaproxyOperationSaveState(TypedDict):
    kind: Literal["save_state"]


class HaproxyOperationWaitForReload(TypedDict):
    kind: Literal["wait_for_reload"]


class HaproxyOperationFollowLeader(TypedDict):
    kind: Literal["follow_leader"]
    leader: str
    primary_url: str
    others: list[str]
    former: Optional[FormerLeader]
    seconds: int


class HaproxyOperationHoldServer(TypedDict):
    kind: Literal["hold_server"]
    server: str
    is_primary: bool
    url: str
    seconds: int
    stop_seconds: int


class HaproxyOperationWaitUntilDown(TypedDict):
    kind: Literal["wait_until_down"]
    server: str
    backends: list[str]
    seconds: int


class HaproxyOperationCloseSessions(TypedDict):
    kind: Literal["close_sessions"]
    server: str
    backends: list[str]


HaproxyOperation = Union[
    HaproxyOperationSaveState,
    HaproxyOperationWaitForReload,
    HaproxyOperationFollowLeader,
    HaproxyOperationHoldServer,
    HaproxyOperationWaitUntilDown,
    HaproxyOperationCloseSessions,
]


class HaproxyQuery(TypedDict):
    admin_socket: str
    master_socket: str
    address: str
    ports: list[int]


class HttpResponse(TypedDict):
    status: int
    body: str
    gap_ms: Optional[int]


class IndexFailure(TypedDict):
    database: str
    name: str
    error: str


class InspectionRequest(TypedDict):
    database: str
    query: Optional[str]
    timeout_ms: int


class InstalledVersion(TypedDict):
    major: int
    bin_dir: str
    data_dir: str
    settings: Any


class JobProgramShell(TypedDict):
    kind: Literal["shell"]
    script: str
    arguments: list[str]


JobProgram = Union[
    JobProgramShell,
]


class _JobDefinitionOptional(TypedDict, total=False):
    keeps_processes: bool


class JobDefinition(_JobDefinitionOptional):
    key: str
    program: JobProgram
    stall_seconds: int


class JobOperationStart(TypedDict):
    kind: Literal["start"]
    name: str
    definition: JobDefinition
    environment: dict[str, str]


class JobOperationList(TypedDict):
    kind: Literal["list"]


class JobOperationStatus(TypedDict):
    kind: Literal["status"]
    name: str


class JobOperationCancel(TypedDict):
    kind: Literal["cancel"]
    name: str


class JobOperationForget(TypedDict):
    kind: Literal["forget"]
    name: str


JobOperation = Union[
    JobOperationStart,
    JobOperationList,
    JobOperationStatus,
    JobOperationCancel,
    JobOperationForget,
]


class JobProgress(TypedDict):
    phase: str
    bytes_done: Optional[int]
    bytes_total: Optional[int]


class JobStateRunning(TypedDict):
    kind: Literal["running"]


class JobStateSucceeded(TypedDict):
    kind: Literal["succeeded"]


class JobStateFailed(TypedDict):
    kind: Literal["failed"]
    exit_code: int


class JobStateStalled(TypedDict):
    kind: Literal["stalled"]


class JobStateLost(TypedDict):
    kind: Literal["lost"]


JobState = Union[
    JobStateRunning,
    JobStateSucceeded,
    JobStateFailed,
    JobStateStalled,
    JobStateLost,
]


class JobStatus(TypedDict):
    name: str
    key: str
    state: JobState
    progress: Optional[JobProgress]
    log: str


class LoadPlace(TypedDict):
    directory: str
    locations: dict[str, int]


class LocalPatroni(TypedDict):
    url: str
    python: str


class Located(TypedDict):
    committed: str
    lsn: str
    timeline: int
    time: str
    limit: str
    omitted_commits: int


class LogQuery(TypedDict):
    services: list[str]
    messages: bool


class LoginsQuery(TypedDict):
    host: str
    port: int
    logins: list[ApplicationLogin]


class LostSlot(TypedDict):
    name: str
    database: str
    plugin: str


class _MeasureClientOptional(TypedDict, total=False):
    pooled_port: int
    direct: tuple[list[str], int]


class MeasureClient(_MeasureClientOptional):
    hosts: list[str]
    primary_port: int
    replica_port: Optional[int]
    user: str
    password: str
    certificate: Optional[str]
    first_id: int


class MeasureDatabase(TypedDict):
    socket_directory: str
    port: int
    row_id: int


class MeasureSources(TypedDict):
    python: str
    client: Optional[MeasureClient]
    database: Optional[MeasureDatabase]
    patroni_url: Optional[str]
    haproxy_socket: Optional[str]
    vip: Optional[str]


class MeasureOperationStart(TypedDict):
    kind: Literal["start"]
    sources: MeasureSources


class MeasureOperationStatus(TypedDict):
    kind: Literal["status"]


class MeasureOperationStop(TypedDict):
    kind: Literal["stop"]


MeasureOperation = Union[
    MeasureOperationStart,
    MeasureOperationStatus,
    MeasureOperationStop,
]


class MeasureStatus(TypedDict):
    now_ms: int
    serving: Optional[tuple[int, int]]
    problem: Optional[str]


MistakeKind = Literal[
    "dropped",
    "truncated",
    "changed",
    "dropped_database",
]


class Mistake(TypedDict):
    xid: int
    committed: str
    timeline: int
    lsn: str
    action: MistakeKind
    tables: list[str]
    inserted: int
    updated: int
    deleted: int


class Mistakes(TypedDict):
    since: str
    until: Optional[str]
    transactions: list[Mistake]
    omitted: int
    wal_bytes: int
    used_copy: bool
    notes: list[Notice]


class NetworkTests(TypedDict):
    vip_port: Optional[int]
    etcd_peers: list[str]
    firewall_rules: Optional[str]


class OutageWriter(TypedDict):
    host: str
    port: int
    user: str
    password: Optional[str]
    certificate: Optional[str]
    statement: str


class PatroniOperationPatchConfig(TypedDict):
    kind: Literal["patch_config"]
    patch: Any


class PatroniOperationWake(TypedDict):
    kind: Literal["wake"]


class PatroniOperationRestart(TypedDict):
    kind: Literal["restart"]
    start_seconds: int


class PatroniOperationReinitialize(TypedDict):
    kind: Literal["reinitialize"]


class PatroniOperationFailover(TypedDict):
    kind: Literal["failover"]
    candidate: str


class PatroniOperationPrepareSwitchover(TypedDict):
    kind: Literal["prepare_switchover"]
    writer: OutageWriter


class PatroniOperationSwitchover(TypedDict):
    kind: Literal["switchover"]
    leader: str
    candidate: str


PatroniOperation = Union[
    PatroniOperationPatchConfig,
    PatroniOperationWake,
    PatroniOperationRestart,
    PatroniOperationReinitialize,
    PatroniOperationFailover,
    PatroniOperationPrepareSwitchover,
    PatroniOperationSwitchover,
]


class PatroniRequest(TypedDict):
    url: str
    python: str
    seconds: int
    operation: PatroniOperation


class PoolerOperationListBusyServers(TypedDict):
    kind: Literal["list_busy_servers"]


class PoolerOperationPause(TypedDict):
    kind: Literal["pause"]
    seconds: int
    timer_seconds: int


class PoolerOperationDrain(TypedDict):
    kind: Literal["drain"]
    server: str
    has_fallback: bool
    seconds: int
    timer_seconds: int


class PoolerOperationRenew(TypedDict):
    kind: Literal["renew"]


class PoolerOperationReconnect(TypedDict):
    kind: Literal["reconnect"]


class PoolerOperationResume(TypedDict):
    kind: Literal["resume"]
    server: Optional[str]
    seconds: int


class PoolerOperationVerify(TypedDict):
    kind: Literal["verify"]
    user: str
    seconds: int


PoolerOperation = Union[
    PoolerOperationListBusyServers,
    PoolerOperationPause,
    PoolerOperationDrain,
    PoolerOperationRenew,
    PoolerOperationReconnect,
    PoolerOperationResume,
    PoolerOperationVerify,
]


class PoolerQuery(TypedDict):
    service: str
    login_user: Optional[str]


class PoolerRequest(TypedDict):
    service: str
    operation: PoolerOperation


class PostgresqlOperationExecute(TypedDict):
    kind: Literal["execute"]
    script: str
    primary_only: bool


class PostgresqlOperationFindPendingReload(TypedDict):
    kind: Literal["find_pending_reload"]


class PostgresqlOperationUnlockLogins(TypedDict):
    kind: Literal["unlock_logins"]
    data_directory: str
    parameters: list[str]


PostgresqlOperation = Union[
    PostgresqlOperationExecute,
    PostgresqlOperationFindPendingReload,
    PostgresqlOperationUnlockLogins,
]


class PostgresqlRequest(TypedDict):
    programs: str
    port: int
    operation: PostgresqlOperation


class PresentedCertificate(TypedDict):
    address: str
    name: str
    postgresql: bool
    file: Optional[str]


RepositoryCheck = Literal[
    "always",
    "if_suspect",
]


class _WriteTestOptional(TypedDict, total=False):
    routes: dict[str, int]


class WriteTest(_WriteTestOptional):
    hosts: list[str]
    primary_port: int
    replica_port: int
    user: str
    password: str
    certificate: Optional[str]
    token: str


class RuntimeQuery(TypedDict):
    services: list[str]
    haproxy_socket: Optional[str]
    servers: list[str]
    vip: Optional[str]
    etcd: Optional[EtcdUsersQuery]


class _StartupQueryOptional(TypedDict, total=False):
    skips_trial: bool


class StartupQuery(_StartupQueryOptional):
    server: bool
    tablespaces: list[str]
    files: list[FileCheck]


class ProgramsQuery(TypedDict):
    options: dict[str, str]
    is_thorough: bool


class SetAsideQuery(TypedDict):
    cluster: str
    data_directory: Optional[str]
    postgres_homes: list[str]
    wal_directory: Optional[str]
    tablespaces: list[str]
    etcd_directory: str


class SiteQuery(TypedDict):
    members: dict[str, str]


class _ProbeRequestOptional(TypedDict, total=False):
    poolers: list[PoolerQuery]
    pooled_write_test: WriteTest
    direct_write_test: WriteTest
    programs: ProgramsQuery
    logins: LoginsQuery
    set_aside: SetAsideQuery
    site: SiteQuery


class ProbeRequest(_ProbeRequestOptional):
    seconds: int
    program_seconds: int
    etcd: Optional[EtcdQuery]
    patroni_url: Optional[str]
    haproxy: Optional[HaproxyQuery]
    vip: Optional[str]
    data_directories: list[str]
    units: list[str]
    tcp_retries: bool
    database: Optional[DatabaseQuery]
    backups: Optional[BackupQuery]
    repository: Optional[RepositoryCheck]
    network: Optional[NetworkTests]
    certificates: dict[str, PresentedCertificate]
    write_test: Optional[WriteTest]
    logs: Optional[LogQuery]
    runtime: Optional[RuntimeQuery]
    startup: Optional[StartupQuery]
    client: Optional[ClientQuery]


class RebuildMark(TypedDict):
    id: str
    is_complete: bool


class Rebuilt(TypedDict):
    milliseconds: int
    failures: list[IndexFailure]


class Rehearsal(TypedDict):
    parameters: dict[str, str]
    changed: list[str]
    hba: list[str]
    locales: list[str]
    session_settings: list[str]
    session_libraries: list[str]
    installed_libraries: list[str]
    extensions: list[str]


class RehearsalRequest(TypedDict):
    programs: str
    data_directory: str
    configuration: Rehearsal
    seconds: int


class RehearsedQuery(TypedDict):
    role: str
    output: str


class _RehearsedOptional(TypedDict, total=False):
    rebuilt: Rebuilt


class Rehearsed(_RehearsedOptional):
    upgrade_ms: int
    pack_ms: int
    analyze_ms: int
    query: Optional[RehearsedQuery]


class ReleaseStepListDependents(TypedDict):
    kind: Literal["list_dependents"]


class ReleaseStepListActivity(TypedDict):
    kind: Literal["list_activity"]


class ReleaseStepSetStanding(TypedDict):
    kind: Literal["set_standing"]
    tags: str
    closing_rules: str


class ReleaseStepEnforce(TypedDict):
    kind: Literal["enforce"]
    is_closed: bool


class ReleaseStepSetWork(TypedDict):
    kind: Literal["set_work"]
    work: list[BackgroundWork]
    is_enabled: bool


class ReleaseStepRehearse(TypedDict):
    kind: Literal["rehearse"]
    changed: list[str]


class ReleaseStepWriteMark(TypedDict):
    kind: Literal["write_mark"]
    mark: RebuildMark


class ReleaseStepReadMark(TypedDict):
    kind: Literal["read_mark"]


class ReleaseStepRebuild(TypedDict):
    kind: Literal["rebuild"]
    changed: list[str]


ReleaseStep = Union[
    ReleaseStepListDependents,
    ReleaseStepListActivity,
    ReleaseStepSetStanding,
    ReleaseStepEnforce,
    ReleaseStepSetWork,
    ReleaseStepRehearse,
    ReleaseStepWriteMark,
    ReleaseStepReadMark,
    ReleaseStepRebuild,
]


class ReplicationSlot(TypedDict):
    name: str
    database: Optional[str]
    application_name: Optional[str]
    role: Optional[str]


class RequestShell(TypedDict):
    command: str
    output_limit: int


class RequestState(TypedDict):
    items: list[tuple[str, str]]
    package_query: str


class RequestStoreBytecode(TypedDict):
    pass


UnitAction = Literal[
    "enable",
    "start",
    "start_in_background",
    "restart",
    "stop",
    "suspend",
    "resume",
    "reload",
]


class RequestSystemd(TypedDict):
    unit: str
    action: UnitAction


class Request(TypedDict, total=False):
    shell: RequestShell
    read_certificates: list[CertificateFile]
    validate_certificates: CertificateValidation
    rehearse: RehearsalRequest
    job: JobOperation
    measure: MeasureOperation
    probe: ProbeRequest
    state: RequestState
    store_bytecode: RequestStoreBytecode
    patroni: PatroniRequest
    etcd: EtcdRequest
    haproxy: HaproxyOperation
    pgbouncer: PoolerRequest
    postgresql: PostgresqlRequest
    systemd: RequestSystemd


class ResponseFailed(TypedDict):
    message: str


class ResponseShell(TypedDict):
    code: int
    stdout_bytes: int
    elapsed_ms: int
    overflow: bool


SampledServer = Literal[
    "primary",
    "standby",
    "down",
]


SampledMember = Literal[
    "leader",
    "restarting",
    "follower",
    "unknown",
]


class _SamplesOptional(TypedDict, total=False):
    pooled_writes: list[tuple[int, int]]
    pooled_errors: list[int]
    direct_writes: list[tuple[int, int]]
    direct_errors: list[int]


class Samples(_SamplesOptional):
    ended_ms: int
    writes: list[tuple[int, int]]
    reads: list[int]
    commits: list[tuple[int, int]]
    server: list[tuple[int, SampledServer]]
    member: list[tuple[int, SampledMember]]
    routes: list[tuple[int, list[str]]]
    vip: list[tuple[int, bool]]


HealthQuery = Literal[
    "etcd_health",
    "etcd_status",
    "etcd_members",
    "etcd_alarms",
    "etcd_login",
    "patroni",
    "patroni_blocked",
    "patroni_cluster",
    "patroni_config",
    "patroni_history",
    "rejoin",
    "os_release",
    "replay_hold",
    "abandoned_wal",
    "stopped_helpers",
    "unusable_guards",
    "tcp_retries",
    "haproxy",
    "haproxy_processes",
    "haproxy_watcher",
    "pgbouncer-rw",
    "pgbouncer-ro",
    "vip",
    "etcd_data",
    "disks",
    "firewall",
    "vip_claimants",
    "vip_reached",
    "etcd_away",
    "shown",
    "postgresql",
    "failed_statement",
    "runs_as_primary",
    "backups",
    "holder",
    "workflow",
    "units",
    "sql",
    "pooled_sql",
    "direct_sql",
    "repository",
    "file_systems",
    "sessions",
    "logs",
    "runtime",
    "startup",
    "programs",
    "logins",
    "closed_ports",
    "client",
    "set_aside",
    "site",
]


class QueryResult(TypedDict, total=False):
    ok: object
    error: str


class ResponseWithData(TypedDict, total=False):
    failed: ResponseFailed
    unsupported_state: str
    rows: str
    shell: ResponseShell
    certificates: list[CertificateDetails]
    jobs: list[JobStatus]
    measuring: MeasureStatus
    samples: Samples
    probe: dict[HealthQuery, QueryResult]
    state: dict[str, str]
    http: HttpResponse


Response = Union[
    Literal["done", "fenced", "skipped", "pending", "timed_out", "no_patroni"],
    ResponseWithData,
]


ServerRole = Literal[
    "leader",
    "replica",
    "stopped",
]


class RestoreState(TypedDict):
    role: ServerRole
    has_data: bool
    can_start: bool
    has_previous_data: bool
    is_held: bool
    copy: Optional[CopyState]


class RestoreStepStatus(TypedDict):
    kind: Literal["status"]


class RestoreStepCheckReplaceable(TypedDict):
    kind: Literal["check_replaceable"]


class RestoreStepCheckNoBackup(TypedDict):
    kind: Literal["check_no_backup"]


class RestoreStepMark(TypedDict):
    kind: Literal["mark"]
    target: str


class RestoreStepPrepare(TypedDict):
    kind: Literal["prepare"]
    target: str
    timeline: Optional[int]
    purpose: RestorePurpose
    accepts_loss: bool
    resolution: Optional[Resolution]


class RestoreStepLocate(TypedDict):
    kind: Literal["locate"]
    xid: int
    timeline: Optional[int]


class RestoreStepDescribe(TypedDict):
    kind: Literal["describe"]


class RestoreStepListSlots(TypedDict):
    kind: Literal["list_slots"]
    target: str


class RestoreStepRecordTest(TypedDict):
    kind: Literal["record_test"]
    coverage: str


class RestoreStepVerify(TypedDict):
    kind: Literal["verify"]
    time: str


class RestoreStepFlush(TypedDict):
    kind: Literal["flush"]


class RestoreStepAbortShutdown(TypedDict):
    kind: Literal["abort_shutdown"]


class RestoreStepHold(TypedDict):
    kind: Literal["hold"]


class RestoreStepRelease(TypedDict):
    kind: Literal["release"]


class RestoreStepArchiveRemaining(TypedDict):
    kind: Literal["archive_remaining"]


class RestoreStepTakeData(TypedDict):
    kind: Literal["take_data"]


class RestoreStepPromote(TypedDict):
    kind: Literal["promote"]
    time: str
    roles_sql: str


class RestoreStepEmpty(TypedDict):
    kind: Literal["empty"]


class RestoreStepSwap(TypedDict):
    kind: Literal["swap"]


class RestoreStepKeep(TypedDict):
    kind: Literal["keep"]


class RestoreStepDiscard(TypedDict):
    kind: Literal["discard"]


class RestoreStepForget(TypedDict):
    kind: Literal["forget"]


class RestoreStepForgetUnlessRewound(TypedDict):
    kind: Literal["forget_unless_rewound"]


RestoreStep = Union[
    RestoreStepStatus,
    RestoreStepCheckReplaceable,
    RestoreStepCheckNoBackup,
    RestoreStepMark,
    RestoreStepPrepare,
    RestoreStepLocate,
    RestoreStepDescribe,
    RestoreStepListSlots,
    RestoreStepRecordTest,
    RestoreStepVerify,
    RestoreStepFlush,
    RestoreStepAbortShutdown,
    RestoreStepHold,
    RestoreStepRelease,
    RestoreStepArchiveRemaining,
    RestoreStepTakeData,
    RestoreStepPromote,
    RestoreStepEmpty,
    RestoreStepSwap,
    RestoreStepKeep,
    RestoreStepDiscard,
    RestoreStepForget,
    RestoreStepForgetUnlessRewound,
]


class Shortfall(TypedDict):
    loss: WalLoss
    warning: Notice
    refusal: Notice


class _RestoredOptional(TypedDict, total=False):
    coverage: str


class Restored(_RestoredOptional):
    time: str
    timeline: int
    other_timelines: list[int]
    is_other_cluster: bool
    shortfall: Optional[Shortfall]
    notes: list[Notice]


class ServerActivity(TypedDict):
    work: list[BackgroundWork]
    workers: list[str]
    prepared: list[str]


class Sessions(TypedDict):
    source: Optional[str]
    clients: list[str]


class SiteStepDemote(TypedDict):
    kind: Literal["demote"]
    patroni: LocalPatroni
    patch: Any


class SiteStepCatchUp(TypedDict):
    kind: Literal["catch_up"]
    patroni: LocalPatroni
    lsn: int


class SiteStepSearchArchive(TypedDict):
    kind: Literal["search_archive"]


class SiteStepReplayArchive(TypedDict):
    kind: Literal["replay_archive"]
    end: ArchiveEnd


class SiteStepInvalidateSlots(TypedDict):
    kind: Literal["invalidate_slots"]
    patroni: LocalPatroni
    port: int
    slots: list[LostSlot]
    keeps_valid: bool


class SiteStepDropLogicalSlots(TypedDict):
    kind: Literal["drop_logical_slots"]
    port: int


class SiteStepPromote(TypedDict):
    kind: Literal["promote"]
    patroni: LocalPatroni
    port: int
    patch: Any
    is_other_site_lost: bool


class SiteStepFence(TypedDict):
    kind: Literal["fence"]


class SiteStepFenceAfterRewind(TypedDict):
    kind: Literal["fence_after_rewind"]


class SiteStepInspect(TypedDict):
    kind: Literal["inspect"]
    active_url: Optional[str]


class SiteStepKeepData(TypedDict):
    kind: Literal["keep_data"]
    suffix: str


class SiteStepEditConfiguration(TypedDict):
    kind: Literal["edit_configuration"]
    patch: Any


class SiteStepUnfence(TypedDict):
    kind: Literal["unfence"]


class SiteStepReactivate(TypedDict):
    kind: Literal["reactivate"]
    patroni: LocalPatroni


class SiteStepClosePorts(TypedDict):
    kind: Literal["close_ports"]


class SiteStepOpenPorts(TypedDict):
    kind: Literal["open_ports"]


SiteStep = Union[
    SiteStepDemote,
    SiteStepCatchUp,
    SiteStepSearchArchive,
    SiteStepReplayArchive,
    SiteStepInvalidateSlots,
    SiteStepDropLogicalSlots,
    SiteStepPromote,
    SiteStepFence,
    SiteStepFenceAfterRewind,
    SiteStepInspect,
    SiteStepKeepData,
    SiteStepEditConfiguration,
    SiteStepUnfence,
    SiteStepReactivate,
    SiteStepClosePorts,
    SiteStepOpenPorts,
]


class SlotUse(TypedDict):
    name: str
    is_logical: bool
    is_active: bool


class StoppedData(TypedDict):
    timeline: int
    was_primary: bool
    lsn: int
    is_contained: bool


class StoppedLeader(TypedDict):
    checkpoint: str
    has_collations: bool


class StoreKeys(TypedDict):
    is_paused: bool
    leader: Optional[str]
    sync: Any
    members: dict[str, bool]
    running: list[str]


class UpgradeStepStatus(TypedDict):
    kind: Literal["status"]


UpgradeRole = Literal[
    "leader",
    "standby",
    "fallback",
]


class _UpgradeSetupOptional(TypedDict, total=False):
    new_parameters: dict[str, Any]


class UpgradeSetup(_UpgradeSetupOptional):
    role: UpgradeRole
    old: InstalledVersion
    new: InstalledVersion
    port: int
    patroni_url: str
    patroni_python: str
    synchronous_standbys: int


class UpgradeStepPrepare(TypedDict):
    kind: Literal["prepare"]
    setup: UpgradeSetup
    files: dict[str, str]
    runs_check: bool


class UpgradeStepWriteWal(TypedDict):
    kind: Literal["write_wal"]


class UpgradeStepAwaitWal(TypedDict):
    kind: Literal["await_wal"]
    position: str


class UpgradeStepDiscard(TypedDict):
    kind: Literal["discard"]


class UpgradeStepRehearse(TypedDict):
    kind: Literal["rehearse"]
    setup: UpgradeSetup
    database: str
    query: Optional[str]


class UpgradeStepHold(TypedDict):
    kind: Literal["hold"]


class UpgradeStepStopLeader(TypedDict):
    kind: Literal["stop_leader"]


class UpgradeStepStopStandby(TypedDict):
    kind: Literal["stop_standby"]
    checkpoint: str


class UpgradeStepRunPgUpgrade(TypedDict):
    kind: Literal["run_pg_upgrade"]


class UpgradeStepLink(TypedDict):
    kind: Literal["link"]


class UpgradeStepSwap(TypedDict):
    kind: Literal["swap"]


class UpgradeStepStartPatroni(TypedDict):
    kind: Literal["start_patroni"]


class UpgradeStepLead(TypedDict):
    kind: Literal["lead"]
    is_new: bool


class UpgradeStepRebuildIndexes(TypedDict):
    kind: Literal["rebuild_indexes"]


class UpgradeStepAwaitIndexes(TypedDict):
    kind: Literal["await_indexes"]


class UpgradeStepDetachSubscriptions(TypedDict):
    kind: Literal["detach_subscriptions"]


class UpgradeStepAdoptBackups(TypedDict):
    kind: Literal["adopt_backups"]


class UpgradeStepUpdateExtensions(TypedDict):
    kind: Literal["update_extensions"]


class UpgradeStepAnalyze(TypedDict):
    kind: Literal["analyze"]


class UpgradeStepComplete(TypedDict):
    kind: Literal["complete"]


class UpgradeStepRevert(TypedDict):
    kind: Literal["revert"]


class UpgradeStepTestFallback(TypedDict):
    kind: Literal["test_fallback"]


class UpgradeStepInvalidateSlots(TypedDict):
    kind: Literal["invalidate_slots"]
    slots: list[LostSlot]


UpgradeStage = Literal[
    "prepared",
    "stopping",
    "stopped",
    "upgraded",
    "completed",
    "reverting",
    "undoing",
    "finishing",
]


class UpgradeStepMark(TypedDict):
    kind: Literal["mark"]
    stage: UpgradeStage


class UpgradeStepHalt(TypedDict):
    kind: Literal["halt"]


class UpgradeStepRebuild(TypedDict):
    kind: Literal["rebuild"]
    is_new: bool


class UpgradeStepForget(TypedDict):
    kind: Literal["forget"]


UpgradeStep = Union[
    UpgradeStepStatus,
    UpgradeStepPrepare,
    UpgradeStepWriteWal,
    UpgradeStepAwaitWal,
    UpgradeStepDiscard,
    UpgradeStepRehearse,
    UpgradeStepHold,
    UpgradeStepStopLeader,
    UpgradeStepStopStandby,
    UpgradeStepRunPgUpgrade,
    UpgradeStepLink,
    UpgradeStepSwap,
    UpgradeStepStartPatroni,
    UpgradeStepLead,
    UpgradeStepRebuildIndexes,
    UpgradeStepAwaitIndexes,
    UpgradeStepDetachSubscriptions,
    UpgradeStepAdoptBackups,
    UpgradeStepUpdateExtensions,
    UpgradeStepAnalyze,
    UpgradeStepComplete,
    UpgradeStepRevert,
    UpgradeStepTestFallback,
    UpgradeStepInvalidateSlots,
    UpgradeStepMark,
    UpgradeStepHalt,
    UpgradeStepRebuild,
    UpgradeStepForget,
]


class TaskRequest(TypedDict, total=False):
    restore: RestoreStep
    inspect: InspectionRequest
    backup: BackupTask
    upgrade: UpgradeStep
    site: SiteStep
    extract: ExtractRequest
    adoption: AdoptionStep
    release: ReleaseStep


class TaskResult(TypedDict, total=False):
    done: object
    refused: Notice
    failed: str


class _UpgradeProgressOptional(TypedDict, total=False):
    subscriptions: list[str]


_UpgradeProgressKeyword = TypedDict("_UpgradeProgressKeyword", {"from": int})


class UpgradeProgress(_UpgradeProgressOptional, _UpgradeProgressKeyword):
    role: UpgradeRole
    to: int
    stage: UpgradeStage
    stopped_at: Optional[str]
    has_started: bool


class UpgradeState(TypedDict, total=False):
    major: Optional[int]
    is_running: bool
    is_primary: bool
    is_standby: bool
    data_dir: str
    user_files: list[str]
    rank: list[int]
    is_held: bool
    slots: list[SlotUse]
    subscriptions: list[str]
    prepared: list[tuple[str, str]]
    parameters: list[str]
    progress: Optional[UpgradeProgress]


class _VerifiedOptional(TypedDict, total=False):
    verifiers: dict[str, str]


class Verified(_VerifiedOptional):
    is_other_cluster: bool
    is_in_place: bool


class CertificateFaultRejected(TypedDict):
    code: int
    reason: str


class CertificateFault(TypedDict, total=False):
    expires: int
    not_loaded: str
    rejected: CertificateFaultRejected


class Claimants(TypedDict):
    own: list[str]
    heard: list[str]


class RejoinFailure(TypedDict, total=False):
    rewind: str
    copy: str


class _RejoinOptional(TypedDict, total=False):
    failure: Optional[RejoinFailure]


class Rejoin(_RejoinOptional):
    rewinding: bool


class StoppedProcess(TypedDict):
    service: str
    program: str
    pid: int


class HaproxySetting(TypedDict):
    proxy: Optional[str]
    server: Optional[str]
    name: str
    found: str
    wanted: str


class ServerSessions(TypedDict):
    backend: str
    server: str
    sessions: int


class _VrrpOptional(TypedDict, total=False):
    lacks_leader: bool
    leader_check_error: Optional[str]
    disabled_scripts: list[str]


class Vrrp(_VrrpOptional):
    state: str
    has_vip: bool
    priority: int
    configured_priority: Optional[int]
    raised_files: list[str]
    script_fails: bool


class EtcdUsers(TypedDict):
    users: list[str]
    roles: list[str]
    granted_roles: list[str]
    permissions: list[str]


class _RuntimeOptional(TypedDict, total=False):
    unreachable_servers: list[str]


class Runtime(_RuntimeOptional):
    stopped: list[StoppedProcess]
    haproxy_has_settled: bool
    haproxy: Optional[list[HaproxySetting]]
    old_sessions: Optional[list[ServerSessions]]
    vrrp: Optional[Vrrp]
    patroni_tags: Optional[dict[str, str]]
    etcd_users: Optional[EtcdUsers]


class Server(TypedDict):
    in_recovery: bool
    address: str
    version: str


class _SqlOptional(TypedDict, total=False):
    write_ms: Optional[int]
    replica: Optional[Server]
    read_error: Optional[str]
    seen: bool
    read_ms: Optional[int]
    routes: dict[str, QueryResult]


class Sql(_SqlOptional):
    primary: Server


class _UnitOptional(TypedDict, total=False):
    is_held: bool


class Unit(_UnitOptional):
    active: str
    enabled: str
    restarts: int
