import { truncate } from '../../../base/printable.ts'
import type { Scan } from '../../../rdd/plan/fragment.ts'
import { classifyValues, isNullMarker, TOTAL_LABEL } from '../../../rdd/io/untidy/classifier.ts'
import { DOUBLE, type DataType } from '../../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../../rows/types/duckdb-types.ts'
import { identifier } from '../../duckdb/sql-text.ts'
import type { TypedCheck } from '../../duckdb/typed-plan.ts'
import { textHint } from './text-hints.ts'
import { isTemporal } from './type-families.ts'
import type { ReaderSyntax } from '../../duckdb/reader-syntax.ts'

/** Messages about a value that does not fit the type of its column. */

export interface TypeMismatch {
  check: TypedCheck
  /** As text. */
  value: string
  /** DuckDB can convert it, although not exactly. */
  isParsed: boolean
  line?: number | undefined
}

const SHOWN_CHARS = 60
const GROUPED = /^\s*-?[1-9]\d{0,2}\.\d{3}$/
/** The marks of 1.200,50. */
const COMMA_MARKS = { decimal: ',', thousands: '.' }

/** As users write it: item.prices[]. */
export function nameOf({ column, path }: Pick<TypedCheck, 'column' | 'path'>): string {
  return column + path.join('')
}

export function shown(value: string): string {
  return truncate(value, SHOWN_CHARS)
}

/** The call of the reader that gives a column this type. */
export function typeAdvice(
  format: Scan['format'],
  syntax: ReaderSyntax,
  at: Pick<TypedCheck, 'column' | 'path'>,
  type: string,
): string {
  const nested = at.path.reduceRight(
    (inner, step) =>
      step === '[]'
        ? `${inner}[]`
        : step === '{}'
          ? `MAP(VARCHAR, ${inner})`
          : `STRUCT(${identifier(step.slice(1))} ${inner}, …)`,
    type,
  )
  const types = { [at.column]: nested }
  return syntax.call(format, format === 'csv' ? { types } : { schema: types })
}

/** Whether it is a valid number with a fraction, in a column that is declared as an integer. */
export function isRounded({ check, isParsed }: Pick<TypeMismatch, 'check' | 'isParsed'>): boolean {
  return check.isDeclared === true && isParsed && check.type.kind === 'integer'
}

/** The error message. @param tableType The type of the whole column. */
export function mismatchError(
  format: Scan['format'],
  syntax: ReaderSyntax,
  mismatch: TypeMismatch,
  tableType: DataType,
): string {
  const { check, value, isParsed, line } = mismatch
  const name = nameOf(check)
  if (check.kind === 'widened')
    return (
      `column "${name}" is ${sqlName(check.type)} here and ${sqlName(tableType)} in the table, which cannot hold ${shown(value)} exactly; ` +
      `read the files of each type separately, and cast the column`
    )
  const type = check.format === undefined ? sqlName(check.type) : `${sqlName(check.type)} (${check.format})`
  const fault = isParsed
    ? `column "${name}" has ${shown(value)}${line === undefined ? '' : ` in line ${line}`}, which its type ${type} would change`
    : `${line === undefined ? '' : `Line: ${line}; `}column "${name}" has "${shown(value)}", which is not a valid ${type}`
  if (isParsed && check.format?.includes('%Y')) {
    const short = check.format.replace('%Y', '%y')
    const option = check.type.kind === 'date' ? { dateFormat: short } : { timestampFormat: short }
    return `${fault}. %Y needs a year of four digits: if all years have two, use ${syntax.options(option)}, and otherwise ${typeAdvice(format, syntax, check, 'VARCHAR')}`
  }
  if (isRounded(mismatch)) {
    const mayBeGrouped = format === 'csv' && GROUPED.test(value)
    const grouped = mayBeGrouped
      ? `. If the point separates thousands, use ${syntax.call('csv', COMMA_MARKS)}`
      : ''
    return `${fault}. The type is declared: DOUBLE keeps fractions, which round() can then round${grouped}`
  }
  if (check.isDeclared) return `${fault}. The type is declared: ${declaredAdvice(format, syntax, value)}`
  return `${fault}. The type was inferred from the first records: ${adviceOn(format, syntax, mismatch)}`
}

