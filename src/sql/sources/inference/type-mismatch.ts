import type { Scan } from '../../../rdd/plan/fragment.ts'
import { classifyValues, isNullMarker, TOTAL_LABEL } from '../../../rdd/io/untidy/classifier.ts'
import { DOUBLE, TIMESTAMP, type DataType } from '../../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../../rows/types/duckdb-types.ts'
import { identifier, literal } from '../../duckdb/sql-text.ts'
import type { TypedCheck } from '../../duckdb/typed-plan.ts'
import { textHint } from './text-hints.ts'
import { isTemporal } from './type-families.ts'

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
const GROUPED_ADVICE = `If the point separates thousands, use read_csv(path, decimal_separator = ',', thousands = '.')`
const FOOTER_ADVICE = 'read_csv(path, skip_footer = 1) leaves a row of totals out'

/** As users write it: item.prices[]. */
export function nameOf({ column, path }: Pick<TypedCheck, 'column' | 'path'>): string {
  return column + path.join('')
}

export function shown(value: string): string {
  return value.length > SHOWN_CHARS ? `${value.slice(0, SHOWN_CHARS)}…` : value
}

/** The call of the reader that gives a column this type. */
export function typeAdvice(
  format: Scan['format'],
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
  const entry = `${literal(at.column)}: ${literal(nested)}`
  return format === 'csv' ? `read_csv(path, types = {${entry}})` : `read_json(path, columns = {${entry}, …})`
}

/** The error message. @param tableType The type of the whole column. */
export function mismatchError(format: Scan['format'], mismatch: TypeMismatch, tableType: DataType): string {
  const { check, value, isParsed, line } = mismatch
  const name = nameOf(check)
  if (check.kind === 'widened')
    return (
      `column "${name}" is ${sqlName(check.type)} here and ${sqlName(tableType)} in the table, which cannot hold ${shown(value)} exactly; ` +
      `read the files of each type with a read_parquet(…) of their own, and cast the column`
    )
  const type = check.format === undefined ? sqlName(check.type) : `${sqlName(check.type)} (${check.format})`
  const fault = isParsed
    ? `column "${name}" has ${shown(value)}${line === undefined ? '' : ` in line ${line}`}, which its type ${type} would change`
    : `${line === undefined ? '' : `Line: ${line}; `}column "${name}" has "${shown(value)}", which is not a valid ${type}`
  if (check.isDeclared) return `${fault}. The type is declared: ${declaredAdvice(format, value)}`
  return `${fault}. The type was inferred from the first records: ${adviceOn(format, mismatch)}`
}

/** The warning for a suspect value. */
export function mismatchWarning(format: Scan['format'], mismatch: TypeMismatch): string {
  const { check, value } = mismatch
  const name = nameOf(check)
  if (check.isDeclared) {
    const mayBeGrouped = format === 'csv' && check.marks === undefined && GROUPED.test(value)
    return `column "${name}" (${shown(value)}): ${declaredLoss(check.type)}${mayBeGrouped ? `. ${GROUPED_ADVICE}` : ''}`
  }
  if (check.kind === 'empty')
    return (
      `column "${name}" is empty in the first records, so it is read as ${check.type.kind === 'json' ? 'JSON ' : ''}text, ` +
      `but later ones have values such as ${shown(value)}: ${adviceOn(format, mismatch)}`
    )
  const fault =
    check.kind === 'double'
      ? `numbers beyond 2^53, such as ${shown(value)}, whose last digits DOUBLE may change`
      : `more digits in ${shown(value)} than ${sqlName(check.type)} holds`
  return `column "${name}" has ${fault}: name the type, as in ${typeAdvice(format, check, betterType(mismatch))}`
}

/** What a declared TIMESTAMP or integer type loses of a suspect value, and the remedy. */
export function declaredLoss(type: DataType): string {
  return isSameType(type, TIMESTAMP)
    ? 'the declared type has no time zone, so the offset is lost; declare TIMESTAMPTZ to keep the instant, or VARCHAR and cast it'
    : `the declared type ${sqlName(type)} rounds fractions; declare DOUBLE to keep them, and cast it to round without this warning`
}

/** The hint that inference gives for a column of such values. */
function declaredAdvice(format: Scan['format'], value: string): string {
  if (format === 'csv' && TOTAL_LABEL.test(value)) return FOOTER_ADVICE
  if (format === 'csv' && isNullMarker(value))
    return `read_csv(path, nullstr = ['', ${literal(value)}]) reads this value as NULL`
  const flaw = classifyValues([value])
  const hint = flaw && textHint(flaw, format === 'csv' ? 'csv' : 'json')
  return `VARCHAR keeps the text${hint === undefined ? '' : `. Such values look like ${hint}`}`
}

function adviceOn(format: Scan['format'], mismatch: TypeMismatch): string {
  const named = typeAdvice(format, mismatch.check, betterType(mismatch))
  const separated = /^-?(?:[\d.]*\d,\d+|[1-9]\d{0,2}(?:\.\d{3})+)$/.test(mismatch.value)
  if (format === 'csv' && separated)
    return `name the type, as in ${named}, or the form of the numbers, as in decimal_separator = ',', thousands = '.'`
  if (format === 'csv' && TOTAL_LABEL.test(mismatch.value)) return FOOTER_ADVICE
  return `name the type, as in ${named}, or infer it from all records with sample_size = -1`
}

/** A type that holds the value. */
function betterType({ check: { kind, type, marks }, value }: TypeMismatch): string {
  if (marks?.decimal === ',' && value.includes('.')) return 'VARCHAR'
  const text = value.trim().replace(/^"(.*)"$/s, '$1')
  const isTime = isTemporal(type)
  if (/^\d{4}-\d\d-\d\d/.test(text) && (isTime || kind === 'empty')) {
    if (text.length === 10) return 'DATE'
    if (/\.\d{6}0*[1-9]\d*$/.test(text)) return 'TIMESTAMP_NS'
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
