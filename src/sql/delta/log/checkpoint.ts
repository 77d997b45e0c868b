import { bodyOf } from '../../../base/body.ts'
import { requesterInput } from '../../../rdd/io/formats/file-input.ts'
import { parquetReader } from '../../../rdd/io/formats/parquet/parquet-reader.ts'
import type { StoredFile } from '../../../rdd/plan/stored-file.ts'
import { checkedAction, type Action } from './actions.ts'
import { unsupported } from './features.ts'

/**
 * Reads one checkpoint file. Guarantees that each action is valid, and that none is hidden in a V2 sidecar file. It
 * avoids DuckDB, which `mesh.parquet()` must not require. @throws BAD_CONTENT
 */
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
