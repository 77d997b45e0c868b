import type { FileServicePorts, FileStatus, NamespaceView } from '../../dht/index.ts'
import { PLACEMENT } from '../config.ts'
import type { Placement } from '../messages/history-messages.ts'

/**
 * Locates the first blocks of the files below some paths. Their placement slots are chosen by hash, so these are a fair
 * sample. Missing paths are skipped.
 */
export function placementOf(
  ports: Pick<FileServicePorts, 'namespace' | 'slots' | 'nameOf'>,
  paths: readonly string[],
): Placement {
  const namespace = ports.namespace()
  const roots = [...new Set(paths)].filter(path => namespace.exists(path))
  const files: Placement['files'] = []
  let placesLeft: number = PLACEMENT.placesMax
  let bytesLeft: number = PLACEMENT.pathBytesMax
  for (const { path, partitions = 0 } of filesBelow(namespace, roots)) {
    if (partitions === 0) continue
    bytesLeft -= Buffer.byteLength(path)
    if (placesLeft === 0 || bytesLeft < 0) break
    const places = namespace
      .blocksOf(path)
      .slice(0, placesLeft)
      .map(({ slot, holders }) => ({ slot, holders: holders.map(holder => ports.nameOf(holder)) }))
    placesLeft -= places.length
    files.push({ path, partitions, places })
  }
  const partitions = roots.reduce((sum, path) => sum + namespace.usage(path).blocks, 0)
  return { slots: ports.slots().slotCount, partitions, files }
}

/** Breadth-first. */
function* filesBelow(namespace: NamespaceView, roots: readonly string[]): Generator<FileStatus> {
  const waiting = [...roots]
  let namesLeft: number = PLACEMENT.namesVisitedMax
  for (const path of waiting) {
    if (namesLeft <= 0) return
    for (const entry of namespace.list(path, { limit: namesLeft })) {
      namesLeft--
      if (entry.type === 'file') yield entry
      else waiting.push(entry.path)
    }
  }
}
