"""Plain PyMySQL: each transaction takes effect once, whatever fails meanwhile."""
import sys
import uuid

import pymysql

ports, user, password, database = sys.argv[1:]
connection, errors = None, set()
# Lock wait, deadlock or a new master, a connection that ended, none to be had, and one that was lost.
PASSING = {1205, 1213, 1927, 2003, 2006, 2013}


def connect():
    for port in ports.split(","):
        try:
            return pymysql.connect(host="127.0.0.1", port=int(port), user=user, password=password, database=database, autocommit=True)
        except pymysql.err.OperationalError as error:
            last = error
    raise last


def transact(*statements):
    global connection
    key = uuid.uuid4().hex
    while True:
        try:
            connection = connection or connect()
            with connection.cursor() as cursor:
                # The transaction is stored under this name, or not at all; a plain server has no such names.
                if "," in ports:
                    cursor.execute(f".id {key}")
                cursor.execute("BEGIN")
                for sql, values in statements:
                    cursor.execute(sql, values)
                cursor.execute("COMMIT")
            return
        except pymysql.err.Error as error:
            errors.add(error.args[0])
            connection = None
            if "ID-COMMITTED" in str(error):
                return
            # Anything else would fail again.
            if error.args[0] not in PASSING:
                raise


for value in range(1, 301):
    transact(("INSERT INTO f VALUES (%s)", [value]))
    print(value, flush=True)
print("errors", sorted(errors))
