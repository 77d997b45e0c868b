import { failure } from '../errors.ts'

/** @param what Such as `GROUP BY DISTINCT`. @param remedy What to write instead. */
export function refusalText(what: string, remedy?: string): string {
  const advice = remedy ?? `the database "shoal" has Shoal's own dialect`
  return `${what} is not supported in PostgreSQL's dialect; ${advice}`
}

/** Ends the translation of a query whose answer might differ from PostgreSQL's. */
export function refuse(what: string, remedy?: string): never {
  throw failure('notSupported', refusalText(what, remedy))
}
