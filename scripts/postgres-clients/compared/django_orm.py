"""Django, with psycopg, on library.sql. It prints the lines that compare.ts expects."""

import io
import sys
from datetime import date, timedelta
from decimal import Decimal
from urllib.parse import urlparse
from uuid import UUID

import django
from django.conf import settings
from django.contrib.postgres.aggregates import ArrayAgg, JSONBAgg, StringAgg
from django.contrib.postgres.expressions import ArraySubquery
from django.contrib.postgres.fields import ArrayField
from django.core.management import call_command
from django.core.paginator import Paginator
from django.db import models, transaction
from django.db.models import Avg, Case, Count, Exists, F, Max, OuterRef, Prefetch, Q, StdDev, Sum, Value, When, Window
from django.db.models import functions as fn

url = urlparse(sys.argv[1])
address = {"HOST": url.hostname, "PORT": url.port, "USER": url.username, "PASSWORD": url.password, "NAME": url.path[1:]}
settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", **address}},
    INSTALLED_APPS=["__main__"],
    TIME_ZONE="Europe/Berlin",
)
django.setup()


class Author(models.Model):
    name = models.TextField()
    country = models.TextField(null=True)
    born = models.DateField(null=True)
    active = models.BooleanField()
    token = models.UUIDField(null=True)

    class Meta:
        managed = False
        db_table = "authors"


class Book(models.Model):
    author = models.ForeignKey(Author, models.DO_NOTHING, null=True, related_name="books")
    title = models.TextField()
    pages = models.IntegerField()
    price = models.DecimalField(max_digits=9, decimal_places=2, null=True)
    copies = models.BigIntegerField()
    weight = models.FloatField(null=True)
    published = models.DateTimeField(null=True)
    tags = ArrayField(models.TextField(), null=True)
    cover = models.BinaryField(null=True)

    class Meta:
        managed = False
        db_table = "books"


authors = Author.objects.order_by("id")
books = Book.objects.order_by("id")
of_author = books.filter(author=OuterRef("id"))


def titles(**lookups):
    """Runs a query for each lookup."""
    return [list(books.filter(lookup).values_list("title")) for lookup in lookups.items()]


@transaction.atomic
def in_transaction():
    with transaction.atomic():
        return [books.count(), books.exists(), books.last().title]


def inspected():
    output = io.StringIO()
    call_command("inspectdb", stdout=output)
    return [output.getvalue()]


READS = {
    "all types": lambda: [*authors.values(), *books.values()],
    "filters": lambda: books.filter(Q(price__gte=Decimal("10.05")) | Q(price=None)).exclude(id__in=[2, 6]).values("id"),
    "bigint and UUID": lambda: titles(copies=2**53 + 1, author__token=UUID("f0000000-0000-4000-8000-000000000002")),
    "contains an underscore": lambda: titles(title__contains="e_c", title__icontains="e_c", title__startswith="100%"),
    "patterns": lambda: titles(title__iregex=r"^snake.case\s\d", title__endswith="\\books", title__contains=F("title")),
    "arrays": lambda: titles(tags__contains=["code"], tags__overlap=["a, b"], tags__len=0, tags__0="nature"),
    "dates": lambda: titles(published__year=2026, published__date=date(2026, 1, 1), published__week_day=1, published__second=7),
    "durations": lambda: books.values_list(F("published") + timedelta(days=30), F("author__born") - date(1970, 1, 1)),
    "months": lambda: books.values(month=fn.TruncMonth("published")).annotate(Sum("price")).order_by("month"),
    "years": lambda: authors.dates("born", "year"),
    "page": lambda: Paginator(books.order_by("-price", "id").values("id"), 3).page(2),
    "select_related": lambda: [book.author and book.author.name for book in books.select_related("author")],
    "page of a relation": lambda: [each.top for each in authors.prefetch_related(Prefetch("books", books[:2], "top"))],
    "relations as JSON": lambda: authors.values_list(
        ArraySubquery(of_author.values(json=fn.JSONObject(title="title", price="price", published="published")))
    ),
    "subqueries": lambda: authors.filter(Exists(of_author)).values(first=of_author.values("title")[:1]),
    "count of a relation": lambda: [(each.name, each.n) for each in authors.annotate(n=Count("books")).filter(n__lt=3)],
    "aggregates": lambda: books.aggregate(Sum("copies"), Max("published"), n=Count("id", filter=Q(pages__gt=99))).items(),
    "averages (other digits)": lambda: books.aggregate(Avg("price", default=0), Avg("pages"), StdDev("pages")).items(),
    "lists": lambda: books.aggregate(
        lengths=ArrayAgg("pages", order_by="-id"),
        titles=StringAgg("title", ", ", order_by="id"),
        prices=JSONBAgg("price", order_by="id"),
    ).items(),
    "expressions": lambda: books.values_list(
        F("pages") / 100,
        fn.Round(F("price") / F("pages"), 2),
        fn.Concat(fn.Left("title", 3), "author__country", output_field=models.TextField()),
        Case(When(pages__gt=100, then=Value("long")), default=Value("short")),
    ),
    "window": lambda: books.annotate(rank=Window(fn.Rank(), partition_by="author", order_by="-price")).filter(rank=1),
    "distinct on": lambda: books.order_by("author", "-published").distinct("author"),
    "iterator": lambda: books.values("title").iterator(chunk_size=3),
    "transaction": in_transaction,
    "inspectdb": inspected,
}

for name, read in READS.items():
    try:
        print(f"{name}\t{list(read())!r}")
    except django.db.Error as error:
        print(f"{name}\tFAILED {error!r}")
