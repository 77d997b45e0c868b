import { gunzipSync } from 'node:zlib'
import { asPeerId, collect, inParallel, toWire, unpack, withDeadline } from '../../base/index.ts'
import type { MeshAccess } from '../access/mesh-access.ts'
import { PROFILES, REPORT } from '../config.ts'
import { peerStatus } from '../messages/log-messages.ts'
import { fetchProfiles, workerProfiles } from '../messages/profile-messages.ts'

/** Receives the CPU profile of one worker. */
export type ProfileListener = (profile: {
  /** The name of the peer. */
  peer: string
  /** The name of the worker. */
  worker: string
  /** The content of a `.cpuprofile` file. */
  json: string
}) => void

/** Fetches the profiles of a session from all peers. Never rejects: what is missing becomes a warning. */
export async function collectProfiles(
  access: MeshAccess,
  session: string,
  { onProfile, onWarning }: { onProfile: ProfileListener; onWarning: (text: string) => void },
): Promise<void> {
  using signal = withDeadline('collecting profiles', PROFILES.collectTimeoutMs)
  const warn = (peer: string, error: unknown): void =>
    onWarning(`profiles of ${peer} are missing: ${toWire(error).message}`)
  const collectFrom = async (peerId: string, peer: string): Promise<void> => {
    const { head, body } = await access.callPeer(asPeerId(peerId), fetchProfiles, { session }, { signal })
    const profiles = workerProfiles.parse(unpack(await collect(body, 2 * PROFILES.peerBytesMax)))
    for (const { worker, gzipped } of profiles) {
      const json = gunzipSync(gzipped, { maxOutputLength: 4 * PROFILES.peerBytesMax }).toString()
      onProfile({ peer, worker, json })
    }
    if (head.lost > 0) warn(peer, new Error(`${head.lost} dropped, by a worker's exit or at a limit`))
  }
  try {
    const { members } = (await access.callAttached(peerStatus, {}, { signal })).head
    const up = members.filter(({ state }) => state === 'up')
    await inParallel(up, REPORT.parallel, signal, ({ peerId, name }) =>
      collectFrom(peerId, name).catch((error: unknown) => warn(name, error)),
    )
  } catch (error) {
    warn('the mesh', error)
  }
}
