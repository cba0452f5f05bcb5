"""For aiomysql's own tests: the server as it is, without the TLS and the root account that their fixture asks for."""
import os

import pymysql


def server(mysql_address):
    parameters = {"host": "127.0.0.1", "port": int(os.environ["DDB_PORT"]), "user": os.environ["DDB_USER"], "password": os.environ["DDB_PASSWORD"]}
    with pymysql.connect(**parameters) as connection, connection.cursor() as cursor:
        for name in ("test_pymysql", "test_pymysql2"):
            cursor.execute(f"CREATE OR REPLACE DATABASE {name} CHARACTER SET utf8")
    return {"conn_params": parameters, "db_type": "mariadb", "server_version_tuple_short": (10, 11)}


def pytest_fixture_setup(fixturedef):
    if fixturedef.argname == "mysql_server":
        fixturedef.func = server
