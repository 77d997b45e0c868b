import { posix } from 'node:path'
import { buffer } from 'node:stream/consumers'
import type { FileClient } from '../../../dht/client.ts'
import { unlessMissing } from '../../../node/files/tree.ts'
import { CHECKPOINTS, decodeRecord, sequenceOf } from '../../../sql/streams/checkpoint-record.ts'
import type { IsLeftOut } from './sync-names.ts'

/** The checkpoints that a copy of a directory leaves out, although it takes something that they read or write. */
export async function* separatedStreams(fs: FileClient, root: string, skips: IsLeftOut, signal: AbortSignal) {
  const isTaken = (path: string): boolean => {
    const name = posix.relative(root.replace(/\/\.snapshot\/[^/]+/, '/'), path)
    return path.startsWith('/') && name.split('/')[0] !== '..' && !skips(name, true)
  }
  const usedPaths = async (name: string, path: string): Promise<string[]> => {
    const latest = (await fs.ls(path, { signal })).findLast(entry => sequenceOf(entry.name) !== undefined)
    const record = latest && (await decodeRecord(name, await buffer(fs.get(latest.path, { signal }))))
    return record ? [...record.head.tables.map(table => table.path), record.head.source.name] : []
  }
  for (const { name, path } of (await unlessMissing(fs.ls(CHECKPOINTS, { signal }))) ?? []) {
    // A damaged checkpoint must not prevent a backup.
    const used = isTaken(path) ? undefined : (await usedPaths(name, path).catch(() => [])).find(isTaken)
    if (used) yield `the checkpoint ${name}, which uses ${used}: sync /tables or / to keep it with its tables`
  }
}
