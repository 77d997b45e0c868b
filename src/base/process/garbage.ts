import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

const COLLECTIONS = {
  young: { type: 'minor' },
  /** One ordinary collection of the whole heap. */
  major: { type: 'major' },
  /** Several, which also shrink the heap. That takes a tenth of a second or more. */
  all: { type: 'major', flavor: 'last-resort' },
} as const

type Scope = keyof typeof COLLECTIONS
type Collect = (options: (typeof COLLECTIONS)[Scope]) => void

/** All threads share V8's flags, so each other thread may reset the flag once before this one has used it. */
const TRIES_MAX = 64

/** Callers count their bytes once, although each has been copied several times. */
const DROPPED_BYTES_MAX = 4 * 2 ** 20

let collect: Collect | undefined
let droppedBytes = 0

export function collectGarbage(scope: Scope): void {
  collect ??= exposedCollector()
  collect?.(COLLECTIONS[scope])
}

/**
 * Reports buffers that are no longer used, and frees them before they add up to the 64 MiB at which V8 starts a major
 * collection. Code that moves bytes makes too few objects to cause minor ones, which are far cheaper.
 */
export function droppedBuffers(sizeBytes: number): void {
  droppedBytes += sizeBytes
  if (droppedBytes < DROPPED_BYTES_MAX) return
  droppedBytes = 0
  collectGarbage('young')
}

/** Exposes `gc` in one context only. Elsewhere a user's variable `gc` would be mistaken for a built-in global. */
function exposedCollector(): Collect | undefined {
  let found: Collect | undefined
  for (let tries = 0; found === undefined && tries < TRIES_MAX; tries++) {
    setFlagsFromString('--expose-gc')
    found = runInNewContext('globalThis.gc')
  }
  setFlagsFromString('--no-expose-gc')
  return found
}
