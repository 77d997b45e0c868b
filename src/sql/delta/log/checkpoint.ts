import { bodyOf } from '../../../base/transport/body.ts'
import { requesterInput } from '../../../rdd/io/formats/file-input.ts'
import { parquetReader } from '../../../rdd/io/formats/parquet/parquet-reader.ts'
import type { StoredFile } from '../../../rdd/plan/stored-file.ts'
import { actionsOf, checkedAction, type Action } from './actions.ts'

/**
 * Reads one file of a checkpoint, or one sidecar. Guarantees that each action is valid. It
 * avoids DuckDB, which `mesh.parquet()` must not require. @throws BAD_CONTENT
 */
export async function checkpointActions(
  file: StoredFile,
  content: Uint8Array,
  signal = new AbortController().signal,
): Promise<Action[]> {
  if (file.path.endsWith('.json')) return actionsOf(file.path, content)
  const input = requesterInput(
    file,
    { readStored: (_, start, end) => bodyOf(content.subarray(start, end)) },
    {},
  )
  const actions: Action[] = []
  for await (const rows of parquetReader({ decimals: 'string', binary: 'string' })(input, signal)) {
    signal.throwIfAborted()
    for (const row of rows) actions.push(checkedAction(row, file.path, `row ${actions.length + 1}`))
  }
  return actions
}
