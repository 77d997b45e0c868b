import { Session } from 'node:inspector/promises'

/** Collects all garbage. The flag `--expose-gc` would have V8 refuse the compiled code of all later imports. */
export async function collectGarbage() {
  const session = new Session()
  session.connect()
  await session.post('HeapProfiler.collectGarbage')
  // The answer comes while the inspector holds a lock that `disconnect` needs.
  setImmediate(() => session.disconnect())
}

/** Counts the objects that something still holds. */
export async function stillHeld(references: readonly WeakRef<object>[]) {
  await collectGarbage()
  return references.filter(reference => reference.deref() !== undefined).length
}
