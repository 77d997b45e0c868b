import type { ListedJob, MeshState } from '../../api/api-types.ts'
import type { Address } from '../data/address.ts'
import type { LiveState } from '../data/connection.ts'
import type { Uploads } from '../data/uploads.ts'

/** What every view gets, once the peer has answered. */
export interface ViewProps extends LiveState {
  mesh: MeshState
  jobs: ListedJob[]
  address: Address
  uploads: Uploads
  follow: (jobId: string) => void
}

/** Falls back to the end of the id for a peer that is no longer a member. */
export function namesOf({ members }: MeshState): (peerId: string) => string {
  const names = new Map(members.map(({ peerId, name }) => [peerId, name]))
  return peerId => names.get(peerId) ?? peerId.slice(-6)
}

/** False for an anonymous reader: only a browser with the token gets tickets. */
export function hasToken({ others }: LiveState): boolean {
  return others.ticket !== undefined
}

/** Whether to offer controls that change the mesh. The peer still authorizes each request. */
export function mayChange(live: LiveState): boolean {
  return live.others.scope === 'full' && live.link === 'open' && live.mesh?.leader !== undefined
}
