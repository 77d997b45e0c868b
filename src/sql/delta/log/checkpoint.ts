import { bodyOf } from '../../../base/body.ts'
import { requesterInput } from '../../../rdd/io/formats/file-input.ts'
import { parquetReader } from '../../../rdd/io/formats/parquet/parquet-reader.ts'
import type { StoredFile } from '../../../rdd/plan/stored-file.ts'
import { checkedAction, type Action } from './actions.ts'
import { unsupported } from './features.ts'

/** The actions in one file of a checkpoint. `mesh.parquet()` needs no DuckDB, so neither does this. @throws BAD_CONTENT */
export async function checkpointActions(
  table: string,
  file: StoredFile,
  content: Uint8Array,
  signal = new AbortController().signal,
): Promise<Action[]> {
  const input = requesterInput(
    file,
    { readStored: (_, start, end) => bodyOf(content.subarray(start, end)) },
    {},
  )
  const actions: Action[] = []
  for await (const rows of parquetReader({ decimals: 'string', binary: 'string' })(input, signal)) {
    signal.throwIfAborted()
    for (const row of rows) {
      if (hasSidecar(row)) throw unsupported(table, 'the feature v2Checkpoint')
      actions.push(checkedAction(row, file.path, `row ${actions.length + 1}`))
    }
  }
  return actions
}

function hasSidecar(row: unknown): boolean {
  return typeof row === 'object' && row !== null && 'sidecar' in row && (row.sidecar ?? null) !== null
}
