import { dateFormatsOf } from '../../untidy/date-formats.ts'

/** Tells a header from a record, by the values below it. */

/** The values of a record, without spaces around them. */
export type Cells = readonly string[]

/** With `maybe`, the line is read as a record. */
export type HeaderVerdict = 'yes' | 'maybe' | 'no'

const YEAR = /^(?:19|20)\d\d$/
/** Also matches historical and forecast years, and months such as 202401. */
const PERIOD = /^(?:1[5-9]|2[01])\d\d(?:0[1-9]|1[0-2])?$/
/** `-12`, `$1,200.50`, `(30)`, `5%`, `1e-3` or `inf`. */
const NUMBER = /^[-+(]?\p{Sc}?[.,]?\d[\d.,'\s]*(?:e[-+]?\d+)?[%)]?$|^-?inf(?:inity)?$/iu
/** The start of `2026-01-22`, `2026-01-22T10:30` or `10:30`. */
const TIME = /^\d{4}-\d\d?-\d\d?(?:$|[ T]\d)|^\d\d?:\d\d/
const MISSING = /^(?:|n\/?a|nan|null|\\N)$/i

/** Undefined for text. */
export function kindOf(cell: string): 'number' | 'time' | 'boolean' | undefined {
  if (/^(?:true|false|yes|no)$/i.test(cell)) return 'boolean'
  if (!/\d|inf/i.test(cell)) return undefined
  if (TIME.test(cell) || dateFormatsOf([cell]).length > 0) return 'time'
  return NUMBER.test(cell) ? 'number' : undefined
}

/** For each column whose values are all of one kind, whether the first line has something else there. */
function contrasts([first = [], ...records]: readonly Cells[]): boolean[] {
  return first.flatMap((cell, place) => {
    const values = records.map(cells => cells[place] ?? '').filter(value => !MISSING.test(value))
    const kind = kindOf(values[0] ?? cell)
    if (kind === undefined || !values.every(value => kindOf(value) === kind)) return []
    return !MISSING.test(cell) && kindOf(cell) !== kind
  })
}

/** Whether the first line has no values but years, which may be names. */
export function hasOnlyNames([first = []]: readonly Cells[]): boolean {
  return first.every(cell => YEAR.test(cell) || [undefined, 'boolean'].includes(kindOf(cell)))
}

/** Whether the values below the first line show that it is a header. */
export function provesHeader(rows: readonly Cells[]): boolean {
  return contrasts(rows).includes(true) || hasIndex(rows) || numberedHeader(rows) === 'yes'
}

/** @param names Those that the user has given the columns. Without them, a file of only text has a header. */
export function headerVerdict(rows: readonly Cells[], names?: Cells): HeaderVerdict {
  const found = contrasts(rows)
  if (found.includes(true)) return 'yes'
  if (names !== undefined)
    return names.every((name, at) => name.toLowerCase() === rows[0]?.[at]?.toLowerCase()) ? 'yes' : 'no'
  return found.length === 0 || hasIndex(rows) ? 'yes' : numberedHeader(rows)
}

/**
 * Judges a first line that is empty above all numbers and dates: a header that lacks names, or a record that lacks values.
 * Undefined for other lines.
 */
export function halfNamedVerdict(rows: readonly Cells[]): 'yes' | 'no' | 'either' | undefined {
  const [first = [], ...records] = rows
  const named = [...first.keys()].filter(place => first[place] !== '')
  const isText = (cell: string): boolean => cell === '' || (!MISSING.test(cell) && kindOf(cell) === undefined)
  if (named.length === first.length || !first.every(isText) || headerVerdict(rows) !== 'no') return undefined
  const below = (place: number): string[] => records.map(cells => cells[place] ?? '').filter(Boolean)
  if (named.some(place => below(place).includes(first[place]!))) return 'no'
  // `name` above `Ann` and `Bo`.
  const isLabel = (place: number): boolean =>
    /^[\p{Ll}_ ]+$/u.test(first[place]!) && below(place).every(cell => /^\p{Lu}/u.test(cell))
  return named.every(isLabel) ? 'yes' : 'either'
}

/** pandas and R number the records in a first column without a name. */
function hasIndex([first = [], ...records]: readonly Cells[]): boolean {
  const isNamed = first.length > 1 && first[0] === '' && first.slice(1).every(Boolean)
  return isNamed && records.length > 0 && records.every(([index = '']) => /^\d+$/.test(index))
}

/** Whether a first line with numbers above numeric columns is a header of years, months or another series. */
function numberedHeader(rows: readonly Cells[]): HeaderVerdict {
  const [first = [], ...records] = rows.filter(cells => cells.some(Boolean))
  const places = [...first.keys()].filter(place => /^-?[\d.]+$/.test(first[place]!))
  const at = (cells: Cells): string[] => places.map(place => cells[place] ?? '')
  const [second] = records
  if (places.length === 0 || second === undefined) return 'no'
  if (!at(first).every(cell => YEAR.test(cell))) {
    const arePeriods = (cells: Cells): boolean => at(cells).every(cell => PERIOD.test(cell))
    if (places.length > 1 && arePeriods(first) && isSorted(at(first)) && !records.some(arePeriods))
      return 'maybe'
    if (places.length >= 6 && isSeries(at(first)) && !isSeries(at(second))) return 'maybe'
    const isLabelled = places.length > 1 && places.length < first.length && isSorted(at(first))
    const isEven = (cells: Cells): boolean => new Set(stepsOf(at(cells))).size === 1
    const standsOut = (places.length > 2 && !records.every(isEven)) || hasOwnLabel(first, records)
    return isLabelled && isEven(first) && standsOut ? 'maybe' : 'no'
  }
  if (records.every(cells => at(cells).some(cell => YEAR.test(cell))))
    return places.length > 1 && isSeries(at(first)) && !isSeries(at(second)) ? 'maybe' : 'no'
  // Two amounts of a first record may look like years by chance.
  return isSeries(at(first)) || (places.length > 2 && isSorted(at(first))) ? 'yes' : 'maybe'
}

/**
 * Whether a cell of the first line is capitalized unlike all below it: `country` above `Norway`, or `Country` above
 * `NO`.
 */
function hasOwnLabel(first: Cells, records: readonly Cells[]): boolean {
  const styleOf = (cell = ''): number =>
    [/^\p{L}$/u, /^\p{Lu}+$/u, /^\p{Lu}/u, /^\p{L}/u].findIndex(style => style.test(cell))
  return first.some((cell, place) => records.every(cells => styleOf(cells[place]) !== styleOf(cell)))
}

function stepsOf(cells: Cells): number[] {
  return cells.slice(1).map((cell, index) => Number(cell) - Number(cells[index]))
}

function isSorted(cells: Cells): boolean {
  return [1, -1].some(sign => stepsOf(cells).every(step => Math.sign(step) === sign))
}

/** 2020, 2021, 2022, or 2020, 2015, 2010. */
function isSeries(cells: Cells): boolean {
  const steps = new Set(stepsOf(cells))
  return steps.size === 1 && [1, 5, 10].some(step => steps.has(step) || steps.has(-step))
}
