import { literal } from '../../../sql/duckdb/sql-text.ts'
import { failure } from '../../errors.ts'
import type { OwnType } from '../../values/declarations.ts'
import { refuse } from '../refusal.ts'
import { checked, failWhen } from './checks.ts'
import { cast, isCollated, STAND_IN_PREFIX, Value, type Operand } from './value.ts'
import { reusing } from './variables.ts'

/**
 * The values of types that only mirrors have. An enum is held as its position in six digits, followed by its label. So DuckDB
 * sorts it in the declared order, and no later step needs the list of labels.
 */

const FIRST_POSITION = 100_000
export const POSITION_DIGITS = 6

const REMEDIES: Readonly<Record<string, string>> = {
  money: 'cast the column to numeric',
  oid: 'cast the column to bigint',
  timetz: 'cast the column to time, which drops its zone',
  [`${STAND_IN_PREFIX}citext`]:
    'write lower(column::text) to ignore case, or cast the column to text to respect it',
}

/** @throws PostgresError if the enum lacks the label */
export function enumConstant({ name, labels = [] }: OwnType, label: string): Value {
  if (!labels.includes(label)) throw failure('invalidText', `${invalidLabel(name)}: "${label}"`)
  const constant = `${FIRST_POSITION + labels.indexOf(label) + 1}${label}`
  return new Value(literal(constant), 'anyenum', { constant })
}

/** @param message For a text that is no label, which it precedes. */
export function enumOfText(type: OwnType, text: Value, message = invalidLabel(type.name)): Value {
  if (text.facts.constant !== undefined) return enumConstant(type, text.facts.constant)
  const labels = cast(`[${type.labels!.map(each => literal(each)).join(', ')}]`, '_text')
  const sql = reusing([text], label =>
    checked(
      `${cast(`${FIRST_POSITION} + list_position(${labels}, ${label})`, 'text')} || ${label}`,
      failWhen(`NOT list_contains(${labels}, ${label})`, 'invalidText', message, label),
    ),
  )
  return new Value(sql, 'anyenum')
}

export function labelOf(value: Value): Operand {
  return value.facts.spelling?.column ?? `substr(${value}, ${POSITION_DIGITS + 1})`
}

/**
 * For comparing one column with constants: the column as it is stored, and each constant as the column would hold it. Data
 * skipping cannot see through a conversion. Undefined for other comparisons.
 */
export function storedOperands(operator: string, values: readonly Value[]): string[] | undefined {
  const variables = values.filter(({ isConstant }) => !isConstant)
  const spelling = variables.length === 1 ? variables[0]!.facts.spelling : undefined
  if (spelling === undefined || !(spelling.keepsOrder || operator === '=' || operator === '<>'))
    return undefined
  return values.map(({ isConstant, facts: { constant } }) => {
    if (!isConstant) return spelling.column
    return constant === undefined ? cast('NULL', 'text') : literal(spelling.of(constant))
  })
}

/** What to write instead of an operation on a type whose operators are missing, or on its array. */
export function opaqueRemedy(type: string): string {
  const text = type.startsWith('_') ? 'text[]' : 'text'
  if (isCollated({ type }))
    return `write column::${text} COLLATE "default", which is equal only to the same bytes`
  return REMEDIES[type] ?? `cast the column to ${text}, whose order and equality may differ from the type's`
}

export function refuseOpaque(what: string, type: string): never {
  return refuse(`${what} ${shownType(type)}`, opaqueRemedy(type))
}

export function shownType(type: string): string {
  return type.replace(/^_(.*)/, '$1[]').replace(STAND_IN_PREFIX, '')
}

function invalidLabel(name: string): string {
  return `invalid input value for enum ${name}`
}
