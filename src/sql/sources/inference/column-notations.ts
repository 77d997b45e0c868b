import {
  ambiguityText,
  ambiguousUse,
  commonEvidence,
  givenEvidence,
  inferNotations,
  withUsualThousands,
  type Ambiguity,
  type Evidence,
  type Notation,
  type SampledColumn,
} from '../../../rdd/io/formats/csv/csv-notation.ts'
import {
  BIGINT,
  DATE,
  DOUBLE,
  TIMESTAMP,
  TIMESTAMPTZ,
  VARCHAR,
  type DataType,
} from '../../../rows/types/data-type.ts'
import type { Database } from '../../duckdb/database.ts'
import type { ReaderSyntax } from '../../duckdb/reader-syntax.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { folded } from '../../duckdb/sql-text.ts'
import type { InferenceWarnings } from './inference-warnings.ts'
import { classesOf, OTHER, type Classes, type InferredColumn } from './inferred-column.ts'
import { formatOption } from './text-hints.ts'
import { typeFamily } from './type-families.ts'
import { nameOf } from './type-mismatch.ts'

/**
 * A *notation* is a way to write numbers or dates, such as `1.200,50` or `31/12/2026`. This applies the inference of notations,
 * which `csv()` has too, to the columns of SQL's readers.
 */

export type Notations = Map<InferredColumn, Notation>
type Values = ReadonlyMap<InferredColumn, readonly string[]>

/** The part of `ReaderOptions` that names notations. */
export interface NamedNotations {
  formats: { date?: string; timestamp?: string }
  marks: InferredColumn['marks']
  passed: ReadonlyMap<string, string>
}

/** What the options of a reader say about its notations. */
export function givenIn({ passed, marks, formats }: NamedNotations): Evidence {
  const named = marks ?? (passed.has('decimal_separator') ? { decimal: '.' } : {})
  return givenEvidence(named, formats.date ?? formats.timestamp)
}

/**
 * The columns whose numbers or dates are not written as in SQL. A few examples rule out most columns, and only the others are
 * read again.
 * @param seen The classes of the sampled values. Undefined for a column that has not been read.
 */
export async function notationsOf(
  seen: ReadonlyMap<InferredColumn, Classes | undefined>,
  given: Evidence,
  database: Database,
): Promise<Notations> {
  const examplesOf = (all: ReadonlyMap<InferredColumn, Classes | undefined>): Values =>
    new Map(
      Array.from(all, ([column, classes]) => [
        column,
        [...(classes?.values() ?? [])].flatMap(each => each.examples),
      ]),
    )
  const likely = inferredFrom(examplesOf(seen), given)
  if (likely.size === 0) return likely
  const open = [...seen.keys()].filter(column => likely.has(column) || seen.get(column) === undefined)
  const all = await classesOf(open, (_, text) => digitPattern(text), database)
  return inferredFrom(examplesOf(new Map([...seen, ...all])), given)
}

/** SQL that is equal for values with the same readings, which bounds the number of examples. `4.567,80` becomes `1.111,10`. */
function digitPattern(text: string): string {
  const blurred = (part: string): string => `translate(${part}, '23456789', '11111111')`
  return (
    `CASE WHEN NOT regexp_matches(${text}, '^.{0,40}$') OR NOT regexp_matches(${text}, '\\d') THEN '' ` +
    // Only their very digits show that 2,3 and 2,30 are the same number.
    `WHEN regexp_matches(${text}, '^\\d\\d?(,\\d0?)?$') THEN ${text} ` +
    // The digits of a date such as 13/04/2026 tell the day from the month.
    `WHEN regexp_matches(${text}, '^\\d\\d?\\D\\d\\d?\\D') THEN left(${text}, 10) || ${blurred(`substr(${text}, 11)`)} ` +
    `ELSE ${blurred(text)} END`
  )
}

function inferredFrom(values: Values, given: Evidence): Notations {
  const groups = Array.from(
    Map.groupBy(values.keys(), ({ sample }) => sample),
    ([{ delimiter, isSaved = false }, ofFile]) => {
      const columns = ofFile.map(column => ({
        name: column.column,
        values: values.get(column)!.map(value => value.trim()),
        declared: declaredKind(column),
      }))
      return { ofFile, file: { delimiter, isSaved, columns } }
    },
  )
  const others = groups.length > 1 ? commonEvidence(groups.map(({ file }) => file)) : {}
  const notations: Notations = new Map()
  for (const { ofFile, file } of groups)
    for (const [at, notation] of inferNotations(file, given, others).entries())
      if (notation !== undefined) notations.set(ofFile[at]!, notation)
  return notations
}

