from django.contrib.postgres.fields import ArrayField, DateTimeRangeField
from django.contrib.postgres.indexes import GinIndex
from django.db import models


class Product(models.Model):
    name = models.CharField(max_length=40, unique=True)
    price = models.DecimalField(max_digits=8, decimal_places=2)
    tags = ArrayField(models.TextField(), default=list)
    details = models.JSONField(default=dict)
    stock = models.IntegerField(db_default=2, db_comment="pieces")
    worth = models.GeneratedField(expression=models.F("price") * models.F("stock"), output_field=models.FloatField(), db_persist=True)
    offered = DateTimeRangeField(null=True)

    class Meta:
        indexes = [GinIndex(fields=["tags"]), GinIndex(fields=["details"])]
        constraints = [models.CheckConstraint(condition=models.Q(price__gte=0), name="price_not_negative")]


class Order(models.Model):
    placed = models.DateTimeField(db_index=True)
    product = models.ForeignKey(Product, on_delete=models.CASCADE)
    quantity = models.PositiveIntegerField(default=1)
    follows = models.ManyToManyField("self")
