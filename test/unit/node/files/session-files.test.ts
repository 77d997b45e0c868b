import { utimes, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { SESSION_FILES } from '../../../../src/node/config.ts'
import { FileSystem } from '../../../../src/node/files/file-system.ts'
import { SessionFiles } from '../../../../src/node/files/session-files.ts'
import { DhtMesh } from '../../../support/dht/dht-mesh.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

test('copies that share a block are removed and refunded with the last of them', async () => {
  const { localBytesMax } = SESSION_FILES
  Object.assign(SESSION_FILES, { localBytesMax: 6 })
  onTestFinished(() => void Object.assign(SESSION_FILES, { localBytesMax }))
  await using mesh = await DhtMesh.start(['ada'], { recordMs: 0 })
  const fs = new FileSystem(mesh.port('ada'), {})
  const session = new SessionFiles(fs, { session: 's', onStored() {} })
  await using folder = await tempFolder('copies')
  for (const name of ['a', 'b']) await writeFile(join(folder.path, name), 'one')
  const [a, b] = await session.local(`file:${folder.path}`, 'lines')
  expect(session.discardCopies([a!.shown])).toEqual([])
  await expect(session.local(a!.shown, 'lines')).rejects.toThrow('a session stores at most')
  expect(session.discardCopies([b!.shown])).toEqual([b!.path])
  await expect.poll(() => fs.ls(session.folder), { timeout: 20_000 }).toEqual([])
  const [again] = await session.local(a!.shown, 'lines')
  expect(await fs.stat(again!.path)).toMatchObject({ sizeBytes: 3 })
})

test('a file that is overwritten with the same size and time is uploaded again', async () => {
  await using mesh = await DhtMesh.start(['ada'], { recordMs: 0 })
  const session = new SessionFiles(new FileSystem(mesh.port('ada'), {}), { session: 's', onStored() {} })
  await using folder = await tempFolder('copies')
  const path = join(folder.path, 'a')
  const copy = async () => (await session.local(`file:${path}`, 'lines'))[0]!
  await writeFile(path, 'one')
  await utimes(path, 1, 1)
  const first = await copy()
  expect(await copy()).toEqual(first)
  await writeFile(path, 'two')
  await utimes(path, 1, 1)
  expect(await copy()).not.toEqual(first)
})
