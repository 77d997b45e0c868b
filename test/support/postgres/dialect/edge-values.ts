import { literal } from '../../../../src/sql/duckdb/sql-text.ts'

/** The values that an argument of each type takes in the generated tests, besides NULL. */

export interface Samples {
  /** DuckDB's type of the column that holds them. */
  column: string
  /** In the SQL of both databases. */
  values: string[]
  /** Makes the argument of the column, in PostgreSQL's SQL. */
  wrap?: (column: string) => string
}

export function samples(column: string, texts: string | string[], wrap?: Samples['wrap']): Samples {
  const values = (typeof texts === 'string' ? texts.split(' ') : texts).map(literal)
  return { column, values, ...(wrap && { wrap }) }
}

const FLOATS =
  '0 -0.0 1 -1 0.5 1.5 2.5 -2.5 0.1 0.1246 7 0.00001 1234567.9 2147483648 1e15 1.5e16 NaN Infinity -Infinity'
const TIMESTAMPS = [
  '2024-02-29 23:59:59.999999',
  '2021-01-03 00:00:00',
  '2026-03-29 02:30:00',
  '2026-10-25 02:30:07.75',
  '1969-12-31 12:00:00.5',
  '2000-01-31 09:05:00',
]

/** A type has several entries if Shoal holds it in several ways. */
export const EDGE_VALUES: Record<string, Samples[]> = {
  bool: [samples('BOOLEAN', 'true false')],
  int2: [samples('SMALLINT', '0 1 -1 7 32767 -32768')],
  int4: [samples('INTEGER', '0 1 -1 2 3 -7 40 2147483647 -2147483648')],
  int8: [samples('BIGINT', '0 1 -1 -7 9007199254740993 9223372036854775807 -9223372036854775808')],
  float4: [samples('FLOAT', `${FLOATS} 3e38`)],
  float8: [samples('DOUBLE', `${FLOATS} 1e300`)],
  numeric: [
    samples('DECIMAL(12, 3)', '0 1 -1 0.5 2.5 -2.5 1.005 0.001 3 -7.25 999999999.999'),
    samples('DECIMAL(30, 8)', '0 3 -0.00000001 0.125 123456789012345678.5'),
    samples(
      'DOUBLE',
      '0 -1 0.1 0.3 2.5 1.005 -0.125 0.00001 0.0000006 123456.789',
      column => `${column}::numeric`,
    ),
    samples(
      'DECIMAL(38, 18)',
      '0 1 -1 2.5 -0.125 19.99 -1200 0.000000000000000001',
      column => `${column} * 1.000000`,
    ),
  ],

  text: [samples('VARCHAR', ['', ' ', 'a', 'A', 'ab', 'a,b,,c', ' Ab cD ', 'é😀ß', "o'x\\_%", 'a\nb'])],
  uuid: [samples('UUID', '00000000-0000-0000-0000-000000000001 f0000000-0000-0000-0000-00000000000a')],
  bytea: [samples('BLOB', ['', 'ab', '\\x00', '\\xff'])],

  date: [samples('DATE', '2024-02-29 2021-01-03 2026-03-29 1969-12-31 2000-01-31 0001-01-01 9999-12-31')],
  time: [samples('TIME', '00:00:00 12:00:00 23:59:59.999999 09:30:07.75')],
  timestamp: [samples('TIMESTAMP', TIMESTAMPS)],
  timestamptz: [
    samples(
      'TIMESTAMPTZ',
      TIMESTAMPS.map(each => `${each}+02`),
    ),
  ],
  interval: [
    samples('INTERVAL', [
      '0 days',
      '1 month',
      '30 days',
      '24 hours',
      '1 day',
      '-1 day 2 hours',
      '14 months -3 days 1.5 seconds',
    ]),
  ],

  json: [samples('JSON', ['null', '1.50', '"a\\n"', '[]', '[1, null,"x"]', '{"b":1, "a": {"c":[true]}}'])],
  _int4: [{ column: 'INTEGER[]', values: ['ARRAY[]::int[]', 'ARRAY[1]', 'ARRAY[3, NULL, 1, 3]'] }],
  _text: [
    { column: 'VARCHAR[]', values: ['ARRAY[]::text[]', `ARRAY['a']`, `ARRAY['', NULL, 'a b', 'NULL', '"']`] },
  ],
}
