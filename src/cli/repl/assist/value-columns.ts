import { raceAbort } from '../../../base/time/deadline.ts'
import { withoutJobs } from '../../../rdd/client.ts'
import { DataFrame, Table } from '../../../sql/client.ts'
import { classNameOf, memberNamesOf, propertyOf } from './runtime-members.ts'

/** The columns of a DataFrame, a query, a plain object, or an array of those objects. Undefined if only a job can tell. */
export async function columnsOf(value: unknown, signal: AbortSignal): Promise<string[] | undefined> {
  const row = Array.isArray(value) ? propertyOf(value, '0') : value
  if (typeof row !== 'object' || row === null) return undefined
  if (classNameOf(row) === '') return memberNamesOf(row)
  if (!(value instanceof DataFrame || value instanceof Table)) return undefined
  const columns = withoutJobs(() => value.columns({ signal }))
  return await raceAbort(columns, signal).then(
    found => found.map(({ name }) => name),
    () => undefined,
  )
}
