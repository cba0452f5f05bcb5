"""The scenario of the driver programs, with Oracle's MySQL Connector/Python. usage: mysql_connector.py pure|libmysqlclient"""

import datetime
import decimal
import importlib
import os
import sys

# The lint's environment does not have the package.
connector = importlib.import_module("mysql.connector")
kind = sys.argv[1]
login = {"host": "127.0.0.1", "port": int(os.environ["DDB_PORT"]), "user": os.environ["DDB_USER"], "password": os.environ["DDB_PASSWORD"],
         "database": "test", "use_pure": kind == "pure"}
pool = connector.pooling.MySQLConnectionPool(pool_size=1, **login)
for is_prepared in (False, True):
    table = f"oracle_{kind}_{int(is_prepared)}"
    # The pool resets the connection when it takes it back.
    with pool.get_connection() as connection, connection.cursor(prepared=is_prepared) as cursor:
        cursor.execute("SELECT @@character_set_client, @@collation_connection, @@autocommit, @kept, DATABASE()")
        print(cursor.fetchall())
        cursor.execute("SET @kept = 1")
        cursor.execute(f"CREATE TABLE {table} (id INT AUTO_INCREMENT PRIMARY KEY, t VARCHAR(50) UNIQUE, b BLOB, n DECIMAL(10,2), d DATETIME(6))")
        insert = f"INSERT INTO {table} (t, b, n, d) VALUES (%s, %s, %s, %s)"
        for row in [("é☃🐬", b"\0\xff'\\", decimal.Decimal("12.50"), datetime.datetime(2026, 1, 2, 3, 4, 5, 678901)), (None,) * 4]:
            cursor.execute(insert, row)
            print("inserted", cursor.lastrowid, cursor.rowcount)
        connection.commit()
        cursor.execute(insert, ("gone", None, None, None))
        connection.rollback()
        try:
            cursor.execute(insert, ("é☃🐬", None, None, None))
        except connector.Error as error:
            print("error", error.errno, error.sqlstate)
        cursor.execute(f"SELECT id, t, HEX(b), n, d FROM {table} WHERE id >= %s ORDER BY id", (1,))
        print(cursor.fetchall())
with connector.connect(**login) as connection:
    connection.cmd_change_user(login["user"], login["password"], "test")
    with connection.cursor() as cursor:
        cursor.execute("SELECT @@collation_connection, DATABASE()")
        print(cursor.fetchall())
# The C extension can crash in OpenSSL when the interpreter frees the pool at exit, also with a plain server.
sys.stdout.flush()
os._exit(0)
