import type { DatasetEnvironment } from '../../rdd/dataset/environment.ts'
import { WatchedWrite, type WriteTarget } from '../../rdd/dataset/watched-write.ts'
import type { SavedRows } from '../connectors/index.ts'
import type { PostgresSaveOptions, SavedToPostgres } from '../connectors/options.ts'
import { missingTxnWarner, withTxn } from '../delta/write/write-txn.ts'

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
  const warnOfMissingTxn = missingTxnWarner(environment.connection, options)
  const saved = await write.run(() =>
    withTxn(METHOD, options, async txn => {
      const { PostgresSave } = await import('../connectors/index.ts')
      const save = new PostgresSave(environment, url, table, options)
      target.name = save.shown
      const result = await save.run(rows, txn)
      if (!result.skipped) txn?.countRows?.(result.rowCount)
      return result
    }),
  )
  warnOfMissingTxn(target.name)
  write.advance()
  return saved
}
