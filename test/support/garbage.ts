import { Session } from 'node:inspector/promises'

/**
 * Forces a garbage collection. Avoids `--expose-gc`, which would make V8 reject the compile cache for later imports.
 */
export async function collectGarbage() {
  const session = new Session()
  session.connect()
  await session.post('HeapProfiler.collectGarbage')
  // Deferred, because the reply arrives while the inspector holds a lock that `disconnect` needs.
  setImmediate(() => session.disconnect())
}

/** Counts the objects that survive a garbage collection. */
export async function stillHeld(references: readonly WeakRef<object>[]) {
  await collectGarbage()
  return references.filter(reference => reference.deref() !== undefined).length
}
