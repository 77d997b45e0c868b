import { toWire, type ErrorCode } from '../base/errors.ts'

/** The codes of PostgreSQL's appendix A that the listener uses. */
export const SQLSTATE = {
  warning: '01000',
  protocolViolation: '08P01',
  notSupported: '0A000',
  cardinalityViolation: '21000',
  dataException: '22000',
  outOfRange: '22003',
  invalidDatetime: '22007',
  datetimeOverflow: '22008',
  invalidSubstring: '22011',
  divisionByZero: '22012',
  invalidRegex: '2201B',
  invalidLogarithm: '2201E',
  invalidPower: '2201F',
  invalidLimit: '2201W',
  invalidOffset: '2201X',
  invalidCharacter: '22021',
  invalidValue: '22023',
  invalidEscape: '22025',
  invalidText: '22P02',
  invalidBinary: '22P03',
  activeTransaction: '25001',
  readOnly: '25006',
  noTransaction: '25P01',
  failedTransaction: '25P02',
  transactionTimeout: '25P04',
  unknownStatement: '26000',
  invalidAuthorization: '28000',
  invalidPassword: '28P01',
  unknownCursor: '34000',
  unknownSavepoint: '3B001',
  serializationFailure: '40001',
  invalidQuery: '42000',
  insufficientPrivilege: '42501',
  syntaxError: '42601',
  ambiguousColumn: '42702',
  unknownColumn: '42703',
  unknownObject: '42704',
  groupingError: '42803',
  typeMismatch: '42804',
  unknownFunction: '42883',
  unknownTable: '42P01',
  unknownParameter: '42P02',
  duplicateCursor: '42P03',
  duplicateStatement: '42P05',
  insufficientResources: '53000',
  diskFull: '53100',
  outOfMemory: '53200',
  tooManyConnections: '53300',
  limitExceeded: '54000',
  tooComplex: '54001',
  cancelled: '57014',
  shutdown: '57P01',
  systemError: '58000',
  unknownFile: '58P01',
  internalError: 'XX000',
  dataCorrupted: 'XX001',
} as const

export type Condition = keyof typeof SQLSTATE

/** What an ErrorResponse says. */
export interface ErrorFields {
  sqlstate: string
  message: string
  detail?: string | undefined
  hint?: string | undefined
  /** In characters of the client's text, from 1. */
  position?: number
  /** Drivers recognize some errors by the function of PostgreSQL that raises them. */
  routine?: string
}

export class PostgresError extends Error {
  readonly fields: ErrorFields

  constructor(fields: ErrorFields) {
    super(fields.message)
    this.fields = fields
  }
}

export function failure(condition: Condition, message: string): PostgresError {
  return new PostgresError({ sqlstate: SQLSTATE[condition], message })
}

const BY_CODE: Partial<Record<ErrorCode, Condition>> = {
  SQL_INVALID: 'invalidQuery',
  SQL_FAILED: 'dataException',
  SQL_REFUSED: 'notSupported',
  ACCESS_DENIED: 'insufficientPrivilege',
  NOT_FOUND: 'unknownFile',
  BAD_CONTENT: 'dataCorrupted',
  BUSY: 'insufficientResources',
  DISK_FULL: 'diskFull',
  TASK_MEMORY: 'outOfMemory',
  TASK_OOM: 'outOfMemory',
  TOO_LARGE: 'limitExceeded',
  CANCELLED: 'cancelled',
  JOB_CANCELLED: 'cancelled',
  INTERNAL: 'internalError',
}

/** DuckDB tells these errors apart only in its messages. The first match counts. */
const BY_MESSAGE: readonly (readonly [RegExp, Condition])[] = [
  [/^syntax error|^unterminated /, 'syntaxError'],
  [/^there is no table |^Referenced table /, 'unknownTable'],
  [/^could not serialize access: /, 'serializationFailure'],
  [/^Referenced column |^\S+( list)? ".*" does not have a column named /, 'unknownColumn'],
  [/^Ambiguous reference to column/, 'ambiguousColumn'],
  [/^\w+ Function with name |^No function matches /, 'unknownFunction'],
  [/^Type with name /, 'unknownObject'],
  [/^column .* must appear in the GROUP BY|^\w+ clause cannot contain aggregates/, 'groupingError'],
  [/^Cannot (compare|mix) values of type/, 'typeMismatch'],
  [/^More than one row returned/, 'cardinalityViolation'],
  [/^LIMIT\/OFFSET cannot be negative/, 'invalidLimit'],
  [/^Like pattern must not end with escape|^Invalid escape string/, 'invalidEscape'],
  [/^invalid (date|time\w*) field format/, 'invalidDatetime'],
  [/^(date|time\w*) field value out of range|^(Date|Timestamp) out of range/, 'datetimeOverflow'],
  [/^Could not convert string/, 'invalidText'],
  [
    /^Overflow in |^Type \w+ with value .* out of range|^Could not cast value|^Failed to cast \w+ value|^Casting value .* out of range|^Overflow on |^\w+ is out of range/,
    'outOfRange',
  ],
]

/** Begins the message of an error that a translated query raises in a task. */
export function raisedPrefix(condition: Condition): string {
  return `SQLSTATE ${SQLSTATE[condition]}: `
}

const RAISED = /^SQLSTATE (\w{5}): ([^]*)/
const IN_VIEWS = /^(?:in the view .*?: )+/
/** It is for the author of a query, and does not help one who reads a view. */
const TABLE_ADVICE = /\. Write a path in quotes, .*/

export function errorFields(error: unknown): ErrorFields {
  if (error instanceof PostgresError) return error.fields
  const { code, message } = toWire(error)
  const isOfDuckDb = code === 'SQL_INVALID' || code === 'SQL_FAILED'
  const [, sqlstate, raised] = (isOfDuckDb && RAISED.exec(message)) || []
  if (sqlstate !== undefined && raised !== undefined) return { sqlstate, message: raised }
  const cause = message.replace(IN_VIEWS, '')
  const specific = isOfDuckDb ? BY_MESSAGE.find(([pattern]) => pattern.test(cause))?.[1] : undefined
  return {
    sqlstate: SQLSTATE[specific ?? BY_CODE[code] ?? 'systemError'],
    message: cause === message ? message : message.replace(TABLE_ADVICE, ''),
  }
}
