/** Collects the whole heap before it returns, which takes a tenth of a second or more. Does nothing in a Node without the inspector. */
export function collectGarbage(): void {
  if (!process.features.inspector) return
  const session = new (process.getBuiltinModule('node:inspector').Session)()
  session.connect()
  // The answer comes while the inspector holds a lock that `disconnect` needs.
  session.post('HeapProfiler.collectGarbage', () => void setImmediate(() => session.disconnect()))
}
