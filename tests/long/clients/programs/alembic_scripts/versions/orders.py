import sqlalchemy as sa
from alembic import op

revision, down_revision = "orders", None


def upgrade():
    orders = op.create_table("orders", sa.Column("id", sa.Integer, primary_key=True))
    op.bulk_insert(orders, [{"id": 1}, {"id": 2}])
    op.add_column("orders", sa.Column("state", sa.Text, server_default="new"))
    with op.get_context().autocommit_block():
        op.create_index("by_state", "orders", ["state"], postgresql_concurrently=True)


def downgrade():
    op.drop_table("orders")
