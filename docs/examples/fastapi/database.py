"""The database settings and schema. Running this file creates the missing tables."""

from os import environ

from sqlalchemy import Column, Integer, MetaData, Table, Text, create_engine, make_url

# With database TLS, ssl_verify_cert would make PyMySQL ignore the CA that SQLAlchemy has it verify against.
url = make_url(environ["DATABASE_URL"]).set(drivername="mysql+pymysql").difference_update_query(["ssl_verify_cert"])
# pool_pre_ping replaces connections that a database failover has closed.
engine = create_engine(url, pool_pre_ping=True)
notes = Table("fastapi_notes", MetaData(), Column("id", Integer, primary_key=True), Column("text", Text))

if __name__ == "__main__":
    notes.metadata.create_all(engine)
