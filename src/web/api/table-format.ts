import { posix } from 'node:path'
import { FileClient, namespaceStat, type FileEntry } from '../../dht/client.ts'
import type { Mesh } from '../../node/index.ts'
import type { TableFormat } from './api-types.ts'

const EXTENSIONS: readonly (readonly [TableFormat, RegExp])[] = [
  ['csv', /\.[ct]sv(?:\.gz|\.zst)?$/i],
  ['jsonl', /\.(?:jsonl|ndjson)(?:\.gz|\.zst)?$/i],
  ['json', /\.json(?:\.gz|\.zst)?$/i],
  ['parquet', /\.(?:parquet|pq)$/i],
  ['xlsx', /\.xlsx$/i],
]
/** Spark writes a hidden checksum file for each part, and those sort first. */
const NAMES_SCANNED_MAX = 1_000

/** Whether SQL reads a path as a table, judged by names alone. */
export async function formatOf(
  fs: Mesh['fs'],
  { path, name, type }: FileEntry,
  signal: AbortSignal,
): Promise<TableFormat | undefined> {
  if (type === 'file') return formatByName(name)
  const read = { consistency: 'stale', signal } as const
  const log = posix.join(path, '_delta_log')
  const success = posix.join(path, '_SUCCESS')
  // The longer paths may exceed the limit.
  const how = { ...read, ignored: ['NOT_FOUND', 'INVALID_PATH'] } as const
  const found = FileClient.askEach(fs, namespaceStat, [{ path: log }, { path: success }], how)
  const [marker] = await Array.fromAsync(found, ([request]) => request.path)
  if (marker !== success) return marker === log ? 'delta' : undefined
  for (let folder = path; ;) {
    const entries = await fs.ls(folder, { ...read, limit: NAMES_SCANNED_MAX })
    const first = entries.find(each => !/^[._]/.test(each.name))
    if (first?.type !== 'directory') return formatByName(first?.name ?? '') && 'parts'
    if (!first.name.includes('=')) return undefined
    folder = first.path
  }
}

function formatByName(name: string): TableFormat | undefined {
  return EXTENSIONS.find(([, ending]) => ending.test(name))?.[0]
}
