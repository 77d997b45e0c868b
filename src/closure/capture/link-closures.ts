import type { ClosureLinks } from '../closure-graph.ts'
import type { ProgramPath } from '../worker-modules.ts'
import { sharedVariables, type VariableSite } from './variable-identity.ts'

export interface TracedVariable extends VariableSite {
  /** The function's node, and the variable's index in its captures. */
  node: number
  capture: number
}

/** Records which of the program's objects and variables a closure was copied from, as input for `linkClosures`. */
export class CaptureTrace {
  /** The node of each object. */
  readonly ids = new Map<object, number>()
  /** The only referrer of each object; undefined if there are several, and for the root. */
  readonly holders = new Map<object, object | undefined>()
  /** Objects whose identity matters: all except stateless functions that are only called. */
  readonly stateful = new Set<object>()
  readonly variables: TracedVariable[] = []

  /** The program's own functions among the objects. */
  readonly functions: Function[] = []
  /** The packages' classes of the copied instances, unless they see a weak collection in which instances may get state later. */
  readonly fieldOnlyClasses = new Set<Function>()
  /** The program's files and folders that these name. */
  readonly paths: ProgramPath[] = []

  reach(value: object, holder: object | undefined): void {
    addHolder(this.holders, value, holder)
  }
}

function addHolder(
  holders: Map<object, object | undefined>,
  value: object,
  holder: object | undefined,
): void {
  holders.set(value, holders.has(value) && holders.get(value) !== holder ? undefined : holder)
}

/**
 * Finds the objects and variables that closures captured together share.
 * @returns The links of each; undefined for a stateless closure.
 * @throws CLOSURE_REFUSED if two variables may or may not be the same binding
 */
export function linkClosures(traces: readonly CaptureTrace[]): (ClosureLinks | undefined)[] {
  const holders = new Map<object, object | undefined>()
  for (const trace of traces) for (const [value, holder] of trace.holders) addHolder(holders, value, holder)
  const isStateful = new Set(traces.flatMap(({ stateful }) => [...stateful]))
  const keys = new Map<object, number>()
  const keyOf = (value: object): number => keys.getOrInsertComputed(value, () => keys.size)
  const variableOf = new Map(
    sharedVariables(traces.flatMap(({ variables }) => variables)).flatMap(uses =>
      uses.map(use => [use, uses]),
    ),
  )
  return traces.map(({ ids, variables }) => {
    const links: ClosureLinks = { objects: [], variables: [] }
    for (const [value, node] of ids) {
      // An object with one referrer is rebuilt with it, so the rows of a large table need no keys.
      const holder = holders.get(value)
      if (isStateful.has(value) && (holder === undefined || !isStateful.has(holder)))
        links.objects.push([node, keyOf(value)])
    }
    for (const use of variables) {
      const variable = variableOf.get(use)
      if (variable !== undefined) links.variables.push([use.node, use.capture, keyOf(variable)])
    }
    return links.objects.length + links.variables.length === 0 ? undefined : links
  })
}
