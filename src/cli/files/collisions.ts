import { posix } from 'node:path'
import { ShoalError } from '../../base/errors.ts'
import type { FileEntry } from '../../dht/index.ts'
import type { FileContext } from './file-context.ts'

/** Where a command is about to put one of its sources, or something below one. */
export interface Placement {
  source: string
  target: string
  /** True for a directory that is merged with others of its name. */
  merges?: boolean
}

/** One source may be named twice. @throws ALREADY_EXISTS if one source would replace another */
export function refuseCollisions(placements: Iterable<Placement>): void {
  const taken = new Map<string, Placement>()
  for (const placement of placements) {
    const { source, target, merges } = placement
    const first = taken.getOrInsert(target, placement)
    if (first.source === source || (first.merges === true && merges === true)) continue
    const text = `${first.source} and ${source} would both become ${target}: give them different targets`
    throw new ShoalError('ALREADY_EXISTS', { path: target }, text)
  }
}

/** As `refuseCollisions`, for entries that are copied into a directory. Only directories that share a name are listed. */
export async function refuseCollisionsIn(
  directory: string,
  entries: readonly FileEntry[],
  walk: FileContext['walk'],
): Promise<void> {
  for (const [name, namesakes] of Map.groupBy(entries, entry => entry.name)) {
    if (namesakes.every(({ path }) => path === namesakes[0]!.path)) continue
    const placements: Placement[] = []
    for (const root of namesakes) {
      const below = root.type === 'directory' ? await Array.fromAsync(walk(root.path)) : []
      for (const { path, type } of [root, ...below]) {
        const target = posix.join(directory, name, path.slice(root.path.length))
        placements.push({ source: path, target, merges: type === 'directory' })
      }
    }
    refuseCollisions(placements)
  }
}
