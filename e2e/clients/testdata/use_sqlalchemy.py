"""Takes SQLAlchemy and Alembic through creating, using, comparing and migrating a schema. libpq finds the server by the PG* variables."""
import enum

import sqlalchemy as sa
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy import orm
from sqlalchemy.dialects import postgresql


class State(enum.Enum):
    open = 1
    done = 2


class Base(orm.DeclarativeBase):
    pass


class Customer(Base):
    __tablename__ = "customer"
    id = orm.mapped_column(sa.BigInteger, sa.Identity(), primary_key=True)
    name = orm.mapped_column(sa.String(40), nullable=False, unique=True, comment="as on the invoice")
    tags = orm.mapped_column(postgresql.ARRAY(sa.Text))
    details = orm.mapped_column(postgresql.JSONB)
    purchases = orm.relationship("Purchase", cascade="all, delete-orphan")


class Purchase(Base):
    __tablename__ = "purchase"
    __table_args__ = (sa.CheckConstraint("price > 0", name="positive"), sa.Index("by_customer", "customer_id", "at"))
    id = orm.mapped_column(sa.Integer, primary_key=True)
    customer_id = orm.mapped_column(sa.ForeignKey("customer.id", ondelete="CASCADE"), nullable=False)
    at = orm.mapped_column(sa.DateTime(timezone=True), server_default=sa.func.now())
    state = orm.mapped_column(sa.Enum(State), default=State.open)
    price = orm.mapped_column(sa.Numeric(8, 2), nullable=False)
    doubled = orm.mapped_column(sa.Numeric, sa.Computed("price * 2", persisted=True))


def differences(connection):
    return compare_metadata(MigrationContext.configure(connection), Base.metadata)


for driver in "psycopg", "psycopg2":
    engine = sa.create_engine(f"postgresql+{driver}://")
    Base.metadata.create_all(engine)
    assert engine.dialect.server_version_info[0] == 18, engine.dialect.server_version_info

    with orm.Session(engine) as session, session.begin():
        purchases = [Purchase(price=p) for p in (1, 2.5, 4)]
        session.add(Customer(name="ann", tags=["new"], details={"vip": True}, purchases=purchases))
        session.flush()
        assert [p.doubled for p in purchases] == [2, 5, 8]
        again = postgresql.insert(Customer).values(name="ann").on_conflict_do_update(index_elements=["name"], set_={"tags": ["old"]})
        assert session.scalar(again.returning(Customer.tags)) == ["old"]
        total = sa.select(sa.func.sum(Purchase.price)).join(Customer).where(Customer.details["vip"].as_boolean(), Purchase.state == State.open)
        assert session.scalar(total) == 7.5

    with engine.begin() as connection:
        assert differences(connection) == [], differences(connection)
        assert [c["name"] for c in sa.inspect(connection).get_check_constraints("purchase")] == ["positive"]
        op = Operations(MigrationContext.configure(connection))
        op.add_column("customer", sa.Column("score", sa.Integer, nullable=False, server_default="3"))
        op.alter_column("purchase", "price", nullable=True)
        op.drop_index("by_customer")
        found = sorted((d[0] if isinstance(d, list) else d)[0] for d in differences(connection))
        assert found == ["add_index", "modify_nullable", "remove_column"], found
        assert connection.scalar(sa.text("SELECT score FROM customer")) == 3

    Base.metadata.drop_all(engine)
    assert sa.inspect(engine).get_table_names() == []
    engine.dispose()
print("ok")
