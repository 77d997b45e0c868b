import { flushCompileCache } from 'node:module'
import { join } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { disableHelperThreads } from '../base/process/helper-thread.ts'

let isTuned = false

/**
 * Tunes the garbage collector of a process that streams data. Call it before any worker starts, but after the program
 * has loaded: V8 rejects code cached under other flags, so processes would invalidate each other's compile cache.
 *
 * Records, frames and chunks are short-lived but off-heap. The young generation fills slowly, so they wait for major
 * collections, which their size triggers every few megabytes. With a small young generation, an encrypted stream takes
 * a third less CPU and is up to twice as fast, and a peer uses less memory. Workers run user code, which needs more
 * space, so their young generation starts at its maximum size.
 *
 * V8 starts a major collection when heap and external memory have grown by a fraction of the live heap, which is small
 * here. A shuffle of a few hundred megabytes caused twenty per second, a third of all CPU, so this raises the fraction.
 *
 * @param memoryBytes The peer's memory budget. @default unlimited
 */
export function tuneForStreams(memoryBytes = Infinity): void {
  if (isTuned) return
  isTuned = true
  flushCompileCache()
  setFlagsFromString('--semi-space-growth-factor=1')
  setFlagsFromString(`--min-semi-space-size=${WORKER_SEMI_SPACE_MIB}`)
  growHeaps(memoryBytes)
  // Each has a heap of its own.
  if (memoryBytes < SMALL_BYTES) disableHelperThreads()
}

/** Raises only the heap growth factor, for a process that runs tasks. @param memoryBytes Its peer's memory budget. */
export function growHeaps(memoryBytes: number): void {
  setFlagsFromString(`--heap-growing-percent=${growingPercent(memoryBytes)}`)
}

/**
 * Keeps the hidden classes that optimised code depends on while a worker is busy. Between two tasks, those of rows and
 * writers have no instances, so each major collection would discard the code with them.
 */
export function keepHiddenClasses(): void {
  setFlagsFromString(`--retain-maps-for-n-gc=${HIDDEN_CLASS_COLLECTIONS}`)
}

/**
 * The environment that gives workers a compile cache of their own. They load DuckDB and other modules after `growHeaps`,
 * so in a shared cache, workers and clients would reject and overwrite each other's entries at every start.
 * @param memoryBytes Their peer's memory budget.
 */
export function workerCompileCache(memoryBytes: number): NodeJS.ProcessEnv {
  const shared = process.env['NODE_COMPILE_CACHE']
  return shared ? { NODE_COMPILE_CACHE: join(shared, `workers-${growingPercent(memoryBytes)}`) } : {}
}

function growingPercent(memoryBytes: number): number {
  return memoryBytes < SMALL_BYTES ? SMALL_GROWING_PERCENT : GROWING_PERCENT
}

/** Growth over the live heap before a major collection. V8 allows the same for large heaps. */
const GROWING_PERCENT = 300
/** The growth on peers with less than `SMALL_BYTES` of memory. */
const SMALL_GROWING_PERCENT = 100
const SMALL_BYTES = 2 ** 30

/** The major collections that an unused hidden class survives, unless they shrink the heap. V8's default is 2. */
const HIDDEN_CLASS_COLLECTIONS = 32

/** V8's own maximum on 64-bit machines. */
const WORKER_SEMI_SPACE_MIB = 16
