import { hash } from 'node:crypto'
import { createLocal } from '../../../src/sql/index.ts'
import type { LocalDatasets } from '../../../src/sql/api/local-datasets.ts'

/**
 * A local context that plans as if each file had three replicas among `peerCount` peers. Use it with `tuning.network`.
 */
export function scattered(files: Record<string, Uint8Array>, peerCount: number): LocalDatasets {
  const peers = Array.from({ length: peerCount }, (_, at) => `p${at}`)
  const local = createLocal({ files, workers: async () => new Map(peers.map(peer => [peer, 1])) })
  const holdersOf = (path: string): string[] =>
    peers.toSorted((a, b) => hash('sha1', path + a).localeCompare(hash('sha1', path + b))).slice(0, 3)
  const resolve = local.files.resolveFiles.bind(local.files)
  local.files.resolveFiles = async paths =>
    (await resolve(paths)).map(file => ({ ...file, holders: [holdersOf(file.path)] }))
  return local
}
