import type { MeshDirectory } from '../../../node/control.ts'
import { isTemporary } from '../../peer/start-record.ts'
import type { UpOptions } from './up-options.ts'

const PEERS_DEFAULT = 3

/** The names of the peers that `shoal up` wants to run. */
export interface WantedPeers {
  /** p1 … pN, and all other permanent peers that have data here: without them the mesh may lack its quorum. */
  permanent: string[]
  temporary: string[]
  /** The temporary peers beyond the number that was asked for. They are neither started nor stopped. */
  surplus: string[]
}

export async function wantedPeers(directory: MeshDirectory, options: UpOptions): Promise<WantedPeers> {
  const present = await directory.names()
  const permanent: string[] = []
  const temporary: string[] = []
  for (const name of present) ((await isTemporary(directory, name)) ? temporary : permanent).push(name)
  const fill = (names: string[], prefix: string, count: number): void => {
    for (let i = 1; names.length < count; i++)
      if (!present.includes(`${prefix}${i}`)) names.push(`${prefix}${i}`)
  }
  const fresh = options.listen === undefined ? PEERS_DEFAULT : 1
  fill(permanent, 'p', options.peers ?? (present.length === 0 ? fresh : 0))
  const count = options.temporary ?? temporary.length
  fill(temporary, 't', count)
  return { permanent, temporary: temporary.slice(0, count), surplus: temporary.slice(count) }
}
