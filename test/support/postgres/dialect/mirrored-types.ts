/** A type of PostgreSQL that `shoal_pg` declares for a mirror, and what queries may do with it. */
export interface MirroredType {
  sql: string
  /** No two are equal, so that grouping has one answer. */
  values: string[]
  /** PostgreSQL has no operators for a domain over an enum. */
  isEnum?: boolean
  /** Other spellings, for literals. */
  literals?: string[]
  /** Expressions of this type. `#same` stands for another one, and `#literal` for an untyped literal. */
  same?: string
  /** Expressions of any type. */
  derived?: string
  conditions?: string
  /** @default min and max */
  aggregates?: string
  /** `'none'` if the type lacks equality, and `'equality'` if `shoal_pg` cannot sort it. @default 'order' */
  compares?: 'none' | 'equality' | 'order'
}

/** The types of the source that the list refers to. */
export const DEFINITIONS = `create type rating as enum ('G', 'PG', 'it''s', 'PG-13', 'a, "b"', 'NULL');
  alter type rating add value 'Z' before 'G'; create schema kinds; create type kinds."Mood" as enum ('sad', 'ok', 'Happy')`

const SUMS = 'min(#same); max(#same); sum(#same); round(avg(#same)::numeric, 3)'
const TEXT = {
  derived: `length(#same); upper(#same); #same || '|'; concat(#same, '|'); #same::char(3); #same::varchar(2)`,
  conditions: `#same like 'o%'; #same like '%n'; #same ~ 'n$'; #same::text = 'open'; #same = 'open'::text`,
  aggregates: `min(#same); max(#same); string_agg(#same, '|' order by id)`,
}
const WORDS = ['open', 'Open', 'closed', '', ' a', `it's`, 'é😀', 'a\tb', 'a,"{b}"']
const DOCUMENTS = [
  '{"plan": "free", "n": 1.50}',
  '{"n": 2, "tags": ["a", "é"]}',
  '[1, {"plan": null}]',
  '"text"',
  'null',
  '7',
]
const OF_DOCUMENTS = `#same ->> 'plan'; #same -> 0; #same #>> '{tags,1}'; (#same ->> 'n')::numeric(5,2)`
const ENUM = {
  isEnum: true,
  derived: `#same::text || '|'; length(#same::text); #same::varchar`,
  conditions: `#same::text < 'a'`,
}

function integer(sql: string, largest: string): MirroredType {
  return { sql, values: ['0', '1', '-7', '12', largest], derived: '#same / 2; #same % 5', aggregates: SUMS }
}

export const MIRRORED_TYPES: MirroredType[] = [
  {
    sql: 'boolean',
    values: ['t', 'f'],
    literals: ['yes'],
    same: 'not #same',
    aggregates: 'bool_and(#same); bool_or(#same)',
  },
  integer('smallint', '32767'),
  integer('integer', '2147483647'),
  integer('bigint', '9007199254740993'),
  { sql: 'real', values: ['0', '0.5', '-1.25', 'NaN', 'Infinity'], same: 'abs(#same)' },
  { sql: 'double precision', values: ['0', '0.1', '-1e100', 'NaN', '-Infinity'], same: 'abs(#same)' },
  {
    sql: 'numeric(9,2)',
    values: ['0', '19.99', '-2.5', '1200'],
    literals: ['19.990', '19.994'],
    derived: '#same * #same; #same + 1',
    aggregates: SUMS,
  },
  {
    sql: 'numeric',
    values: ['0', '19.99', '12', '-2.5', '250', '0.125', '1234567.89'],
    literals: ['19.990'],
    derived:
      'round(#same * #same, 2); #same * 1.19; #same * id; #same - #same; round(#same / nullif(#same, 0), 2)',
    aggregates: `${SUMS}; round(sum(#same * #same), 2)`,
  },
  { sql: 'text', values: [...WORDS, 'open '], ...TEXT },
  { sql: 'varchar(8)', values: [...WORDS, 'open '], ...TEXT },
  { sql: 'char(8)', values: [...WORDS, 'a', 'open\t'], literals: ['open ', 'closed      '], ...TEXT },
  {
    sql: 'bytea',
    values: ['', '\\x00ff', 'abc'],
    derived: `encode(#same, 'hex'); length(#same)`,
    aggregates: 'count(#same)',
  },
  {
    sql: 'uuid',
    values: [
      '0b5e7c1a-4d2f-4a6b-9c3d-7e8f9a0b1c2d',
      'f0000000-0000-4000-8000-000000000001',
      '7fffffff-0000-4000-8000-000000000000',
    ],
    literals: ['0B5E7C1A-4D2F-4A6B-9C3D-7E8F9A0B1C2D', '{f0000000000040008000000000000001}'],
    aggregates: 'count(#same)',
  },
  {
    sql: 'date',
    values: ['2024-02-29', '1969-12-31', '2027-01-01'],
    derived: `#same + 1; extract(dow from #same)`,
  },
  {
    sql: 'timestamp(3)',
    values: ['2024-02-29 23:59:59.999', '1969-12-31 00:00', '2027-01-01 12:00'],
    derived: `#same - #same; date_trunc('month', #same); #same::time`,
  },
  {
    sql: 'timestamptz',
    values: ['2024-02-29 23:59:59.999999+00', '1969-12-31 00:00+00', '2027-07-01 12:00+02'],
    derived: `#same - #same; #same::date; #same at time zone 'Asia/Tokyo'`,
  },
  {
    sql: 'time',
    values: ['00:00', '09:00', '17:30', '17:30:00.25', '23:59:59.999999', '24:00'],
    literals: ['9:00', '5:30 pm'],
    same: `#same + interval '7 hours'`,
    derived: `#same - #same; extract(hour from #same); date '2027-01-01' + #same`,
  },
  {
    sql: 'interval',
    values: [
      '0',
      '9 minutes',
      '2 hours',
      '1 day',
      '1 year 2 mons 3 days 04:05:06.789',
      '-3 days',
      '-0.5 seconds',
      '100 hours',
      '-1 year -1 mon',
    ],
    literals: ['24 hours', 'PT9M', '30 minutes'],
    derived: `#same + #same; -#same; extract(epoch from #same); timestamp '2024-01-31' + #same; justify_hours(#same); #same * 2`,
    aggregates: 'min(#same); max(#same); sum(#same)',
  },
  { sql: 'rating', values: ['Z', 'G', 'PG', `it's`, 'PG-13', 'a, "b"', 'NULL'], ...ENUM },
  { sql: 'kinds."Mood"', values: ['sad', 'ok', 'Happy'], ...ENUM },
  {
    sql: 'json',
    values: [...DOCUMENTS, '{"n" :1,  "n": 3}'],
    derived: `${OF_DOCUMENTS}; json_typeof(#same); #same::jsonb`,
    conditions: `#same ->> 'plan' = 'free'`,
    aggregates: 'count(#same)',
    compares: 'none',
  },
  {
    sql: 'jsonb',
    values: DOCUMENTS,
    literals: ['{"n":1.5,"plan":"free"}'],
    derived: `${OF_DOCUMENTS}; jsonb_typeof(#same); #same::json`,
    conditions: `#same @> '{"plan": "free"}'; #same ? 'n'`,
    aggregates: 'count(#same); jsonb_agg(#same order by id)',
    compares: 'equality',
  },
]
