import { serialize } from 'node:v8'
import { onlyCallsFunctions, statelessFunction } from '../closure/index.ts'
import type { Plan } from '../plan/plan.ts'

/** A longer recipe has data in it, which must not stay in a worker after its job. */
const LASTING_BYTES_MAX = 32 * 1024

/**
 * Names what a pipeline is made of, so that the stages of a loop in the user's program, and jobs that are run again, can share one:
 * V8 takes as long to optimise a pipeline as the pipeline takes for some hundred thousand rows.
 * @param recipe Parts of the plan, and other plain data: all that the pipeline depends on.
 * @returns Undefined when a function has state: each stage then needs its own copy. `isLasting`: later jobs may share it, too.
 */
export function recipeName(plan: Plan, recipe: unknown): { name: string; isLasting: boolean } | undefined {
  const closures = closureIds(recipe).map(id => plan.closures[id] ?? new Uint8Array())
  if (!closures.every(statelessFunction)) return undefined
  const name = serialize([recipe, closures]).toString('latin1')
  return { name, isLasting: name.length <= LASTING_BYTES_MAX && closures.every(onlyCallsFunctions) }
}

function closureIds(part: unknown): number[] {
  if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) return []
  if ('kind' in part && part.kind === 'closure' && 'id' in part) return [Number(part.id)]
  return Object.values(part).flatMap(closureIds)
}
