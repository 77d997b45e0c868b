import { randomUUID } from 'node:crypto'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { steps } from '../../lineage/builders.ts'
import { builtin } from '../../lineage/lineage.ts'
import { runsUserCode } from '../../lineage/user-code.ts'
import { isRegistered } from './cache-all.ts'
import { derived, type Dataset } from '../dataset.ts'
import type { JobGroups } from '../job-groups.ts'
import { sketch } from '../run.ts'
import { persist, unpersist } from './persistence.ts'

/** Tasks of a job that failed or was cancelled go on caching partitions until their executor hears of its end. */
const RELEASE_AGAIN_MS = 2_000

/** A cache for an action that reads a dataset twice; none where no function of the user would run twice without it. */
export function cacheForUserCode(dataset: Dataset, label: string): TemporaryCache | undefined {
  return runsUserCode(dataset.lineage) ? new TemporaryCache(dataset, label) : undefined
}

/**
 * Caches a dataset between the jobs of one action, so that its functions run once. The user's own storage level is not
 * touched, and the partitions go to disk, where they evict nothing that the user has cached in memory.
 */
export class TemporaryCache implements Disposable {
  readonly dataset: Dataset

  constructor(parent: Dataset, label: string) {
    // The random argument gives it a fingerprint of its own: no other action reads or releases this cache.
    const own = { op: 'map', fn: builtin('identity', [], [randomUUID()]) } as const
    this.dataset = derived(parent, steps(parent.lineage, label, [own]))
    this.dataset.lineage.marks.isTemporary = true
    persist(this.dataset, 'DISK_ONLY')
  }

  /** Call it after the job that fills the cache. */
  async registered({ signal }: AbortOptions): Promise<void> {
    const { fingerprint, partitions } = (await sketch(this.dataset, { signal })).nodes.at(-1)!
    await isRegistered(this.dataset.environment.runner, { fingerprint, partitions }, { signal })
  }

  [Symbol.dispose](): void {
    const { lineage, environment } = this.dataset
    const fingerprints = [...lineage.marks.cachedAs]
    unpersist(this.dataset)
    if (fingerprints.length > 0) releaseAgain(environment.runner, fingerprints)
  }
}

export function releaseAgain(runner: JobGroups, fingerprints: string[]): void {
  setTimeout(() => runner.forget(fingerprints), RELEASE_AGAIN_MS).unref()
}
