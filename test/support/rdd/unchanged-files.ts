import { expect, test } from 'vitest'
import type { FileVersion, FileVersions } from '../../../src/rdd/plan/ports/job-runner.ts'

/** An empty directory of some storage. */
export interface TestStorage {
  versions: FileVersions
  /** The path of a relative name, as in `FileVersion`. */
  pathOf(name: string): string
  put(path: string, text: string): Promise<unknown>
  get(path: string): Promise<string>
}

/** Writes a file, and identifies it as a batch does. */
export async function stored(
  storage: TestStorage,
  name: string,
  text: string,
): Promise<Required<FileVersion>> {
  const path = storage.pathOf(name)
  await storage.put(path, text)
  const [file] = await storage.versions.identify([{ path, sizeBytes: 0, stamp: '' }], {})
  return file!
}

/** Undefined for each file that is missing. */
export async function contentsAt(storage: TestStorage, ...paths: string[]): Promise<(string | undefined)[]> {
  return await Promise.all(paths.map(path => storage.get(path).catch(() => undefined)))
}

/** Declares the tests of `removeUnchanged` and `moveUnchanged` that every storage must pass. */
export function testUnchangedFiles(create: () => Promise<TestStorage>): void {
  test('a file is removed only while it has its content', async () => {
    const storage = await create()
    const file = await stored(storage, 'in/a', 'one')
    await storage.put(file.path, 'other')
    expect(await storage.versions.removeUnchanged(file, {})).toBe('changed')
    expect(await storage.get(file.path)).toBe('other')
    await storage.put(file.path, 'one')
    expect(await storage.versions.removeUnchanged(file, {})).toBe('done')
    expect(await contentsAt(storage, file.path)).toEqual([undefined])
    expect(await storage.versions.removeUnchanged(file, {})).toBe('done')
  })

  test('a move can be repeated, and spares a new file with the same name', async () => {
    const storage = await create()
    const file = await stored(storage, 'in/a* %41+é?', 'one')
    const target = storage.pathOf('archive/0/a* %41+é?')
    for (const text of [undefined, undefined, 'one', 'other']) {
      if (text !== undefined) await storage.put(file.path, text)
      expect(await storage.versions.moveUnchanged(file, target, {})).toBe('done')
      expect(await contentsAt(storage, file.path, target)).toEqual([
        text === 'other' ? text : undefined,
        'one',
      ])
    }
  })

  test('a changed file and a taken target stay as they are', async () => {
    const storage = await create()
    const file = await stored(storage, 'in/a', 'one')
    const taken = await stored(storage, 'archive/a', 'two')
    const free = storage.pathOf('archive/b')
    expect(await storage.versions.moveUnchanged(file, taken.path, {})).toBe('taken')
    await expect(storage.versions.moveUnchanged(file, file.path, {})).rejects.toMatchObject({
      code: 'INVALID_PATH',
    })
    expect(await contentsAt(storage, file.path, taken.path)).toEqual(['one', 'two'])
    await storage.put(file.path, 'other')
    expect(await storage.versions.moveUnchanged(file, free, {})).toBe('changed')
    expect(await contentsAt(storage, file.path, free)).toEqual(['other', undefined])
  })
}
