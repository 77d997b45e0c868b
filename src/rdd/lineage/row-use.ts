import { ROW_USES, type RowUse } from '../plan/calls.ts'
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

/** How much of each lineage's rows the operators after it can notice, up to their next shuffle. */
export class RowUses {
  readonly #uses = new WeakMap<Lineage, RowUse>()

  of(lineage: Lineage): RowUse {
    return this.#uses.get(lineage) ?? 'values'
  }

  /** Adds the readers among the ancestors of `target`, and the action on it. */
  add(target: Lineage, action: LineageAction | undefined, capturesObjects: CapturesObjects): void {
    if (action !== undefined && 'fn' in action) {
      const users = usersOf(action.fn).map(({ fn }) => fn)
      const isComparing = action.kind !== 'forEach' || users.some(capturesObjects)
      if (users.length > 0) this.#raise(target, isComparing ? 'identities' : 'objects')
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

/** @param later The use of the reader's own rows, which may contain those of its input. */
function useOfInput(reader: Lineage, later: RowUse, capturesObjects: CapturesObjects): RowUse {
  const users = functionsOf(reader).flatMap(usersOf)
  const shuffles = reader.op === 'combine' || reader.op === 'cogroup'
  if (users.length === 0 && (shuffles || later === 'values')) return 'values'
  if (later === 'identities' && !shuffles) return later
  return gathersRows(reader) || users.some(({ fn }) => capturesObjects(fn)) ? 'identities' : 'objects'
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
