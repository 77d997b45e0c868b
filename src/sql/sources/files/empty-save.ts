import { SUCCESS_NAME } from '../../../base/paths/output-layout.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { VARCHAR } from '../../../rows/types/data-type.ts'
import { NO_COLUMNS } from '../../duckdb/sql-types.ts'
import { emptyTable, type StoredTable } from '../../planner/steps/relation.ts'

/** Bounds the search for the marker of a save. */
const SEARCH = { depth: 16, names: 64 } as const

/**
 * Whether a save has completed in the directory, or in its first subdirectory at any depth. Other directories without
 * data are more likely a wrong path or a missing delivery, which must not pass for zero rows.
 */
export async function holdsSave(
  path: string,
  resolver: FileResolver,
  { signal }: AbortOptions,
): Promise<boolean> {
  let directory = path.replace(/\/+$/, '')
  for (let depth = 0; depth < SEARCH.depth; depth++) {
    const names = (await resolver.namesIn?.(directory, SEARCH.names, { signal })) ?? []
    if (names.includes(SUCCESS_NAME)) return true
    const first = names.find(name => !/^[_.]/.test(name))
    if (first === undefined) break
    directory += `/${first}`
  }
  return false
}

/** The table of saves that had no rows to infer columns from. */
export function emptySave(paths: string[], warn: (message: string) => void): StoredTable {
  warn(
    `${paths.join(', ')} was saved without rows, so it has no columns that a query could name: ` +
      `read it together with other saves, or save it as Parquet with { columns: { id: 'BIGINT' } }`,
  )
  return emptyTable([{ name: NO_COLUMNS, type: VARCHAR }], paths)
}
