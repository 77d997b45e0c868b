import type { FileResolver } from '../../../src/rdd/plan/job-runner.ts'

/** Copies a directory. @returns a function that restores it */
export async function backUp({ store }: FileResolver, directory: string): Promise<() => Promise<void>> {
  const contents = new Map<string, Uint8Array>()
  const visit = async (path: string) => {
    const entries = await store.list(path)
    for (const { name } of entries) await visit(`${path}/${name}`)
    const content = entries.length === 0 ? await store.read(path) : undefined
    if (content !== undefined) contents.set(path, content)
  }
  await visit(directory)
  return async () => {
    await store.remove(directory)
    for (const [path, content] of contents) await store.put(path, content, { parents: true })
  }
}
