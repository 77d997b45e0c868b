import type { FileEnvironment } from './inbox.ts'

type Resolver = FileEnvironment['files']

/** For each connection, the paths of the batches that are being validated or processed. */
const inUse = new WeakMap<Resolver, Set<ReadonlySet<string>>>()

/**
 * Readers store copies of `file:` inputs and converted workbooks in the session. Disposing of the result frees those of
 * these files, unless another loop of the connection is reading them.
 */
export function useCopies(resolver: Resolver, files: readonly { path: string }[]): Disposable {
  const paths = new Set(files.map(({ path }) => path))
  const users = inUse.get(resolver) ?? new Set()
  inUse.set(resolver, users.add(paths))
  return {
    [Symbol.dispose]() {
      users.delete(paths)
      resolver.discardCopies([...paths].filter(path => !users.values().some(other => other.has(path))))
    },
  }
}
