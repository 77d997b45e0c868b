import { fileURLToPath } from 'node:url'

/** A function as V8's profiler names it. Its line and column count from 0. */
export interface CallFrame {
  functionName: string
  scriptId?: string
  url: string
  lineNumber: number
  columnNumber: number
}

export interface ProfileNode {
  id: number
  callFrame: CallFrame
  children?: number[] | undefined
  /** The number of samples in which it was itself running, in all and by line. These lines count from 1. */
  hitCount?: number | undefined
  positionTicks?: { line: number; ticks: number }[] | undefined
}

/** The call tree and the samples of a `.cpuprofile`. `timeDeltas` has the microseconds before each sample. */
export interface CpuProfile {
  nodes: ProfileNode[]
  samples?: number[] | undefined
  timeDeltas?: number[] | undefined
}

/** The time that a profile attributes to one function. */
export interface FunctionTime {
  /** Empty for an anonymous function. */
  name: string
  /** Empty for a native function. */
  file: string
  line: number
  ms: number
}

/** `src` of a checkout, `dist` of the package. */
const OWN_SOURCES = new URL('../../', import.meta.url).href
/** The module at which a worker starts. It shows where Shoal is on the machine that recorded a profile. */
const WORKER_ENTRY = /^(.*\/)node\/executor\/worker\/task-worker\.[jt]s$/
/** Native functions, Node, generated loops, WebAssembly and packages. */
const FOREIGN_URL = /^$|^(?:node|shoal-generated|wasm):|\/node_modules\//

/** The time in which each node of the call tree was itself running. */
export function selfTimes({ nodes, samples = [], timeDeltas = [] }: CpuProfile): FunctionTime[] {
  const msOf = msByNode(samples, timeDeltas)
  return nodes.flatMap(({ id, callFrame }) => {
    const ms = msOf.get(id)
    return ms === undefined ? [] : { ...placeOf(callFrame), ms }
  })
}

/**
 * The total time of the user's own functions, which includes all that they call. Functions with the same name and line
 * are one, and count once for each sample, however often they are on its stack. Callers come before what they call.
 */
export function userTimes({ nodes, samples = [], timeDeltas = [] }: CpuProfile): FunctionTime[] {
  const msOf = msByNode(samples, timeDeltas)
  const engines = [OWN_SOURCES, ...nodes.flatMap(node => WORKER_ENTRY.exec(node.callFrame.url)?.[1] ?? [])]
  const isOfUser = (url: string): boolean =>
    !FOREIGN_URL.test(url) && !engines.some(root => url.startsWith(root))
  const unvisited = new Map(nodes.map(node => [node.id, node]))
  const totals = new Map<string, FunctionTime>()
  const onStack = new Set<FunctionTime>()

  // V8 records at most 255 frames of a stack, which bounds the recursion.
  const visit = (id: number): number => {
    const node = unvisited.get(id)
    if (node === undefined) return 0
    unvisited.delete(id)
    const total = isOfUser(node.callFrame.url) ? entryOf(totals, placeOf(node.callFrame)) : undefined
    const isOutermost = total !== undefined && !onStack.has(total)
    if (isOutermost) onStack.add(total)
    const ms = (node.children ?? []).reduce((sum, child) => sum + visit(child), msOf.get(id) ?? 0)
    if (isOutermost) {
      total.ms += ms
      onStack.delete(total)
    }
    return ms
  }
  if (nodes[0] !== undefined) visit(nodes[0].id)
  return [...totals.values()].filter(({ ms }) => ms > 0)
}

/** Sums the times of each function, longest first. Equal times keep their order. */
export function summedTimes(times: Iterable<FunctionTime>): FunctionTime[] {
  const totals = new Map<string, FunctionTime>()
  for (const time of times) entryOf(totals, time).ms += time.ms
  return [...totals.values()].sort((a, b) => b.ms - a.ms)
}

/** The path of a script, or its name if it is no local file. */
export function scriptPath(url: string): string {
  return url.startsWith('file:///') ? fileURLToPath(url, { windows: false }) : url
}

function entryOf(totals: Map<string, FunctionTime>, place: Omit<FunctionTime, 'ms'>): FunctionTime {
  const key = JSON.stringify([place.name, place.file, place.line])
  const entry = totals.get(key) ?? { ...place, ms: 0 }
  totals.set(key, entry)
  return entry
}

function placeOf({ functionName, url, lineNumber }: CallFrame): Omit<FunctionTime, 'ms'> {
  return { name: functionName, file: scriptPath(url), line: lineNumber + 1 }
}

function msByNode(samples: readonly number[], timeDeltas: readonly number[]): Map<number, number> {
  const msOf = new Map<number, number>()
  // A sample lasts until the next one.
  for (const [at, id] of samples.entries())
    msOf.set(id, (msOf.get(id) ?? 0) + (timeDeltas[at + 1] ?? 0) / 1000)
  return msOf
}
