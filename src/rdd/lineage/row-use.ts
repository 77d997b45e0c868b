import { ROW_USES, type RowUse } from '../plan/graph/calls.ts'
import {
  ancestry,
  functionsOf,
  parentsOf,
  type Lineage,
  type LineageAction,
  type LineageFn,
  type UserFunction,
} from './lineage.ts'
import { usersOf } from './plan-functions.ts'

/**
 * Rows that are read twice may be replaced by encoded copies, unless a reader could tell the difference. The *use* of rows is
 * the most that any reader can notice of them:
 *
 *   values      rows.collect()                         only what an encoding keeps
 *   objects     rows.map(row => row.id)                also the state of each object, such as being frozen
 *   identities  rows.filter(row => seen.has(row))      also whether two objects are the same one
 *               rows.mapPartitions(all => new Set(all))
 */

/** Whether a function can reach other objects than its arguments. */
export type CapturesObjects = (fn: UserFunction) => boolean

/** The builtins of `stream` and `mapPartitions` steps that treat each row by itself. */
const ROW_BY_ROW: ReadonlySet<string> = new Set([
  'mapAsync',
  'flatMapAsync',
  'forEachAsync',
  'bernoulli',
  'poisson',
  'sampleByKey',
  'sampleByQuota',
  'indexFrom',
  'uniqueIds',
])

/** The use of each lineage's rows by the operators after it, up to their next shuffle. */
export class RowUses {
  readonly #uses = new WeakMap<Lineage, RowUse>()

  of(lineage: Lineage): RowUse {
    return this.#uses.get(lineage) ?? 'values'
  }

  /** Adds the readers among the ancestors of `target`, and the action on it. */
  add(target: Lineage, action: LineageAction | undefined, capturesObjects: CapturesObjects): void {
    if (action !== undefined && 'fn' in action) {
      const userFunctions = usersOf(action.fn).map(({ fn }) => fn)
      // Only forEach is known to get one row at a time: reduce, for example, gets two.
      const mayCompare = action.kind !== 'forEach' || userFunctions.some(capturesObjects)
      if (userFunctions.length > 0) this.#raise(target, mayCompare ? 'identities' : 'objects')
    }
    for (const reader of ancestry(target).reverse()) {
      const use = useOfInput(reader, this.of(reader), capturesObjects)
      for (const parent of parentsOf(reader)) this.#raise(parent, use)
    }
  }

  #raise(lineage: Lineage, use: RowUse): void {
    if (ROW_USES.indexOf(use) > ROW_USES.indexOf(this.of(lineage))) this.#uses.set(lineage, use)
  }
}

/** @param useOfOutput The use of the reader's own rows, which may contain those of its input. */
function useOfInput(reader: Lineage, useOfOutput: RowUse, capturesObjects: CapturesObjects): RowUse {
  const userFunctions = functionsOf(reader).flatMap(usersOf)
  // A shuffle encodes the rows, so its own readers notice nothing more of the originals.
  const shuffles = reader.op === 'combine' || reader.op === 'cogroup'
  if (userFunctions.length === 0 && (shuffles || useOfOutput === 'values')) return 'values'
  if (useOfOutput === 'identities' && !shuffles) return useOfOutput
  return gathersRows(reader) || userFunctions.some(({ fn }) => capturesObjects(fn)) ? 'identities' : 'objects'
}

/** Whether its functions, or later ones, may get several rows at once. */
function gathersRows(reader: Lineage): boolean {
  if (reader.op !== 'steps') return reader.op === 'zip' || reader.op === 'cartesian'
  return reader.steps.some(
    step => (step.op === 'mapPartitions' || step.op === 'stream') && !isRowByRow(step.fn),
  )
}

function isRowByRow(fn: LineageFn): boolean {
  return fn.kind === 'builtin' && ROW_BY_ROW.has(fn.name)
}
