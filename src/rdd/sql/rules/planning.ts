import type { Column, Cut } from '../../plan/fragment.ts'
import { bytesOf, type Relation } from '../steps/relation.ts'
import { evenRuns, sharesOf, type Workers } from '../steps/shares.ts'
import type { StepRunner } from '../steps/step-runner.ts'
import type { Input, View } from '../steps/step.ts'
import { BUCKETS_MAX, PART_BYTES, type SqlTuning } from '../steps/tuning.ts'
import type { Binder } from '../syntax/binder.ts'
import type { Functions } from '../syntax/functions.ts'

/** The tables of one query. Each place that reads one has a name of its own, so that it can be given its own rows and columns. */
export class Catalog {
  readonly relations = new Map<string, Relation>()
  readonly #binder: Binder
  #named = 0

  constructor(binder: Binder) {
    this.#binder = binder
  }

  /** Makes a name for a table whose rows come later. */
  async declare(columns: readonly Column[]): Promise<string> {
    const name = `__t${++this.#named}`
    await this.#binder.declare(name, columns)
    return name
  }

  async add(relation: Relation): Promise<string> {
    const name = await this.declare(relation.columns)
    this.relations.set(name, relation)
    return name
  }
}

/** What all rules work with. */
export interface Planning {
  binder: Binder
  functions: Functions
  catalog: Catalog
  runner: StepRunner
  tuning: SqlTuning
  workers: Workers
}

/** Tasks for so many bytes: one for each worker where that is worth it, or as many rounds as it takes. */
export function partsFor(bytes: number, { tuning, workers }: Pick<Planning, 'tuning' | 'workers'>): number {
  const all = Math.max(
    1,
    workers.values().reduce((sum, count) => sum + count, 0),
  )
  const rounds = Math.ceil(bytes / PART_BYTES.max / all)
  return tuning.parts ?? Math.max(1, Math.min(rounds * all, Math.ceil(bytes / PART_BYTES.min)))
}

/**
 * A cut by the hash of some expressions. DuckDB's own tables use that hash too, and would be crowded by keys that agree in a
 * part of it: so it is hashed again.
 * @param mayBeFew Tasks count their rows first, and leave few uncut.
 */
export function hashCut(
  keys: readonly string[],
  parts: number,
  { tuning }: Planning,
  mayBeFew: boolean,
): Cut & { by: 'hash' } {
  const buckets = Math.min(parts, BUCKETS_MAX)
  // With few buckets, small files cost less than counting.
  const rowsMin = mayBeFew && buckets > 2 ? Math.ceil(Math.min(tuning.mergeRows, 2 ** 32) / buckets) : 0
  return { by: 'hash', hash: `hash(hash(${keys.join(', ')}))`, buckets, rowsMin }
}

/** Deals a relation out to tasks as it lies. */
export function dealtOut(
  { name, columns }: View,
  relation: Relation,
  planning: Planning,
  keepsOrder: boolean,
): { input: Input; parts: number } {
  const count = partsFor(bytesOf(relation, columns), planning)
  const atLeastOne = <T>(shares: T[][]): T[][] => (shares.length === 0 ? [[]] : shares)
  if (relation.kind === 'exchange') {
    const buckets = atLeastOne(evenRuns(relation.filled, count, () => 1))
    return { input: { name, columns, relation, buckets }, parts: buckets.length }
  }
  const pieces = atLeastOne(sharesOf(relation.pieces, count, planning.workers, keepsOrder))
  return { input: { name, columns, relation, pieces }, parts: pieces.length }
}
