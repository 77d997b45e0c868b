import * as fc from 'fast-check'

/** Values and rows for tests of file formats, biased towards edge cases. */

export type Row = Record<string, unknown>

export const TEXT = fc.string({
  unit: fc.constantFrom(...Array.from('aZ09 ,;\t|"\'\\\n\r_-=.{}[]:ü€😀\u2028\ufeff\0'), 'NaN', 'null'),
  maxLength: 12,
})
export const NAME = fc.string({
  unit: fc.constantFrom(...Array.from('abc ,;\t"\n.ü\\'), 'id'),
  minLength: 1,
  maxLength: 5,
})
/** −0 is left out: text formats write it as 0. */
export const NUMBER = fc
  .oneof(fc.double(), fc.integer(), fc.double({ min: 2 ** 53, max: 1e22 }).map(Math.round))
  .map(value => (value === 0 ? 0 : value))
export const LONG = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n })
/** Too large for a number, so they are read back from JSON as bigints. */
const BEYOND_NUMBERS = fc.bigInt({ min: 2n ** 53n + 1n, max: 2n ** 80n })
export const DATE = fc.date({ noInvalidDate: true, min: new Date(0), max: new Date('9999-01-01') })
export const JSON_VALUE = fc.letrec(tie => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.constant(null),
    fc.boolean(),
    NUMBER,
    BEYOND_NUMBERS,
    TEXT,
    fc.array(tie('value'), { maxLength: 3 }),
    fc.dictionary(NAME, tie('value'), { maxKeys: 3, noNullPrototype: true }),
  ),
})).value

/** Rows with missing columns and varying key order. At least one row is not empty. */
export function rowsOf(columns: Record<string, fc.Arbitrary<unknown>>): fc.Arbitrary<Row[]> {
  const row = fc
    .tuple(fc.record(columns, { requiredKeys: [] }), fc.boolean())
    .map(([values, isTurned]) =>
      Object.fromEntries(isTurned ? Object.entries(values).toReversed() : Object.entries(values)),
    )
  return fc.array(row, { maxLength: 12 }).filter(rows => rows.some(some => Object.keys(some).length > 0))
}

/** Gives every row all columns, with `missing` for absent or null values. */
export function filled(rows: readonly Row[], missing: unknown): Row[] {
  const names = [...new Set(rows.flatMap(row => Object.keys(row)))]
  return rows.map(row => Object.fromEntries(names.map(name => [name, row[name] ?? missing])))
}
