/** Kysely on library.sql. */
import { Kysely, PostgresDialect, sql } from 'kysely'
import { jsonArrayFrom, jsonBuildObject, jsonObjectFrom } from 'kysely/helpers/postgres'
import { Pool } from 'pg'
import { printReads } from './print-reads.mjs'

const pool = new Pool({ connectionString: process.argv[2] })
const db = new Kysely({ dialect: new PostgresDialect({ pool }) })
const { fn } = db
const authors = db.selectFrom('authors')
const books = db.selectFrom('books')
const titles = books.select('title').orderBy('books.id')
const ofAuthor = books.selectAll().whereRef('author_id', '=', 'authors.id')
const ofBook = db.selectFrom('reviews').selectAll().whereRef('book_id', '=', 'books.id').orderBy('id')

const queries = {
  'all types': books.selectAll().orderBy('id'),
  filters: titles
    .where('price', '>=', 10.05)
    .where('id', 'not in', [2, 6])
    .where('author_id', 'is not', null),
  'contains an underscore': titles.where('title', 'like', '%e\\_c%'),
  'regular expression': titles.where('title', '~*', '^snake.case\\s\\d'),
  arrays: titles.where(e => e(e.val('code'), '=', fn.any('tags'))),
  dates: titles.where('published', '>', sql`${new Date('2026-03-31')}::timestamptz - ${'1 month'}::interval`),
  'page by offset': books.select('id').orderBy('price', 'desc').orderBy('id').limit(3).offset(1),
  'page by key': titles.where(e => e(e.refTuple('price', 'id'), '>', e.tuple('10.05', 2))).limit(3),
  'relations as JSON': authors
    .select([
      'name',
      jsonArrayFrom(ofAuthor.select(jsonArrayFrom(ofBook).as('reviews')).orderBy('pages', 'desc')).as(
        'books',
      ),
    ])
    .orderBy('id'),
  'parent as JSON': titles.select(
    jsonObjectFrom(authors.selectAll().whereRef('authors.id', '=', 'author_id')).as('author'),
  ),
  'built JSON': titles.select(e =>
    jsonBuildObject({ price: e.ref('price'), at: e.ref('published') }).as('offer'),
  ),
  'rows as JSON': books
    .select(fn.jsonAgg('books').orderBy('id').as('books'))
    .groupBy('author_id')
    .orderBy('author_id'),
  'lateral join': authors
    .leftJoinLateral(ofAuthor.orderBy('pages').limit(1).as('shortest'), join => join.onTrue())
    .select(['name', 'title'])
    .orderBy('name'),
  aggregates: books.select([
    fn.countAll().filterWhere('pages', '>', 100).as('long'),
    fn.sum('copies').as('copies'),
    sql`round(avg(price), 2)`.as('price'),
  ]),
  'default price (other digits)': titles.select(fn.coalesce('price', sql.lit(0)).as('price')),
  bins: books
    .select([sql`pages / 100 * 100`.as('bin'), fn.countAll().as('books')])
    .groupBy('bin')
    .orderBy('bin'),
  window: titles.select(
    fn
      .sum('price')
      .over(over => over.partitionBy('author_id').orderBy('id'))
      .as('total'),
  ),
  calendar: db
    .with('months', query =>
      query.selectNoFrom(sql`generate_series(timestamp '2026-01-01', '2026-04-01', '1 month')`.as('month')),
    )
    .selectFrom('months')
    .leftJoin('reviews', join => join.onRef('month', '=', sql`date_trunc('month', written)`))
    .select(['month', fn.count('id').as('reviews')])
    .groupBy('month')
    .orderBy('month'),
}

await printReads({
  ...Object.fromEntries(Object.entries(queries).map(([name, query]) => [name, () => query.execute()])),
  transaction: () =>
    db
      .transaction()
      .setIsolationLevel('repeatable read')
      .execute(inner => inner.selectFrom('authors').selectAll().orderBy('id').execute()),
  introspection: () => db.introspection.getTables(),
})
await db.destroy()
