/** Statements that mean the same in PostgreSQL and in Shoal. */

export const SALES = `
  create table sales (id bigint not null, shop text, qty integer, price decimal(10,2), paid boolean, day date, sold timestamptz, tags text[]);
  insert into sales values
    (1, 'north', 3, 12.50, true, '2026-03-01', '2026-03-01 10:00:00.123456+00', array['a', 'b c']),
    (2, 'south', 4, -0.05, false, '2026-04-02', '2026-04-02 23:00:00+00', array['d']),
    (3, 'north', null, null, null, null, null, null);
  create view north as select id, qty from sales where shop = 'north'`

const EDGE_VALUES = {
  boolean: ['true', 'false'],
  smallint: ['-32768', '7'],
  integer: ['2147483647', '0'],
  bigint: ['-9223372036854775808', '9007199254740993'],
  real: ['0.1', '3', 'NaN', '1e-10'],
  float8: ['0.1', '-0', '7', '123456789012', '1e300', '5e-324', 'NaN', '-Infinity'],
  'decimal(38,10)': ['9999999999999999999999999999.9999999999', '0', '-0.0000000001', '10000'],
  'decimal(3,3)': ['0.5', '-0.001'],
  text: ['', 'NULL', ' a ', '"', 'a,"b"\n\r\tc', '\\N', '\\.', '{é😀}', '\u00a0x', '#'],
  bytea: ['abc', '', '\\x00'],
  uuid: ['01234567-89ab-cdef-0123-456789abcdef'],
  date: ['2026-03-01', '0001-01-01', '1969-12-31', '12345-02-28', 'infinity'],
  time: ['00:00:00', '23:59:59.999999'],
  timestamp: ['2026-03-01 10:00:00.123456', '1969-12-31 23:59:59.5', '-infinity'],
  timestamptz: ['2026-03-29 01:00:00.000001+00', '1999-12-31 23:00:00-03:30', 'infinity'],
  interval: ['14 months 3 days 04:05:06.7', '0 seconds', '-2 days -100:00:00'],
}

/** One row with the edge values and NULL of each type, each by itself and all in an array. */
export const EDGE_QUERY = `select ${Object.entries(EDGE_VALUES)
  .flatMap(([type, texts]) => {
    const values = [...texts.map(text => `'${text}'::${type}`), `null::${type}`]
    return [...values, `array[${values.join()}]`, `array[]::${type}[]`, `null::${type}[]`]
  })
  .join()}, date '0001-01-01' - 400, timestamp '0001-01-01' - interval '1 hour', '{"a": [1]}'::json`
