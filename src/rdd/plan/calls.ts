import type { FunctionRef, PlanNode, Step } from './plan.ts'

/** The builtins of the operators whose calls may cost money or minutes, so that Shoal avoids repeating them. */
const CALLING: ReadonlySet<string> = new Set(['mapAsync', 'flatMapAsync', 'mapBatches'])

/** Whether a node of a plan or a lineage is one of these operators. */
export function isCalling(node: {
  op: string
  steps?: readonly Step<{ kind: string; name?: string }>[]
}): boolean {
  return node.steps?.some(step => step.op === 'stream' && CALLING.has(step.fn.name ?? '')) === true
}

/** The step that encodes the rows of a stored copy (lineage/stored-copies.ts). @param original Their node's fingerprint. */
export function storeRows(original: string, keepsClasses: boolean): FunctionRef {
  return { kind: 'builtin', name: 'storeRows', args: [original, keepsClasses] }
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
