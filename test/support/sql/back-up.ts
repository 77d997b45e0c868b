import type { FileResolver } from '../../../src/rdd/plan/ports/job-runner.ts'

/** Copies a directory. @returns a function that restores it */
export async function backUp({ store }: FileResolver, directory: string): Promise<() => Promise<void>> {
  const contents = new Map<string, Uint8Array>()
  const visit = async (path: string) => {
    for (const { name, isDirectory } of await store.list(path)) {
      const entry = `${path}/${name}`
      if (isDirectory) await visit(entry)
      else contents.set(entry, (await store.read(entry))!)
    }
  }
  await visit(directory)
  return async () => {
    await store.remove(directory)
    for (const [path, content] of contents) await store.put(path, content, { parents: true })
  }
}
