import type { DatasetEnvironment } from '../../../rdd/dataset/environment.ts'
import { WatchedWrite, type WriteTarget } from '../../../rdd/dataset/saving/watched-write.ts'
import type { SavedRows } from '../../connectors/index.ts'
import type { PostgresSaveOptions, SavedToPostgres } from '../../connectors/options.ts'
import { ImplicitTxn } from '../../delta/write/implicit-txn.ts'
import { withTxn } from '../../delta/write/write-txn.ts'

const METHOD = 'saveToPostgres'

/** Loads the connector for a save. The loops of streams must learn of the save before its first `await`. */
export async function saveToPostgres(
  environment: DatasetEnvironment,
  rows: SavedRows,
  url: string,
  table: string,
  options: PostgresSaveOptions,
): Promise<SavedToPostgres> {
  const target: WriteTarget = { kind: 'database', name: METHOD }
  const { txnAppId } = options
  using write = new WatchedWrite(environment, target, txnAppId === undefined ? {} : { txnAppId })
  // A replay may be meant to write again, after statements that only the database has seen. So the write gets no `txn`.
  const implicit = new ImplicitTxn(environment.connection, options)
  const saved = await write.run(() =>
    withTxn(METHOD, options, async txn => {
      const { PostgresSave } = await import('../../connectors/index.ts')
      const save = new PostgresSave(environment, url, table, options)
      target.name = save.shown
      const result = await save.run(rows, txn)
      if (!result.skipped) txn?.countRows?.(result.rowCount)
      return result
    }),
  )
  implicit.noteWritten(target.name, 'removes')
  write.advance()
  return saved
}
