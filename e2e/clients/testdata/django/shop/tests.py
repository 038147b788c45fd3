from datetime import datetime, timedelta, timezone
from io import StringIO

from django.contrib.auth import authenticate
from django.contrib.auth.models import Group, Permission, User
from django.contrib.postgres.aggregates import ArrayAgg
from django.contrib.sessions.backends.db import SessionStore
from django.core.management import call_command
from django.db import IntegrityError, connection, transaction
from django.db.models import AnyValue, Count, Exists, F, OuterRef, Sum, Window
from django.db.models.functions import Rank, TruncDay
from django.test import TestCase, TransactionTestCase

from .models import Order, Product

NOON = datetime(2024, 5, 1, 12, tzinfo=timezone.utc)
DAY = timedelta(days=1)


class Queries(TestCase):
    @classmethod
    def setUpTestData(cls):
        cls.tea = Product.objects.create(
            name="tea", price=3, tags=["hot", "leaf"], details={"origin": {"land": "IN"}}, offered=(NOON, NOON + DAY)
        )
        Product.objects.create(name="ice", price=1)
        Order.objects.bulk_create(Order(placed=NOON + i * DAY / 2, product=cls.tea, quantity=i) for i in range(4))

    def test_lookups(self):
        for lookup in [
            {"tags__overlap": ["hot", "cold"]},
            {"details__contains": {"origin": {"land": "IN"}}},
            {"details__origin__land": "IN"},
            {"details__has_key": "origin"},
            {"offered__contains": NOON + DAY / 2},
            {"offered__overlap": (NOON - DAY, NOON + DAY)},
            {"name__iexact": "TEA"},
        ]:
            with self.subTest(lookup):
                self.assertEqual(Product.objects.get(**lookup).offered.upper, NOON + DAY)

    def test_aggregates(self):
        days = Order.objects.values(day=TruncDay("placed", tzinfo=timezone.utc)).order_by("day")
        days = days.annotate(total=Sum(F("quantity") * F("product__price")), each=ArrayAgg("quantity", order_by="id"))
        self.assertEqual([(d["total"], d["each"]) for d in days], [(0, [0]), (9, [1, 2]), (9, [3])])
        self.assertEqual(Order.objects.aggregate(worth=AnyValue("product__worth")), {"worth": 6})
        self.assertIn("$1", Product.objects.extra(where=["price > $1"]).explain(generic_plan=True))
        products = Product.objects.annotate(
            sold=Exists(Order.objects.filter(product=OuterRef("pk"))), rank=Window(Rank(), order_by=F("price").desc())
        )
        self.assertEqual([(p.sold, p.rank) for p in products.order_by("name").iterator()], [(False, 2), (True, 1)])

    def test_constraints(self):
        for fields in [{"name": "tea", "price": 1}, {"name": "debt", "price": -1}]:
            with self.assertRaises(IntegrityError), transaction.atomic():
                Product.objects.create(**fields)
        self.assertFalse(Product.objects.update_or_create(name="tea", defaults={"price": 4})[1])
        first, second = Order.objects.order_by("id")[:2]
        first.follows.add(second)
        self.assertEqual(Order.objects.aggregate(n=Count("follows"))["n"], 2)
        self.tea.delete()
        self.assertFalse(Order.objects.exists())

    def test_contrib(self):
        group = Group.objects.create(name="staff")
        group.permissions.add(Permission.objects.get(codename="add_order"))
        User.objects.create_user("clerk", password="secret").groups.add(group)
        self.assertTrue(authenticate(username="clerk", password="secret").has_perm("shop.add_order"))
        session = SessionStore()
        session["cart"] = [1]
        session.save()
        self.assertEqual(SessionStore(session.session_key)["cart"], [1])

    def test_introspection(self):
        out = StringIO()
        call_command("inspectdb", "shop_order", stdout=out)
        self.assertIn("product = models.ForeignKey('ShopProduct'", out.getvalue())
        with connection.cursor() as cursor:
            constraints = connection.introspection.get_constraints(cursor, "shop_product")
        self.assertEqual(sorted(c["columns"] for c in constraints.values() if c.get("type") == "gin"), [["details"], ["tags"]])


class Transactions(TransactionTestCase):
    reset_sequences = True

    def test_foreign_key_is_checked_at_commit(self):
        with self.assertRaises(IntegrityError), transaction.atomic():
            Order.objects.create(placed=NOON, product_id=99)
        with transaction.atomic():
            Order.objects.create(placed=NOON, product_id=1)
            Product.objects.create(name="tea", price=3)
            self.assertEqual(len(Order.objects.select_for_update(skip_locked=True)), 1)
