"""Performs one step. The steps of a host exclude each other, because a step continues when quorate is killed."""

from __future__ import annotations

import fcntl
import os

from ..common import network, texts
from . import keep, state, store
from .server import Server
from .switch import Switch, is_paused

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..protocol import AdoptedService, AdoptionStatus, AdoptionStep, AdoptionStepStore, ServiceSides, Sessions, Side, StoreKeys
    from .state import Manifest

SIDES: tuple[Side, Side] = ("old", "new")

SESSIONS = """
SELECT json_build_object(
    'source', (SELECT sender_host FROM pg_stat_wal_receiver WHERE status = 'streaming'),
    'clients', ARRAY(
        SELECT DISTINCT coalesce(host(client_addr), 'localhost') FROM pg_stat_activity
        WHERE backend_type IN ('client backend', 'walsender') AND datname IS NOT NULL
            AND (client_addr IS NOT NULL OR usename <> 'postgres')))
"""


def status(manifest: Manifest) -> AdoptionStatus:
    plan, patroni = manifest["plan"], Switch(manifest, "patroni")
    services: dict[AdoptedService, ServiceSides] = {}
    for name in (service["service"] for service in plan["services"]):
        if runs_on := [side for side in SIDES if Switch(manifest, name).units(side)]:
            services[name] = {"current": state.side(name), "runs_on": runs_on}
    return {
        "services": services,
        "server": patroni.server.state() if patroni.server else None,
        "is_patroni_unpaused": bool(patroni.server and patroni.is_active() and not is_paused(patroni.server)),
        "is_patroni_running": patroni.is_active(),
        "has_vip": bool(plan["vip"] and network.is_local(plan["vip"])),
    }


def use_store(manifest: Manifest, server: Server, step: AdoptionStepStore) -> StoreKeys:
    side, change = step["side"], step["change"]
    changes: dict[str, object] = {}
    if change["kind"] == "pause":
        changes = {"pause": True}
    elif change["kind"] == "share":
        changes = {"config": state.paused_settings(manifest, side)}
    elif change["kind"] == "resume":
        changes = {"config": manifest["settings"][side]}
    elif change["kind"] == "seed":
        changes = {"config": state.paused_settings(manifest, side), "initialize": server.system_identifier()}
        if side == "old" and change["has_absent_hosts"] and store.accepts_new_side(manifest):
            # A host that returns with quorate's Patroni would find no keys in the old etcd, and promote its server.
            store.request(manifest, "new", config=state.paused_settings(manifest, "new"), initialize=changes["initialize"])
        changes.update(sync=change["sync"], primary=change["primary"])
    keys = store.request(manifest, side, **changes)
    is_paused = bool(keys["config"].get("pause"))
    return {"is_paused": is_paused, "leader": keys["leader"], "sync": keys["sync"], "members": keys["members"], "running": keys["running"]}


def on_server(manifest: Manifest, server: Server, step: AdoptionStep) -> object:
    if step["kind"] == "store":
        return use_store(manifest, server, step)
    if step["kind"] == "sessions":
        sessions: Sessions = server.connect().select(SESSIONS)
        server.remove_marked_lines(server.plan["hba_file"])
        return sessions
    if step["kind"] == "start_primary":
        server.start()
    elif step["kind"] == "pin_standbys":
        server.pin_standbys()
    elif step["kind"] == "unpin_standbys":
        server.copy_pin(server.managed_file(state.side("patroni")), replaces=False)
        server.remove_marked_lines(server.automatic_file)
    return None


def perform(step: AdoptionStep) -> object:
    os.makedirs("/run/quorate", exist_ok=True)
    with open("/run/quorate/adoption.lock", "ab") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        manifest = state.load()
        if step["kind"] == "keep_old":
            keep.keep_old(step["plan"])
        elif not manifest:
            if step["kind"] not in ("status", "discard", "finish"):
                raise texts.Refusal("adoption_files_missing", state.ROOT)
        elif step["kind"] == "status":
            return status(manifest)
        elif step["kind"] == "keep_new":
            keep.keep_new(manifest)
        elif step["kind"] == "discard":
            keep.discard(manifest)
        elif step["kind"] == "finish":
            keep.finish(manifest)
        elif step["kind"] == "stop":
            Switch(manifest, step["service"]).stop()
        elif step["kind"] == "switch":
            Switch(manifest, step["service"]).perform(step["to"], step["awaits_release"])
        elif plan := manifest["plan"]["server"]:
            return on_server(manifest, Server(plan), step)
        return None