/** The warning for a suspect value. */
export function mismatchWarning(
  format: Scan['format'],
  syntax: ReaderSyntax,
  mismatch: TypeMismatch,
): string {
  const { check, value } = mismatch
  const name = nameOf(check)
  if (check.isDeclared) return `column "${name}" (${shown(value)}): ${LOST_OFFSET}`
  if (check.kind === 'empty')
    return (
      `column "${name}" is empty in the first records, so it is read as ${check.type.kind === 'json' ? 'JSON ' : ''}text, ` +
      `but later ones have values such as ${shown(value)}: ${adviceOn(format, syntax, mismatch)}`
    )
  const fault =
    check.kind === 'double'
      ? `numbers beyond 2^53, such as ${shown(value)}, whose last digits DOUBLE may change`
      : `more digits in ${shown(value)} than ${sqlName(check.type)} holds`
  return `column "${name}" has ${fault}: name the type, as in ${typeAdvice(format, syntax, check, betterType(mismatch, syntax))}`
}

/** What a declared TIMESTAMP loses of a suspect value, and the remedy. */
export const LOST_OFFSET =
  'the declared type has no time zone, so the offset is lost; declare TIMESTAMPTZ to keep the instant, or VARCHAR and cast it'

/** The hint that inference gives for a column of such values. */
function declaredAdvice(format: Scan['format'], syntax: ReaderSyntax, value: string): string {
  if (format === 'csv' && TOTAL_LABEL.test(value)) return footerAdvice(syntax)
  if (format === 'csv' && isNullMarker(value))
    return `${syntax.call('csv', { nullValues: ['', value] })} reads this value as NULL`
  const flaw = classifyValues([value])
  const hint = flaw && textHint(flaw, format === 'csv' ? 'csv' : 'json', syntax)
  return `VARCHAR keeps the text${hint === undefined ? '' : `. Such values look like ${hint}`}`
}

function adviceOn(format: Scan['format'], syntax: ReaderSyntax, mismatch: TypeMismatch): string {
  const named = typeAdvice(format, syntax, mismatch.check, betterType(mismatch, syntax))
  const separated = /^-?(?:[\d.]*\d,\d+|[1-9]\d{0,2}(?:\.\d{3})+)$/.test(mismatch.value)
  if (format === 'csv' && separated)
    return `name the type, as in ${named}, or the form of the numbers, as in ${syntax.options(COMMA_MARKS)}`
  if (format === 'csv' && TOTAL_LABEL.test(mismatch.value)) return footerAdvice(syntax)
  return `name the type, as in ${named}, or infer it from all records with ${syntax.options({ sampleSize: -1 })}`
}

function footerAdvice(syntax: ReaderSyntax): string {
  return `${syntax.call('csv', { skipFooter: 1 })} leaves a row of totals out`
}

/** A type that holds the value. */
function betterType({ check: { kind, type, marks }, value }: TypeMismatch, syntax: ReaderSyntax): string {
  if (marks?.decimal === ',' && value.includes('.')) return 'VARCHAR'
  const text = value.trim().replace(/^"(.*)"$/s, '$1')
  const isTime = isTemporal(type)
  if (/^\d{4}-\d\d-\d\d/.test(text) && (isTime || kind === 'empty')) {
    if (text.length === 10) return 'DATE'
    // A DataFrame cannot declare nanoseconds.
    if (!syntax.isFrame && /\.\d{6}0*[1-9]\d*$/.test(text)) return 'TIMESTAMP_NS'
    if (/\.\d{6}0*[1-9]/.test(text)) return 'VARCHAR'
    return /:\d\d(?:\.\d+)? ?(?:[+-]\d|[A-Z])/.test(text) ? 'TIMESTAMPTZ' : 'TIMESTAMP'
  }
  const [, whole, fraction = ''] = /^-?(0|[1-9]\d*)(?:\.(\d+))?(?:e[+-]?\d+)?$/i.exec(text) ?? []
  if (
    whole === undefined ||
    isTime ||
    /e[+-]?\d{3}/i.test(text) ||
    kind === 'double' ||
    whole.length + fraction.length > 38
  )
    return 'VARCHAR'
  if (whole.length + fraction.length <= 15) return 'DOUBLE'
  return `DECIMAL(38,${fraction === '' && isSameType(type, DOUBLE) ? Math.min(6, 38 - whole.length) : fraction.length})`
}
