import { writeFile } from 'node:fs/promises'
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
