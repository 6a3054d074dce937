"""Pools of Python applications: pools.py psycopg|sqlalchemy|asyncpg defaults|advised.

../../change/drivers.rs says what it reads and tells.
"""
import asyncio
import logging
import os
import sys
import threading
import time

import asyncpg
import psycopg
import psycopg_pool
import sqlalchemy

WORKERS = 20
INSERT = "INSERT INTO pooled (worker) VALUES "
ADVISED = sys.argv[2] == "advised"
# What libpq does about a server that vanished without a word: part of the connection string.
LIBPQ = "?connect_timeout=5&keepalives_idle=5&keepalives_interval=2&keepalives_count=3"
# asyncpg logs a traceback for each failed attempt to refill its pool, and the test takes a traceback for a crash.
logging.getLogger("asyncpg").setLevel(logging.CRITICAL)


def tell(worker, outcome):
    """Prints one line at once."""
    os.write(1, ("%d %d %s\n" % (time.monotonic() * 1000, worker, " ".join(outcome.split()))).encode())


def threads(write):
    """Workers that write a row every half second, and try again at once when that failed."""

    def work(worker):
        while True:
            try:
                write(worker)
                tell(worker, "ok")
                time.sleep(0.5)
            except (psycopg.Error, psycopg_pool.PoolTimeout, sqlalchemy.exc.SQLAlchemyError) as error:
                tell(worker, "failed %s" % error)
                time.sleep(0.05)

    for worker in range(1, WORKERS + 1):
        threading.Thread(target=work, args=(worker,), daemon=True).start()
    sys.stdin.read()


def with_psycopg(url):
    """psycopg_pool."""
    settings = {}
    if ADVISED:
        url += LIBPQ
        settings = {"check": psycopg_pool.ConnectionPool.check_connection}
    pool = psycopg_pool.ConnectionPool(url, min_size=WORKERS, max_size=WORKERS, open=True, **settings)

    def write(worker):
        with pool.connection() as connection:
            connection.execute(INSERT + "(%s)", [worker])

    threads(write)


def with_sqlalchemy(url):
    """SQLAlchemy over psycopg; the ping before each use is the setting that everybody takes."""
    url = url.replace("postgresql:", "postgresql+psycopg:")
    settings = {}
    if ADVISED:
        url += LIBPQ
        settings = {"pool_recycle": 1800}
    engine = sqlalchemy.create_engine(url, pool_size=WORKERS, max_overflow=0, pool_pre_ping=True, **settings)

    def write(worker):
        with engine.begin() as connection:
            connection.execute(sqlalchemy.text(INSERT + "(:worker)"), {"worker": worker})

    threads(write)


def with_asyncpg(url):
    """asyncpg's own pool."""
    settings = {"timeout": 5, "command_timeout": 10} if ADVISED else {}

    async def work(pool, worker):
        while True:
            try:
                await pool.execute(INSERT + "($1)", worker)
                tell(worker, "ok")
                await asyncio.sleep(0.5)
            # A connection that was cut shows as errors of many kinds, an "internal" one of asyncpg's among them.
            except Exception as error:
                tell(worker, "failed %r" % error)
                await asyncio.sleep(0.05)

    async def run():
        pool = await asyncpg.create_pool(url, min_size=WORKERS, max_size=WORKERS, **settings)
        workers = [asyncio.create_task(work(pool, worker)) for worker in range(1, WORKERS + 1)]
        await asyncio.to_thread(sys.stdin.read)
        return workers

    asyncio.run(run())


{"psycopg": with_psycopg, "sqlalchemy": with_sqlalchemy, "asyncpg": with_asyncpg}[sys.argv[1]](sys.stdin.readline().strip())
# Without waiting for what hangs.
os._exit(0)
