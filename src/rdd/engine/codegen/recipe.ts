import { serialize } from 'node:v8'
import { statelessFunction } from '../../closure/index.ts'
import { closureRefs } from '../../plan/plan-graph.ts'
import type { ClosureRef, Plan } from '../../plan/plan.ts'

/**
 * Names what a pipeline is made of, so that the stages of a loop in the user's program can share one: V8 takes as long
 * to optimise a pipeline as the pipeline takes for some hundred thousand rows.
 * @param recipe Parts of the plan, and other plain data: all that the pipeline depends on.
 * @returns Undefined when a function has state: each stage then needs its own copy.
 */
export function recipeName({ closures }: Plan, recipe: unknown): string | undefined {
  const isStateless = ({ id, links }: ClosureRef): boolean =>
    links === undefined && statelessFunction(closures[id] ?? new Uint8Array()) !== undefined
  return closureRefs(recipe).every(isStateless) ? serialize(recipe).toString('latin1') : undefined
}
