import type { Lineage } from '../../../rdd/lineage/lineage.ts'
import { expectReads } from '../../../rdd/lineage/stored-copies.ts'
import { runsUserCode } from '../../../rdd/lineage/user-code.ts'
import type { JobLabels } from '../../../rdd/plan/ports/job-runner.ts'

interface Pending {
  lineage: Lineage
  /** The actions that have computed other datasets meanwhile. A statement consists of several. */
  earlier?: JobLabels[]
}

/** More are unlikely to meet in one query. */
const PENDING_MAX = 64

/**
 * The RDDs with functions that have become tables, and that no query has computed yet. Each is computed by a job of its own,
 * before the query knows its other tables, so the first job must already store what it has in common with the others.
 */
export class PendingDatasets {
  readonly #pending = new Set<WeakRef<Pending>>()

  /** @returns a function to call before an action computes the dataset */
  add(lineage: Lineage): (labels: JobLabels | undefined) => void {
    if (!runsUserCode(lineage)) return () => {}
    const own: Pending = { lineage }
    const reference = new WeakRef(own)
    this.#pending.add(reference)
    if (this.#pending.size > PENDING_MAX) this.#pending.delete(this.#pending.values().next().value!)
    return labels => {
      if (!this.#pending.delete(reference) || labels === undefined) return
      const others = [...this.#pending].flatMap(each => each.deref() ?? [])
      expectReads(labels, [own.lineage, ...others.map(other => other.lineage)], own.earlier)
      for (const other of others) other.earlier = [...(other.earlier ?? []), labels].slice(-PENDING_MAX)
    }
  }
}
