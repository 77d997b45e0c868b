import { pack, raceAbort, withDeadline } from '../../base/index.ts'
import { PROFILES } from '../config.ts'

/**
 * Holds the CPU profiles that each `WorkerHandle` receives until they expire, so a program may repeat its request.
 * Their total size is bounded, and a profile that does not fit counts as lost.
 */
export class ProfileStore {
  readonly #profiles = new Set<{ session: string; stop(): void; ended: Promise<object | undefined> }>()
  #sizeBytes = 0

  /** Registers a running profile. @param ended Resolves without bytes if the worker exits first. */
  add(session: string, worker: string, stop: () => void, ended: Promise<Uint8Array | undefined>): void {
    const profile = { session, stop, ended: ended.then(gzipped => this.#keep(worker, gzipped)) }
    this.#profiles.add(profile)
    setTimeout(() => this.#profiles.delete(profile), PROFILES.retentionMs).unref()
  }

  /** Ends a session's profiles and packs them. That of a worker that does not answer counts as lost. */
  async fetch(session: string): Promise<{ bytes: Uint8Array; lost: number }> {
    using deadline = withDeadline('ending profiles', PROFILES.stopTimeoutMs)
    const profiles = [...this.#profiles].filter(profile => profile.session === session)
    for (const profile of profiles) profile.stop()
    const ends = await Promise.all(profiles.map(({ ended }) => raceAbort(ended, deadline).catch(() => {})))
    const kept = ends.filter(end => end !== undefined)
    return { bytes: pack(kept), lost: profiles.length - kept.length }
  }

  #keep(worker: string, gzipped: Uint8Array | undefined): object | undefined {
    const sizeBytes = gzipped?.length ?? Infinity
    if (this.#sizeBytes + sizeBytes > PROFILES.peerBytesMax) return undefined
    this.#sizeBytes += sizeBytes
    setTimeout(() => (this.#sizeBytes -= sizeBytes), PROFILES.retentionMs).unref()
    return { worker, gzipped }
  }
}
