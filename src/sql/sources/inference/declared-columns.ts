import { classifyValues } from '../../../rdd/io/untidy/classifier.ts'
import { dateFormatsOf } from '../../../rdd/io/untidy/date-formats.ts'
import { containsKind, containsType, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { hasCastOperand } from '../../conversions/time-casts.ts'
import type { Database } from '../../duckdb/database.ts'
import { folded, literal, literalList } from '../../duckdb/sql-text.ts'
import type { TypedCheck } from '../../duckdb/typed-plan.ts'
import { fittingOrders, NO_DATE, ordersOf } from './date-orders.ts'
import type { InferenceWarnings } from './inference-warnings.ts'
import { classesOf, OTHER, type Classes, type InferredColumn, type TextSample } from './inferred-column.ts'
import { nestedColumns, type Leaf } from './nested-types.ts'
import { groupingClasses, resolvePoints } from './number-marks.ts'
import { typeFamily } from './type-families.ts'
import { declaredLoss } from './type-mismatch.ts'
import { CHANGED, isTiny, leafVerdict, matches, parsed, SUSPECT, WHOLE_THOUSANDS } from './value-checks.ts'

/** The part of `ReaderOptions` that bears on declared columns. */
interface NotationOptions {
  formats: { date?: string; timestamp?: string }
  marks: TypedCheck['marks']
  declared: { option: string } | undefined
  sampleRows: number
  dropsMalformed: boolean
  passed: ReadonlyMap<string, string>
}

/** The class of values that inference would give the same type. Values that cannot be read have the class OTHER. */
const PLAIN = 'plain'
/** The class of values that only a declaration gives this type, such as 007 as an INTEGER. */
const CONVERTED = 'converted'
/** The class of integers such as 7.000, whose point `inferMarks` interprets. */
const POINTED = 'pointed'
/** The class of values of which the type loses a part, such as 1.9 as an INTEGER. */
const LOSSY = 'lossy'
/** The class of decimals such as 5e-05, which DuckDB's reader would round to 0.01. */
const TINY = 'tiny'
/** A time that ends in `Z`, an offset or the name of a zone. */
const ZONED_TIME = /:\d\d[.\d]*\s*(?![AP]M\s*$)(?:[+-]\d|[A-Z])/i

/**
 * The columns whose types the user has declared. A type does not say how a file writes its values, so their *notation*, the
 * format of dates and the marks in numbers, is still inferred. `verifyTypes` resolves it together with that of other columns.
 */
export class DeclaredColumns {
  readonly #columns: readonly InferredColumn[]
  readonly #database: Database
  readonly #options: NotationOptions
  /** The sampled values of numbers and times, as read in their column's current notation. */
  readonly #classes = new Map<InferredColumn, Classes>()

  constructor(
    columns: readonly InferredColumn[],
    { database, options }: { database: Database; options: NotationOptions },
  ) {
    this.#columns = columns.map(column => withNamedNotation(column, options))
    this.#database = database
    this.#options = options
  }

  /** Reads the samples. Call it first. */
  async classify(columns = this.#columns): Promise<void> {
    const typed = columns.filter(({ type }) => typeFamily(type) !== undefined)
    for (const [column, classes] of await classesOf(typed, classOf, this.#database, this.#options.sampleRows))
      this.#classes.set(column, classes)
  }

  /** Gives a format to dates that are not ISO 8601. @returns the input of `resolveOrders` */
  async inferFormats(): Promise<Map<InferredColumn, Classes>> {
    const dated = new Map<InferredColumn, Classes>()
    for (const [column, classes] of this.#classes) {
      if (!takesFormat(column) || column.format !== undefined) continue
      const sniffed = column.sample.formats?.get(column.type.kind)
      // A column that is empty so far is likely to be written as the other dates of its file.
      if (classes.size === 0 && sniffed !== undefined) {
        column.format = sniffed
        dated.set(column, classes)
      }
      const unread = classes.get(OTHER)?.examples
      const format = unread && (await this.#bestFormat(column, unread))
      if (format === undefined) continue
      column.format = format
      if (Object.values(this.#options.formats).includes(format)) continue
      const orders = (await classesOf([column], (_, text) => ordersOf(format, text), this.#database)).get(
        column,
      )!
      // Tasks report the values that do not fit, with their lines.
      orders.delete(NO_DATE)
      if (fittingOrders(format, orders).length > 0) dated.set(column, orders)
    }
    return dated
  }

  /** The format that parses most of the texts. Among equals, the user's comes first, and then the sniffer's. */
  async #bestFormat({ sample }: InferredColumn, texts: readonly string[]): Promise<string | undefined> {
    const shapes = texts.flatMap(text => dateFormatsOf([text.trim()])).sort()
    const candidates = new Set([
      ...Object.values(this.#options.formats),
      ...(sample.formats?.values() ?? []),
      ...shapes.flatMap(format => [format, format.replace('%b', '%B')]),
    ])
    if (candidates.size === 0) return undefined
    const counts = [...candidates].map(
      format => `count_if(year(try_strptime(v, ${literal(format)})) >= 1000)::INTEGER`,
    )
    const [row = []] = await this.#database.rows<number[]>(
      `SELECT ${counts.join(', ')} FROM unnest(${literalList(texts)}) AS texts(v)`,
    )
    return [...candidates][row.indexOf(Math.max(1, ...row))]
  }

  /** Finds the CSV columns in which points separate thousands. @param withCommas As the inferred columns show it. */
  async inferMarks(withCommas: ReadonlySet<TextSample>, warnings: InferenceWarnings): Promise<void> {
    const { passed, declared } = this.#options
    const numbers = [...this.#classes].filter(([{ type }]) => typeFamily(type) !== 'time')
    for (const [column, classes] of numbers) {
      const hasPoints = classes.get(OTHER)?.examples.some(text => text.includes('.'))
      if (hasPoints && column.marks?.decimal === ',' && column.marks.thousands === '')
        column.marks = { decimal: ',', thousands: '.' }
    }
    if (passed.has('decimal_separator')) return
    // In SQL, types = {'n': 'DOUBLE'} is the way to confirm the decimal point of one column.
    const open = numbers
      .filter(([{ type }, classes]) =>
        typeFamily(type) === 'integer' ? !isAllPlain(classes) : declared?.option === 'schema',
      )
      .map(([column]) => column)
    const classify = (_: InferredColumn, text: string): string => `CASE ${groupingClasses(text)} ELSE '' END`
    const groupings = await classesOf(open, classify, this.#database, this.#options.sampleRows)
    const doubtful = [...groupings].filter(([, classes]) => !classes.has(''))
    if (doubtful.length === 0) return
    const samples = new Set([...withCommas, ...(await this.#samplesWithCommas())])
    for (const [column, classes] of doubtful) resolvePoints(column, classes, samples, warnings)
    await this.classify(open.filter(({ marks }) => marks !== undefined))
  }

  async #samplesWithCommas(): Promise<TextSample[]> {
    const all = await classesOf(this.#columns, () => `'${OTHER}'`, this.#database, this.#options.sampleRows)
    return [...all].flatMap(([{ sample }, classes]) => {
      const flaw = classifyValues(classes.get(OTHER)?.examples ?? [])
      return flaw?.kind === 'decimal comma' && flaw.hasComma ? [sample] : []
    })
  }

  warnOfLosses(warnings: InferenceWarnings): void {
    for (const [column, classes] of this.#classes) {
      const example = classes.get(LOSSY)?.examples[0]
      if (example === undefined) continue
      warnings.add(column, example, declaredLoss(column.type))
      column.mayRound = true
    }
  }

  /** Marks a column that is declared as TIMESTAMPTZ, although its sampled times have no zone. */
  withMeaning({ name, type }: TypedColumn): TypedColumn {
    if (type.kind !== 'timestamptz') return { name, type }
    const own = this.#columns.filter(({ column }) => folded(column) === folded(name))
    const classes = own.flatMap(column => [...(this.#classes.get(column)?.values() ?? [])])
    const hasZone = classes.some(({ examples }) => examples.some(text => ZONED_TIME.test(text)))
    return { name, type: own.length === 0 || hasZone ? type : { kind: 'timestamptz', meaning: 'local-text' } }
  }

  /** The checks that tasks apply to the files of a sample. DuckDB's reader converts the other columns. */
  checksOf(wanted: TextSample): TypedCheck[] {
    return this.#columns.flatMap((column): TypedCheck[] => {
      const { sample, ...check } = column
      if (sample !== wanted || !this.#needsCheck(column)) return []
      // Without marks, a check would warn of values such as 7.000, whose meaning the sample has already settled.
      if (this.#classes.get(column)?.has(POINTED)) check.marks ??= { decimal: '.', thousands: '' }
      return [{ ...check, kind: 'parsed' }]
    })
  }

  #needsCheck(column: InferredColumn): boolean {
    const { type, format, marks, sample } = column
    const family = typeFamily(type)
    // DuckDB's reader would drop the offset of a TIMESTAMP_NS, and round a TIMESTAMP_S into the next day.
    if (family === undefined && type.kind === 'timestamp')
      return namedFormat(type, this.#options) === undefined
    if (family === undefined) return needsOwnParser(type, this.#options)
    // Only DuckDB's reader applies the user's format to nested values.
    if (family === 'time' && !takesFormat(column) && namedFormat(type, this.#options) !== undefined)
      return false
    // DuckDB's CSV reader gives NULL for a TIMESTAMPTZ that it cannot parse, and has one format for all columns of a type.
    if (format !== undefined || type.kind === 'timestamptz' || sample.formats?.has(type.kind)) return true
    // It also ignores marks in integers, and does not look where thousands separators stand.
    if (marks !== undefined && (family === 'integer' || marks.thousands !== '')) return true
    const classes: Classes = this.#classes.get(column) ?? new Map()
    // A check explains the failure. JSON's true and false convert to numbers, but their text does not.
    const unread = classes.get(OTHER)?.examples
    if (unread !== undefined) return unread.some(text => text !== 'true' && text !== 'false')
    // In other CSV files, tasks look for tiny numbers beyond the sample: see `withTinyDecimals`.
    const isUnsearched = marks !== undefined || (this.#options.dropsMalformed && sample.formats !== undefined)
    if (type.kind === 'decimal' && column.path.length === 0)
      return classes.has(TINY) || (!sample.isComplete && isUnsearched)
    // DuckDB's reader refuses a date with a zone.
    if (sample.isComplete) return type.kind === 'date' && !isAllPlain(classes)
    // The check of an integer only warns of rounding, which the sample may have done already.
    return family === 'time' || (family === 'integer' && !classes.has(LOSSY))
  }
}

/** The checks of the dates and times among columns that DuckDB's reader would otherwise convert unchecked. */
export function timeChecks(leaves: readonly Leaf[], options: NotationOptions): TypedCheck[] {
  return leaves
    .filter(({ type }) => hasCastOperand(type) && namedFormat(type, options) === undefined)
    .map(leaf => ({ ...leaf, kind: 'parsed', isDeclared: true, mayRound: true }))
}

/** Applies the notation that the reader's options name. */
function withNamedNotation(column: InferredColumn, options: NotationOptions): InferredColumn {
  const { marks } = options
  const declared = { ...column, isDeclared: true }
  if (typeFamily(column.type) === undefined) return declared
  if (typeFamily(column.type) !== 'time') return { ...declared, ...(marks && { marks }) }
  const format = namedFormat(column.type, options)
  return { ...declared, ...(format && takesFormat(column) && { format }) }
}

function namedFormat(type: DataType, { formats }: NotationOptions): string | undefined {
  return type.kind === 'date' ? formats.date : formats.timestamp
}

/** Tasks parse by a format only whole columns. */
function takesFormat({ type, path }: InferredColumn): boolean {
  return typeFamily(type) === 'time' && path.length === 0
}

/**
 * Such a CSV column may have JSON with escapes or maps, or times that a plain cast would misread. A check is a CASE, so it
 * cannot return a fixed-size array.
 */
function needsOwnParser(type: DataType, options: NotationOptions): boolean {
  if (containsType(type, part => part.kind === 'list' && part.size !== undefined)) return false
  if (containsKind(type, 'map')) return true
  const { leaves } = nestedColumns([{ name: '', type }])
  const isMisread = (part: DataType): boolean =>
    part.kind === 'text' || (hasCastOperand(part) && namedFormat(part, options) === undefined)
  return leaves.some(leaf => leaf.path.length > 0 && isMisread(leaf.type))
}

function isAllPlain(classes: Classes): boolean {
  return classes.keys().every(name => name === PLAIN)
}

function classOf(column: InferredColumn, text: string): string {
  const value = parsed(column, text)
  const verdict = (isDeclared: boolean): string =>
    leafVerdict({ ...column, kind: 'parsed', isDeclared }, text, value)
  const family = typeFamily(column.type)
  const tiny = column.type.kind === 'decimal' ? `WHEN ${isTiny(column, text)} THEN '${TINY}'` : ''
  if (family === 'fraction')
    return `CASE ${tiny} WHEN ${verdict(true)} IS NULL THEN '${PLAIN}' ELSE '${OTHER}' END`
  const isPlain = family === 'integer' ? matches(text, String.raw`0|-?[1-9]\d*`) : `${verdict(false)} IS NULL`
  return (
    `CASE WHEN ${isPlain} THEN '${PLAIN}' WHEN ${verdict(true)} = ${CHANGED} THEN '${OTHER}' ` +
    `WHEN ${matches(text, WHOLE_THOUSANDS)} THEN '${POINTED}' ` +
    `WHEN ${verdict(true)} = ${SUSPECT} THEN '${LOSSY}' ELSE '${CONVERTED}' END`
  )
}
