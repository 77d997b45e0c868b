/** Prisma Client, with the adapter for node-postgres, on library.sql. */
import { PrismaPg } from '@prisma/adapter-pg'
import { PrismaClient } from './generated/client.mts'
import { printReads } from './print-reads.mjs'

const prisma = new PrismaClient({
  adapter: new PrismaPg({ connectionString: process.argv[2] }),
  transactionOptions: { maxWait: 60_000, timeout: 60_000 },
})
const { authors, books, reviews } = prisma
const orderBy = { id: 'asc' }
const titles = where => books.findMany({ where, orderBy, select: { title: true } })
const nested = { orderBy, include: { books: { orderBy, include: { reviews: { orderBy } } } } }

await printReads({
  'all types': () => Promise.all([authors, books, reviews].map(table => table.findMany({ orderBy }))),
  'by key': () => books.findUnique({ where: { id: 4 } }),
  filters: () => titles({ OR: [{ price: { gte: '10.05' } }, { price: null }], id: { notIn: [2, 6] } }),
  'bigint and UUID': () =>
    titles({ copies: 9007199254740993n, author: { token: '00000000-0000-4000-8000-000000000001' } }),
  'contains an underscore': () => titles({ title: { contains: 'e\\_c' } }),
  'ignoring case': () =>
    titles({ title: { startsWith: 'snake', notIn: ['SNAKE CASES'], mode: 'insensitive' } }),
  arrays: () =>
    Promise.all(
      [
        { has: 'code' },
        { hasSome: ['a, b', 'style'] },
        { hasEvery: ['code', 'style'] },
        { isEmpty: true },
      ].map(tags => titles({ tags })),
    ),
  dates: () =>
    titles({ published: { gte: new Date('2026-01-01') }, author: { born: { lt: new Date('1980-01-01') } } }),
  'page by offset': () => books.findMany({ orderBy: [{ price: 'desc' }, orderBy], skip: 1, take: 3 }),
  'page by cursor': () =>
    books.findMany({ orderBy: [{ pages: 'desc' }, orderBy], cursor: { id: 1 }, skip: 1, take: 2 }),
  distinct: () => authors.findMany({ distinct: ['country'], orderBy }),
  'relations by queries': () => authors.findMany({ ...nested, relationLoadStrategy: 'query' }),
  'relations as JSON': () => authors.findMany({ ...nested, relationLoadStrategy: 'join' }),
  'parents as JSON': () => reviews.findMany({ orderBy, include: { book: { include: { author: true } } } }),
  'page of a relation': () =>
    authors.findMany({
      orderBy,
      include: { books: { where: { pages: { gt: 50 } }, orderBy: { price: 'desc' }, take: 2 } },
    }),
  'some, every and none': () =>
    Promise.all(
      ['some', 'every', 'none'].map(kind => titles({ reviews: { [kind]: { stars: { gte: 4 } } } })),
    ),
  'count of a relation': () =>
    authors.findMany({ include: { _count: true }, orderBy: [{ books: { _count: 'desc' } }, orderBy] }),
  aggregates: () =>
    books.aggregate({ _count: true, _sum: { price: true, copies: true }, _max: { published: true } }),
  'averages (other digits)': () => books.aggregate({ _avg: { price: true, pages: true } }),
  groups: () =>
    books.groupBy({
      by: ['author_id'],
      _sum: { price: true },
      having: { pages: { _avg: { gt: 100 } } },
      orderBy: { author_id: 'desc' },
    }),
  transaction: () =>
    prisma.$transaction([books.count(), reviews.findFirst({ orderBy })], {
      isolationLevel: 'RepeatableRead',
    }),
  'raw SQL': () =>
    prisma.$queryRaw`select date_trunc('month', written), count(*), sum(stars) / ${2} as half from reviews group by 1 order by 1`,
})
await prisma.$disconnect()
