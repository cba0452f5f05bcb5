"""SQLAlchemy's pool, which looks whether a connection lives before it hands it out; new ones go to the first node that answers."""
import sys

import pymysql
import sqlalchemy

ports, user, password, database = sys.argv[1:]


def connect():
    for port in ports.split(","):
        try:
            return pymysql.connect(host="127.0.0.1", port=int(port), user=user, password=password, database=database)
        except pymysql.err.OperationalError as error:
            last = error
    raise last


engine = sqlalchemy.create_engine("mysql+pymysql://", creator=connect, pool_pre_ping=True)
errors, value = set(), 1
while value <= 300:
    try:
        with engine.begin() as connection:
            connection.execute(sqlalchemy.text("INSERT INTO f VALUES (:value)"), {"value": value})
    except sqlalchemy.exc.DBAPIError as error:
        errors.add(error.orig.args[0])
        # A duplicate was committed, though nobody could say so.
        if error.orig.args[0] != 1062:
            continue
    print(value, flush=True)
    value += 1
print("errors", sorted(errors))
