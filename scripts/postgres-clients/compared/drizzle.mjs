/** Drizzle on library.sql. */
import * as orm from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import * as pg from 'drizzle-orm/pg-core'
import { printReads } from './print-reads.mjs'

const { and, count, desc, eq, gt, relations, sql, sum } = orm
const authors = pg.pgTable('authors', {
  id: pg.integer(),
  name: pg.text(),
  country: pg.text(),
  born: pg.date(),
  active: pg.boolean(),
  token: pg.uuid(),
})
const books = pg.pgTable('books', {
  id: pg.integer(),
  authorId: pg.integer('author_id'),
  title: pg.text(),
  pages: pg.integer(),
  price: pg.numeric(),
  copies: pg.bigint({ mode: 'bigint' }),
  weight: pg.doublePrecision(),
  published: pg.timestamp({ withTimezone: true }),
  tags: pg.text().array(),
})
const reviews = pg.pgTable('reviews', {
  id: pg.integer(),
  bookId: pg.integer('book_id'),
  stars: pg.smallint(),
  body: pg.text(),
  written: pg.timestamp(),
})
const schema = {
  authors,
  books,
  reviews,
  ofAuthors: relations(authors, ({ many }) => ({ books: many(books) })),
  ofBooks: relations(books, ({ one, many }) => ({
    author: one(authors, { fields: [books.authorId], references: [authors.id] }),
    reviews: many(reviews),
  })),
  ofReviews: relations(reviews, ({ one }) => ({
    book: one(books, { fields: [reviews.bookId], references: [books.id] }),
  })),
}
const db = drizzle(process.argv[2], { schema })
const orderBy = table => table.id
const titles = where => db.select({ title: books.title }).from(books).where(where).orderBy(books.id)
const byAuthor = eq(books.authorId, authors.id)
const month = sql`to_char(${books.published}, 'YYYY-MM')`

await printReads({
  'all types': () =>
    Promise.all([authors, books, reviews].map(table => db.select().from(table).orderBy(table.id))),
  filters: () => titles(and(orm.between(books.price, '7', '19.9'), orm.notInArray(books.id, [2, 6]))),
  'contains an underscore': () => titles(orm.like(books.title, '%e\\_c%')),
  'ignoring case': () => titles(orm.ilike(books.title, 'snake%')),
  arrays: () =>
    Promise.all(
      [orm.arrayContains, orm.arrayContained, orm.arrayOverlaps].map(test =>
        titles(test(books.tags, ['code', 'style'])),
      ),
    ),
  dates: () => titles(gt(books.published, new Date('2026-01-15T08:00Z'))),
  page: () => db.select().from(books).orderBy(desc(books.price), books.id).limit(3).offset(1),
  'full join': () => db.select().from(authors).fullJoin(books, byAuthor).orderBy(authors.id, books.id),
  exists: () => titles(orm.notExists(db.select().from(reviews).where(eq(reviews.bookId, books.id)))),
  'relations as JSON': () =>
    db.query.authors.findMany({ orderBy, with: { books: { orderBy, with: { reviews: { orderBy } } } } }),
  'parents as JSON': () => db.query.reviews.findMany({ orderBy, with: { book: { with: { author: true } } } }),
  'page of a relation': () =>
    db.query.authors.findFirst({
      where: eq(authors.id, 1),
      with: { books: { orderBy: desc(books.price), limit: 2 } },
    }),
  'count of a relation': () =>
    db
      .select({ name: authors.name, books: db.$count(books, byAuthor) })
      .from(authors)
      .orderBy(authors.id),
  aggregates: () =>
    db
      .select({
        prices: orm.countDistinct(books.price),
        copies: sum(books.copies),
        last: orm.max(books.published),
      })
      .from(books),
  'averages (other digits)': () =>
    db.select({ price: orm.avg(books.price), pages: orm.avg(books.pages) }).from(books),
  months: () =>
    db
      .select({ month, total: sum(books.price) })
      .from(books)
      .groupBy(month)
      .having(gt(count(), 1))
      .orderBy(month),
  'distinct on': () =>
    db.selectDistinctOn([books.authorId]).from(books).orderBy(books.authorId, desc(books.published)),
  except: () =>
    db
      .select({ id: books.id })
      .from(books)
      .except(db.select({ id: reviews.bookId }).from(reviews))
      .orderBy(books.id),
  prepared: async () => {
    const longer = titles(gt(books.pages, sql.placeholder('pages'))).prepare('longer')
    return [await longer.execute({ pages: 100 }), await longer.execute({ pages: 300 })]
  },
  transaction: () =>
    db.transaction(
      async outer => [await outer.$count(books), await outer.transaction(inner => inner.$count(reviews))],
      { isolationLevel: 'repeatable read', accessMode: 'read only' },
    ),
})
await db.$client.end()
