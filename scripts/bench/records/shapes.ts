import { sequence } from '../support/bench-rows.ts'

export const SHAPE_NAMES = ['flat', 'nested', 'sparse', 'non-ascii', 'wide'] as const
/** `daily` is the shape of the wide and the small programs. */
export type ShapeName = (typeof SHAPE_NAMES)[number] | 'daily'

export type ColumnType = 'VARCHAR' | 'BIGINT' | 'DOUBLE' | { list: ColumnType } | { struct: Columns }
export interface Columns {
  readonly [name: string]: ColumnType
}

/** The fields that the records of every shape have. */
export type Event = {
  id: string
  customer: string
  /** Milliseconds since 1970. Only events with the same id have the same time. */
  created: number
  kind: string
  country: string
  page: string
  amount: number
}

export type DailyEvent = Event & { day: string }

export interface Customer {
  customer: string
  name: string
  tier: number
}

const EVENT: Columns = {
  id: 'VARCHAR',
  customer: 'VARCHAR',
  created: 'BIGINT',
  kind: 'VARCHAR',
  country: 'VARCHAR',
  page: 'VARCHAR',
  amount: 'DOUBLE',
}
export const CUSTOMER: Columns = { customer: 'VARCHAR', name: 'VARCHAR', tier: 'BIGINT' }
export const EVENTS_PER_CUSTOMER = 10
/** The share of events that repeat an earlier one. */
const DUPLICATES = 0.1
/** The share of sparse records that have a given optional field. */
const PRESENT = 0.1
const DAILY_COLUMNS = 40
const DAYS = 30

type Random = () => number

interface Vocabulary {
  customer: string
  countries: readonly string[]
  sections: readonly string[]
}

const ASCII: Vocabulary = {
  customer: 'user',
  countries: ['BR', 'CA', 'DE', 'ES', 'FR', 'GB', 'IN', 'JP', 'MX', 'US'],
  sections: ['books', 'garden', 'kitchen', 'music', 'sports', 'toys'],
}
/** All in the Basic Multilingual Plane, where JavaScript and SQL agree on the length of a string. */
const NON_ASCII: Vocabulary = {
  customer: 'clïent',
  countries: ['Österreich', 'España', 'Україна', 'Ελλάδα', '日本', '中国', '한국', 'भारत', 'مصر', 'Türkiye'],
  sections: ['bücher', 'jardín', 'кухня', '音楽', '体育用品', 'παιχνίδια'],
}

export interface Shape {
  columns: Columns
  /** Its rows are `--rows` times this. */
  rowFactor: number
  vocabulary: Vocabulary
  /** The fields beyond those of `Event`. */
  extra(random: Random): object
}

const FLAT: Shape = { columns: EVENT, rowFactor: 1, vocabulary: ASCII, extra: () => ({}) }

export const SHAPES: Record<ShapeName, Shape> = {
  flat: FLAT,
  nested: {
    ...FLAT,
    columns: {
      ...EVENT,
      geo: { struct: { city: 'VARCHAR', lat: 'DOUBLE', lon: 'DOUBLE' } },
      tags: { list: 'VARCHAR' },
      items: { list: { struct: { sku: 'VARCHAR', quantity: 'BIGINT' } } },
    },
    extra: random => ({
      geo: { city: `city-${below(5_000, random)}`, lat: fraction(90, random), lon: fraction(180, random) },
      tags: Array.from({ length: below(4, random) }, () => `tag-${below(200, random)}`),
      items: Array.from({ length: 1 + below(3, random) }, () => ({
        sku: `sku-${below(50_000, random)}`,
        quantity: 1 + below(9, random),
      })),
    }),
  },
  sparse: withFields(24, PRESENT),
  'non-ascii': { ...FLAT, vocabulary: NON_ASCII },
  wide: { ...withFields(100 - Object.keys(EVENT).length, 1), rowFactor: 0.1 },
  daily: withDay(withFields(DAILY_COLUMNS - Object.keys(EVENT).length - 1, 1)),
}

function withDay(shape: Shape): Shape {
  return {
    ...shape,
    columns: { ...shape.columns, day: 'VARCHAR' },
    extra: random => ({
      ...shape.extra(random),
      day: `2025-01-${String(1 + below(DAYS, random)).padStart(2, '0')}`,
    }),
  }
}

/** Events with more fields of the three types in turn. A record has each of them with this probability. */
function withFields(count: number, probability: number): Shape {
  const makers = [
    { type: 'VARCHAR', value: (random: Random) => `value-${below(10_000, random)}` },
    { type: 'BIGINT', value: (random: Random) => below(100_000, random) },
    { type: 'DOUBLE', value: (random: Random) => fraction(1_000, random) },
  ] as const
  const fields = Array.from({ length: count }, (_, i) => ({ name: `field${i}`, ...makers[i % 3]! }))
  return {
    ...FLAT,
    columns: { ...EVENT, ...Object.fromEntries(fields.map(({ name, type }) => [name, type])) },
    extra: random =>
      Object.fromEntries(
        fields.filter(() => random() < probability).map(({ name, value }) => [name, value(random)]),
      ),
  }
}

/** The columns of a shape after `withGross`. */
export function mappedColumns(shape: ShapeName): Columns {
  return { ...SHAPES[shape].columns, gross: 'DOUBLE' }
}

export function isNested(shape: ShapeName): boolean {
  return Object.values(SHAPES[shape].columns).some(type => typeof type !== 'string')
}

/** The record in line `line`. Each event has its own seed, so that a duplicate equals it in every field. */
export function eventAt(shape: Shape, rows: number, line: number, draw: Random): Event {
  const serial = draw() < DUPLICATES ? below(line, draw) : line
  // Multiplication by an odd number permutes the 32-bit integers.
  const unique = Math.imul(serial, 0x9e3779b1) >>> 0
  const random = sequence(unique)
  const { customer, countries, sections } = shape.vocabulary
  return {
    id: [unique, below(2 ** 32, random), below(2 ** 32, random)].map(hex).join('-'),
    customer: `${customer}-${below(rows / EVENTS_PER_CUSTOMER, random)}`,
    created: Date.UTC(2025, 0) + unique,
    kind: oneOf(['view', 'click', 'cart', 'purchase'], random),
    country: oneOf(countries, random),
    page: `/${oneOf(sections, random)}/item/${below(25_000, random)}`,
    amount: fraction(1_000, random),
    ...shape.extra(random),
  }
}

export function customerAt({ vocabulary }: Shape, line: number, random: Random): Customer {
  return {
    customer: `${vocabulary.customer}-${line}`,
    name: `${oneOf(vocabulary.sections, random)} ${below(1e6, random)}`,
    tier: 1 + below(5, random),
  }
}

function below(limit: number, random: Random): number {
  return Math.floor(random() * limit)
}

function fraction(limit: number, random: Random): number {
  return below(limit * 100, random) / 100
}

function oneOf(values: readonly string[], random: Random): string {
  return values[below(values.length, random)]!
}

function hex(value: number): string {
  return value.toString(16).padStart(8, '0')
}
