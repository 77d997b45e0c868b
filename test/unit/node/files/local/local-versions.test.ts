import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import {
  appendFile,
  link,
  mkdir,
  readdir,
  readFile,
  stat,
  symlink,
  utimes,
  writeFile,
} from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { localVersions } from '../../../../../src/node/files/local/local-versions.ts'
import { MachineFiles } from '../../../../../src/node/local/machine-files.ts'
import {
  contentsAt,
  stored,
  testUnchangedFiles,
  type TestStorage,
} from '../../../../support/rdd/unchanged-files.ts'
import { tempFolder } from '../../../../support/temp-folder.ts'

async function onDisk(): Promise<TestStorage & { folder: string }> {
  const temporary = await tempFolder('versions')
  onTestFinished(async () => await temporary[Symbol.asyncDispose]())
  const folder = temporary.path
  return {
    folder,
    versions: localVersions,
    pathOf: name => pathToFileURL(join(folder, name)).href,
    async put(url, text) {
      await mkdir(dirname(fileURLToPath(url)), { recursive: true })
      await writeFile(new URL(url), text)
    },
    get: url => readFile(new URL(url), 'utf8'),
  }
}

/** Runs this in place of the next rename, which is the moment after a file's last check under its own name. */
function atRename(act: (from: string, rename: () => void) => void): void {
  const { renameSync } = fs
  const spy = vi
    .spyOn(fs, 'renameSync')
    .mockImplementationOnce((from, to) => act(String(from), () => renameSync(from, to)))
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
}

describe('file:', () => {
  testUnchangedFiles(onDisk)

  test.each([
    [false, ['one more']],
    [true, ['another', 'one more']],
  ])(
    'a write just before the removal is kept, also if the name is taken by then: %s',
    async (isTaken, contents) => {
      const disk = await onDisk()
      const file = await stored(disk, 'a', 'one')
      atRename((path, rename) => {
        fs.appendFileSync(path, ' more')
        rename()
        if (isTaken) fs.writeFileSync(path, 'another')
      })
      expect(await localVersions.removeUnchanged(file, {})).toBe('changed')
      const visible = await localVersions.list(disk.pathOf(''), {})
      expect(await Promise.all(visible.map(({ path }) => disk.get(path)))).toEqual(contents)
      expect(await readdir(disk.folder)).toHaveLength(contents.length)
    },
  )

  test.each([
    ['', 'done', []],
    [' more', 'changed', ['a']],
  ])('a removal that was killed after the rename is resumed: "%s"', async (added, outcome, names) => {
    const disk = await onDisk()
    const file = await stored(disk, 'a', 'one')
    atRename((path, rename) => {
      if (added !== '') fs.appendFileSync(path, added)
      rename()
      throw new Error('killed')
    })
    await expect(localVersions.removeUnchanged(file, {})).rejects.toThrow('killed')
    expect(await localVersions.removeUnchanged(file, {})).toBe(outcome)
    expect(await readdir(disk.folder)).toEqual(names)
  })

  test('a move that was killed between its steps is finished, or undone if the file has grown', async () => {
    const disk = await onDisk()
    const same = await stored(disk, 'a', 'one')
    const grown = await stored(disk, 'b', 'one')
    for (const { path } of [same, grown]) await link(new URL(path), new URL(`${path}-moved`))
    await appendFile(new URL(grown.path), ' more')
    expect(await localVersions.moveUnchanged(same, `${same.path}-moved`, {})).toBe('done')
    expect(await localVersions.moveUnchanged(grown, `${grown.path}-moved`, {})).toBe('changed')
    expect(await readdir(disk.folder)).toEqual(['a-moved', 'b'])
  })

  test('a file that is overwritten with the same size and time stays', async () => {
    const disk = await onDisk()
    const first = await stored(disk, 'a', 'one')
    await utimes(new URL(first.path), 1_000, 1_000)
    const [file] = await localVersions.identify([first], {})
    await disk.put(first.path, 'two')
    await utimes(new URL(first.path), 1_000, 1_000)
    expect(await localVersions.removeUnchanged(file!, {})).toBe('changed')
    expect(await localVersions.moveUnchanged(file!, disk.pathOf('b'), {})).toBe('changed')
    expect(await readdir(disk.folder)).toEqual(['a'])
  })

  test('symbolic links are removed with their file, or after it', async () => {
    const disk = await onDisk()
    const file = await stored(disk, 'in/a', 'one')
    for (const name of ['b', 'c', 'd']) await symlink('a', join(disk.folder, 'in', name))
    const move = (name: string): Promise<string> =>
      localVersions.moveUnchanged({ ...file, path: disk.pathOf(`in/${name}`) }, disk.pathOf(name), {})
    expect(await Promise.all([move('a'), move('b')])).toEqual(['done', 'done'])
    expect(await move('c')).toBe('done')
    expect(await localVersions.removeUnchanged({ ...file, path: disk.pathOf('in/d') }, {})).toBe('done')
    expect(await readdir(join(disk.folder, 'in'))).toEqual([])
    expect(await disk.get(disk.pathOf('a'))).toBe('one')
  })

  test('what cannot be linked is copied with its time', async () => {
    const disk = await onDisk()
    await symlink('real', join(disk.folder, 'a'))
    const file = await stored(disk, 'a', 'one')
    await utimes(new URL(file.path), 1_000, 1_000)
    const target = disk.pathOf('archive/a')
    expect(await localVersions.moveUnchanged(file, target, {})).toBe('done')
    expect(await contentsAt(disk, file.path, target, disk.pathOf('real'))).toEqual([undefined, 'one', 'one'])
    expect((await stat(new URL(target))).mtimeMs).toBe(1_000_000)
    expect(await readdir(join(disk.folder, 'archive'))).toEqual(['a'])
  })

  test('a symbolic link to the file does not count as its copy', async () => {
    const disk = await onDisk()
    const file = await stored(disk, 'in/a', 'one')
    await symlink('in', join(disk.folder, 'archive'))
    await symlink('in/a', join(disk.folder, 'b'))
    await expect(localVersions.moveUnchanged(file, disk.pathOf('archive/a'), {})).rejects.toMatchObject({
      code: 'INVALID_PATH',
    })
    expect(await localVersions.moveUnchanged(file, disk.pathOf('b'), {})).toBe('taken')
    expect(await disk.get(file.path)).toBe('one')
  })
})

describe('createLocal()', () => {
  testUnchangedFiles(async () => {
    const files = new MachineFiles()
    return {
      versions: await files.versionsOf('/'),
      pathOf: name => `/${name}`,
      put: async (path, text) => files.write(path, text),
      get: async path => Buffer.from(files.read(path)).toString(),
    }
  })

  test('a discarded copy is freed, and the next reader loads it again', async () => {
    const { path } = await stored(await onDisk(), 'a', 'one')
    const files = new MachineFiles()
    const [found] = await files.resolveFiles([path])
    const { blockId } = found!.blocks[0]!
    files.discardCopies([path])
    expect(() => files.block(blockId)).toThrow()
    await files.resolveFiles([path])
    expect(files.block(blockId)).toHaveLength(3)
  })
})
