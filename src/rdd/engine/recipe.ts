import { serialize } from 'node:v8'
import { statelessFunction } from '../closure/index.ts'
import type { Plan } from '../plan/plan.ts'

/**
 * Names what a pipeline is made of, so that the stages of a loop in the user's program can share one: V8 takes as long
 * to optimise a pipeline as the pipeline takes for some hundred thousand rows.
 * @param recipe Parts of the plan, and other plain data: all that the pipeline depends on.
 * @returns Undefined when a function has state. Each stage then needs its own copy.
 */
export function recipeName(plan: Plan, recipe: unknown): string | undefined {
  return isStateless(plan, recipe) ? serialize(recipe).toString('latin1') : undefined
}

function isStateless(plan: Plan, part: unknown): boolean {
  if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) return true
  if ('kind' in part && part.kind === 'closure' && 'id' in part) {
    const closure = plan.closures[Number(part.id)]
    return closure !== undefined && statelessFunction(closure) !== undefined
  }
  return Object.values(part).every(each => isStateless(plan, each))
}
