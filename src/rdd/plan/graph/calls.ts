import type { FunctionRef, PlanNode, Step } from '../plan.ts'

/** The builtins of the operators whose calls may cost money or minutes, so that Shoal avoids repeating them. */
const CALLING: ReadonlySet<string> = new Set(['mapAsync', 'flatMapAsync', 'mapBatches'])

/** Whether a node of a plan or a lineage is one of these operators. */
export function isCalling(node: {
  op: string
  steps?: readonly Step<{ kind: string; name?: string }>[]
}): boolean {
  return node.steps?.some(step => step.op === 'stream' && CALLING.has(step.fn.name ?? '')) === true
}

/** The options that `withPolicy` has attached to the function of a node's calls. Empty for any other node. */
export function policyIn(node: PlanNode): Record<string, unknown> {
  const step = node.op === 'steps' ? node.steps[0] : undefined
  const of = (fn: FunctionRef | undefined): Record<string, unknown> =>
    fn?.kind === 'builtin' && fn.name === 'withPolicy' ? { ...of(fn.fns?.[0]), ...Object(fn.args?.[0]) } : {}
  return of(step?.op === 'stream' && step.fn.kind === 'builtin' ? step.fn.fns?.[0] : undefined)
}

/** The user's function, if `withPolicy` gives it only what all calls have. That does not change what they read. */
export function withoutPlainPolicy(fn: FunctionRef): FunctionRef {
  if (fn.kind !== 'builtin' || fn.name !== 'withPolicy') return fn
  const [called, onError] = fn.fns ?? []
  const isPlain = Object.keys(Object(fn.args?.[0])).join() === 'stopsAtLongWait'
  return isPlain && called !== undefined && onError === undefined ? called : fn
}

/** Identifies the calls of a node. The save in a loop of `newRows` makes them in a copy, which names its `original`. */
export function callsFingerprint(node: PlanNode): string {
  const { original } = policyIn(node)
  return typeof original === 'string' ? original : node.fingerprint
}

/**
 * What the readers of rows can notice of them, in ascending order:
 * - `values`: they only encode or write them
 * - `objects`: a user function gets each row
 * - `identities`: it may also compare an object of one row with those of other rows, or with a captured one
 */
export const ROW_USES = ['values', 'objects', 'identities'] as const
export type RowUse = (typeof ROW_USES)[number]

/**
 * The step that encodes the rows of a stored copy (lineage/stored-copies.ts).
 * @param original Their node's fingerprint.
 * @param use Undefined if the rows are about to be shuffled anyway.
 */
export function storeRows(original: string, use: RowUse | undefined): FunctionRef {
  return {
    kind: 'builtin',
    name: 'storeRows',
    args: use === undefined ? [original, false] : [original, true, use],
  }
}

/** The fingerprint of the node whose rows this step stores, if it is such a step. */
export function storedBy(step: Step | undefined): string | undefined {
  if (step?.op !== 'stream' || step.fn.kind !== 'builtin' || step.fn.name !== 'storeRows') return undefined
  return String(step.fn.args?.[0])
}

/** `mapAsync() at job.ts:12`, for messages. */
export function operatorAt({ label, at }: PlanNode): string {
  return at === undefined ? `${label}()` : `${label}() at ${at}`
}
