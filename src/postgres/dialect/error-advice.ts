import { failure, PostgresError, SQLSTATE } from '../errors.ts'
import type { DeclaredTable } from './printer/scope.ts'
import { refusalText } from './refusal.ts'
import { valueType, type OwnTypes } from './values/own-types.ts'
import { opaqueRemedy } from './values/source-types.ts'

/** A missing operator or function, a mismatch of types, a missing cast, and a field of what is no row. */
const OF_TYPES = ['42883', '42804', '42846', '42809']
const JSON_OPERATOR = /^operator does not exist: text (?:->>?|#>>?|@>|<@|\?[|&]?) /

/** Adds the cause to an error of the analysis that the same query would not have on PostgreSQL's own tables. */
export function withAdvice(error: unknown, tables: readonly DeclaredTable[], ownTypes: OwnTypes): unknown {
  if (!(error instanceof PostgresError)) return error
  const { sqlstate, message } = error.fields
  const advised = (advice: string): PostgresError =>
    new PostgresError({ ...error.fields, message: `${message}; ${advice}`, hint: undefined })
  if (JSON_OPERATOR.test(message))
    return advised(`tables store JSON as text, so cast the column, as in payload::jsonb ->> 'kind'`)
  const altered = tables.find(({ columns }) => columns.some(each => each.isAltered && each.keyPosition === 0))
  if (sqlstate === SQLSTATE.groupingError && altered !== undefined)
    return advised(
      `the mirror ${altered.name} was changed in Shoal, so it has no primary key until its next refresh`,
    )
  const words = message.split(/[\s"(),.[\]]+/)
  const standIn = OF_TYPES.includes(sqlstate) && ownTypes.standIns.find(({ name }) => words.includes(name))
  if (!standIn) return error
  const what = `this use of the type ${standIn.name} (${message})`
  return failure('notSupported', refusalText(what, opaqueRemedy(valueType(standIn))))
}
