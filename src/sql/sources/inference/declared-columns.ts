import { containsKind, containsType, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { hasCastOperand } from '../../conversions/time-casts.ts'
import type { Database } from '../../duckdb/database.ts'
import type { ReaderSyntax } from '../../duckdb/reader-syntax.ts'
import { folded } from '../../duckdb/sql-text.ts'
import type { TypedCheck } from '../../duckdb/typed-plan.ts'
import { applyNotation, declarationError, type NamedNotations, type Notations } from './column-notations.ts'
import type { InferenceWarnings } from './inference-warnings.ts'
import { classesOf, OTHER, type Classes, type InferredColumn, type TextSample } from './inferred-column.ts'
import { nestedColumns, type Leaf } from './nested-types.ts'
import { typeFamily } from './type-families.ts'
import { LOST_OFFSET } from './type-mismatch.ts'
import { CHANGED, leafVerdict, matches, parsed, SUSPECT, WHOLE_THOUSANDS } from './value-checks.ts'

/** The part of `ReaderOptions` that bears on declared columns. */
interface NotationOptions extends NamedNotations {
  declared: { option: string } | undefined
  sampleRows: number
}

/** The class of values that inference would give the same type. Values that cannot be read have the class OTHER. */
const PLAIN = 'plain'
/** The class of values that only a declaration gives this type, such as 007 as an INTEGER. */
const CONVERTED = 'converted'
/** The class of integers such as 7.000, whose point may separate thousands. */
const POINTED = 'pointed'
/** The class of values of which the type loses a part, such as the offset of a time in a TIMESTAMP. */
const LOSSY = 'lossy'
/** A time that ends in `Z`, an offset or the name of a zone. */
const ZONED_TIME = /:\d\d[.\d]*\s*(?![AP]M\s*$)(?:[+-]\d|[A-Z])/i

/**
 * The columns whose types the user has declared. A type does not say how a file writes its values, so their *notation*, the
 * format of dates and the marks in numbers, is still inferred. `verifyTypes` does that together with that of other columns.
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

  /** The columns whose notation is inferred, or that show the notation of others, each with its classes if it has been read. */
  notable(format: 'csv' | 'json'): [InferredColumn, Classes | undefined][] {
    const isNotable = (column: InferredColumn): boolean => {
      const family = typeFamily(column.type)
      if (family === 'time') return takesFormat(column) && column.format === undefined
      // In SQL, types = {'n': 'DOUBLE'} is a way to confirm the decimal point of one column.
      const isConfirmed =
        family === 'fraction' &&
        this.#options.declared?.option !== 'schema' &&
        isAllPlain(this.#classes.get(column)!)
      return format === 'csv' && (family === undefined ? column.type.kind === 'text' : !isConfirmed)
    }
    return this.#columns.filter(isNotable).map(column => [column, this.#classes.get(column)])
  }

  /** @throws SQL_INVALID for values with several readings */
  async applyNotations(notations: Notations, format: 'csv' | 'json', syntax: ReaderSyntax): Promise<void> {
    const { date, timestamp } = this.#options.formats
    const marked: InferredColumn[] = []
    for (const [column, classes] of this.#classes) {
      const notation = notations.get(column)
      const isTime = typeFamily(column.type) === 'time'
      // The cast reads 2024/01/22 too, and then also other spellings after the sample.
      if (isTime && (!takesFormat(column) || (classes.size > 0 && !classes.has(OTHER)))) continue
      if (notation?.kind === 'ambiguous') throw declarationError(column, notation, format, syntax)
      if (notation !== undefined) applyNotation(column, notation)
      if (notation?.kind === 'number') marked.push(column)
      // A column that is empty so far is likely to be written as the other dates of its file.
      const usual = classes.size === 0 ? usualFormat(column, notations) : (date ?? timestamp)
      if (isTime && usual !== undefined) column.format ??= usual
    }
    await this.classify(marked)
  }

  warnOfLosses(warnings: InferenceWarnings): void {
    for (const [column, classes] of this.#classes) {
      const example = classes.get(LOSSY)?.examples[0]
      if (example === undefined) continue
      warnings.add(column, example, LOST_OFFSET)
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
      // Without marks, a check would refuse values such as 7.000, whose meaning the sample has already settled.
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
    // DuckDB's reader refuses a date with a zone.
    if (sample.isComplete) return type.kind === 'date' && !isAllPlain(classes)
    return family === 'time' || family === 'integer'
  }
}

/** The checks of the dates and times among columns that DuckDB's reader would otherwise convert unchecked. */
export function timeChecks(leaves: readonly Leaf[], options: NotationOptions): TypedCheck[] {
  return leaves
    .filter(({ type }) => hasCastOperand(type) && namedFormat(type, options) === undefined)
    .map(leaf => ({ ...leaf, kind: 'parsed', isDeclared: true, mayRound: true }))
}

function usualFormat({ sample, type }: InferredColumn, notations: Notations): string | undefined {
  const formats = [...notations].flatMap(([other, notation]) =>
    other.sample === sample && notation.kind === 'date' ? notation.format : [],
  )
  return formats.find(format => format.includes('%M') === (type.kind !== 'date'))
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
  if (family === 'fraction') return `CASE WHEN ${verdict(true)} IS NULL THEN '${PLAIN}' ELSE '${OTHER}' END`
  const isPlain = family === 'integer' ? matches(text, String.raw`0|-?[1-9]\d*`) : `${verdict(false)} IS NULL`
  return (
    `CASE WHEN ${isPlain} THEN '${PLAIN}' WHEN ${matches(text, WHOLE_THOUSANDS)} THEN '${POINTED}' ` +
    `WHEN ${verdict(true)} = ${CHANGED} THEN '${OTHER}' ` +
    `WHEN ${verdict(true)} = ${SUSPECT} THEN '${LOSSY}' ELSE '${CONVERTED}' END`
  )
}