function declaredKind({ isDeclared, type }: InferredColumn): SampledColumn['declared'] {
  const family = typeFamily(type)
  if (isDeclared !== true) return undefined
  return family === undefined ? 'other' : family === 'time' ? 'date' : 'number'
}

/** Sets the format or the marks of a column. */
export function applyNotation(column: InferredColumn, notation: Exclude<Notation, Ambiguity>): void {
  if (notation.kind === 'date') {
    column.format = notation.format
    delete column.marks
    return
  }
  const { decimal, thousands } = withUsualThousands(notation)
  column.marks = { decimal, thousands }
}

/**
 * Gives the undeclared columns the types of their notations. One with several readings becomes text.
 * @returns the columns that have changed
 */
export function applyNotations(
  seen: ReadonlyMap<InferredColumn, Classes>,
  all: Notations,
  format: 'csv' | 'json',
  warnings: InferenceWarnings,
): InferredColumn[] {
  const { syntax } = warnings
  // JSON has numbers of its own, but no dates.
  const isOfDates = (each: Notation): boolean => (each.kind === 'ambiguous' ? each.of : each.kind) === 'date'
  const notations = new Map(all.entries().filter(([, each]) => format === 'csv' || isOfDates(each)))
  return [...Map.groupBy(seen.keys(), ({ column }) => folded(column)).values()].flatMap(alike => {
    const found = alike.flatMap(column => notations.get(column) ?? [])
    const doubtful = alike.find(column => notations.get(column)?.kind === 'ambiguous')
    const ambiguity = found.find(each => each.kind === 'ambiguous')
    if (doubtful !== undefined && ambiguity !== undefined) {
      const advice = ambiguityAdvice(ambiguity, format, syntax)
      for (const column of alike) column.type = { ...VARCHAR, ambiguous: ambiguousUse(column.column, advice) }
      warnings.add(
        doubtful,
        ambiguity.example,
        name =>
          `read as text, because ${advice}. ${syntax.options(format === 'csv' ? { types: { [name]: 'VARCHAR' } } : { schema: {} })} keeps the text`,
      )
      return alike
    }
    const readings = found.filter(each => each.kind !== 'ambiguous')
    const plain = alike.filter(column => !notations.has(column)).map(column => seen.get(column)!)
    const examples = plain.flatMap(classes => [...classes.values()].flatMap(each => each.examples))
    const type = commonType(
      readings,
      examples.some(value => /[.e]/i.test(value)),
    )
    if (type === undefined || plain.some(classes => classes.has(OTHER))) return []
    for (const column of alike) {
      // A column that is empty in its sample is likely to be written as in the other files.
      const notation = notations.get(column) ?? (seen.get(column)!.size === 0 ? readings[0] : undefined)
      if (notation !== undefined && notation.kind !== 'ambiguous') applyNotation(column, notation)
      column.type = type
    }
    return alike
  })
}

/** Undefined without notations, or if some are of dates and some of numbers. */
function commonType(
  notations: readonly Exclude<Notation, Ambiguity>[],
  hasFractions: boolean,
): DataType | undefined {
  const formats = notations.flatMap(each => (each.kind === 'date' ? each.format : []))
  if (notations.length === 0 || (formats.length > 0 && formats.length < notations.length)) return undefined
  if (formats.length === 0)
    return !hasFractions && notations.every(each => each.kind === 'number' && each.isWhole) ? BIGINT : DOUBLE
  if (formats.some(format => format.includes('%z'))) return TIMESTAMPTZ
  return formats.some(format => format.includes('%M')) ? TIMESTAMP : DATE
}

/**
 * The error for a column that is declared as numbers or dates, but has several readings as such. The program lacks an
 * option, so a stream must not set the file aside as bad content.
 */
export function declarationError(
  column: InferredColumn,
  ambiguity: Ambiguity,
  format: 'csv' | 'json',
  syntax: ReaderSyntax,
): Error {
  return sqlInvalid(
    `reading ${column.sample.path}: column "${nameOf(column)}": ${ambiguityAdvice(ambiguity, format, syntax)}`,
  )
}

function ambiguityAdvice(ambiguity: Ambiguity, format: 'csv' | 'json', syntax: ReaderSyntax): string {
  return ambiguityText(ambiguity, choice => {
    const option = 'dateFormat' in choice ? formatOption(choice.dateFormat) : choice
    return choice === ambiguity.choices[0] ? syntax.call(format, option) : syntax.options(option)
  })
}
