import type { ClosureLinks } from '../closure-graph.ts'
import { sharedVariables, type VariableSite } from './variable-identity.ts'

/** Which objects and variables of the program the nodes of one closure were copied from. */
export class CaptureTrace {
  /** The node of each object. */
  readonly ids = new Map<object, number>()
  /** Who refers to each object: its one holder, or undefined for several and for the root. */
  readonly holders = new Map<object, object | undefined>()
  /** Objects of which a second copy would be noticed: all but functions without state that are only called. */
  readonly stateful = new Set<object>()
  readonly variables: (VariableSite & { node: number; capture: number })[] = []

  /** The program's own functions among the objects. */
  readonly functions: Function[] = []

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
 * Finds what closures that were captured at the same time have in common.
 * @returns The links of each; undefined for one without state.
 * @throws CLOSURE_REFUSED when it is uncertain whether two variables are one
 */
export function linkClosures(traces: readonly CaptureTrace[]): (ClosureLinks | undefined)[] {
  const holders = new Map<object, object | undefined>()
  for (const trace of traces) for (const [value, holder] of trace.holders) addHolder(holders, value, holder)
  const isStateful = new Set(traces.flatMap(({ stateful }) => [...stateful]))
  const keys = new Map<object, number>()
  const keyOf = (value: object): number => keys.get(value) ?? keys.set(value, keys.size).size - 1
  const variableOf = new Map(
    sharedVariables(traces.flatMap(({ variables }) => variables)).flatMap(uses =>
      uses.map(use => [use, uses]),
    ),
  )
  return traces.map(({ ids, variables }) => {
    const links: ClosureLinks = { objects: [], variables: [] }
    for (const [value, node] of ids) {
      // What has one holder is made with it, so the rows of a large table need no keys.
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
