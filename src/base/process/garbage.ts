import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

type Collect = (options: { type: 'minor' } | { type: 'major'; flavor: 'last-resort' }) => void

/** All threads share V8's flags, so each other thread may reset the flag once before this one has used it. */
const TRIES_MAX = 64

let collect: Collect | undefined

/** Collects the young generation, or the whole heap: that takes a tenth of a second or more, and also shrinks the heap. */
export function collectGarbage(scope: 'young' | 'all'): void {
  collect ??= exposedCollector()
  collect?.(scope === 'young' ? { type: 'minor' } : { type: 'major', flavor: 'last-resort' })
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
