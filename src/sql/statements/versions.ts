import { historyOf } from '../delta/log/history.ts'
import { loadSnapshot } from '../delta/log/table-log.ts'
import { dataFilesOf } from '../delta/read/data-files.ts'
import { filesOnlyIn } from '../delta/commit/conflicts.ts'
import { noTable } from '../delta/write/table-write.ts'
import { Transaction } from '../delta/write/transaction.ts'
import { checkRestorable } from '../delta/write/vacuum.ts'
import { checkWritable } from '../delta/write/writer-features.ts'
import type { Cursor } from './cursor.ts'
import { generated } from './script.ts'
import type { ParsedStatement } from './session.ts'
import { Target } from './target.ts'

/** The columns are named as in Spark. The commits are a parameter, because the text of a query has a length limit. */
const HISTORY = `
  SELECT * REPLACE (timezone('UTC', epoch_ms("timestamp")) AS "timestamp") FROM (
    SELECT unnest(from_json($commits, '[{"version": "BIGINT", "timestamp": "BIGINT", "operation": "VARCHAR",
      "operationParameters": "MAP(VARCHAR, VARCHAR)", "operationMetrics": "MAP(VARCHAR, VARCHAR)",
      "readVersion": "BIGINT", "engineInfo": "VARCHAR"}]'), max_depth := 2)
  ) ORDER BY version DESC LIMIT $limit`

/** `DESCRIBE HISTORY t [LIMIT n]`, after its first word. */
export function parseHistory(cursor: Cursor): ParsedStatement {
  cursor.expect('history')
  const target = new Target(cursor, 'read')
  const limit = cursor.accept('limit') ? cursor.wholeNumber('a number of versions') : null
  cursor.end()
  return {
    command: 'SELECT',
    run: async session => {
      const { path } = await target.snapshot(session)
      const commits = JSON.stringify(await historyOf(session.files, path, { signal: session.signal }))
      return { message: '', rows: generated(HISTORY, target.position), values: { commits, limit } }
    },
  }
}

/** `RESTORE [TABLE] t [TO] VERSION AS OF n`: a new version with the files and metadata of an earlier one. */
export function parseRestore(cursor: Cursor): ParsedStatement {
  cursor.expect('restore')
  cursor.accept('table')
  const target = new Target(cursor)
  cursor.accept('to')
  cursor.expect('version', 'as', 'of')
  const wanted = cursor.wholeNumber('the number of a version')
  cursor.end()
  return {
    command: 'RESTORE',
    run: async session => {
      const { files, signal } = session
      const latest = await target.snapshot(session)
      const earlier = await loadSnapshot(files, latest.path, { signal, version: wanted })
      if (earlier === undefined) throw noTable(latest.path)
      checkWritable(latest, true)
      checkWritable(earlier, false)
      const restores = dataFilesOf({ ...earlier, files: filesOnlyIn(earlier, latest) })
      using transaction = new Transaction(session, latest.path, latest)
      const version = await transaction.commit({
        operation: 'RESTORE',
        parameters: { version: String(wanted) },
        metadata: earlier.metadata,
        restores: restores.map(({ add }) => add),
        removes: [...filesOnlyIn(latest, earlier).values()],
        dependsOn: () => true,
        checkPending: () => checkRestorable(files, earlier, restores, { signal }),
      })
      const message = `restored version ${wanted} of ${target.name} (version ${version})`
      return { ...target.fields, version: version!, message }
    },
  }
}
