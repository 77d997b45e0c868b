import { types } from 'node:util'

/**
 * Which objects of this thread are captured values, broadcast values, or parts of these. Few jobs ask, so values are only
 * listed when they arrive, and searched at the next question.
 */

/** Older values are forgotten: they belong to tasks that have ended. */
const UNSEARCHED_MAX = 4_096
/** The search of one value ends after this many parts, nearest first. */
const PARTS_MAX = 100_000

const unsearched: WeakRef<object>[] = []
const found = new WeakSet<object>()

/** Lists a value that user functions can reach apart from their arguments. */
export function recordCaptured(value: unknown): void {
  if (typeof value !== 'object' || value === null) return
  if (unsearched.push(new WeakRef(value)) === 2 * UNSEARCHED_MAX) unsearched.splice(0, UNSEARCHED_MAX)
}

export function isCaptured(value: object): boolean {
  while (unsearched.length > 0) search(unsearched.pop()?.deref())
  return found.has(value)
}

function search(root: object | undefined): void {
  const queue: unknown[] = [root]
  for (const value of queue) {
    if (typeof value !== 'object' || value === null || found.has(value)) continue
    found.add(value)
    for (const part of partsOf(value)) {
      if (queue.length === PARTS_MAX) break
      queue.push(part)
    }
  }
}

/** It runs no getter, and no trap of a proxy. */
function* partsOf(value: object): Iterable<unknown> {
  if (types.isProxy(value) || types.isModuleNamespaceObject(value) || ArrayBuffer.isView(value)) return
  if (types.isMap(value)) for (const entry of Map.prototype.entries.call(value)) yield* entry
  if (types.isSet(value)) yield* Set.prototype.values.call(value)
  const keys = Array.isArray(value) ? Array.prototype.keys.call(value) : Reflect.ownKeys(value)
  for (const key of keys) yield Object.getOwnPropertyDescriptor(value, key)?.value
}
