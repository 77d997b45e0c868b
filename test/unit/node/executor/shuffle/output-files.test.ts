import { rm, writeFile } from 'node:fs/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { SHUFFLE } from '../../../../../src/node/executor/shuffle/config.ts'
import { OpenFiles } from '../../../../../src/node/executor/shuffle/output-files.ts'
import { tempFolder } from '../../../../support/temp-folder.ts'

test('a file stays open until it expires and its reads have ended; a short read fails', async () => {
  await using folder = await tempFolder('open-files')
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  const path = `${folder.path}/0.out`
  await writeFile(path, 'abcd')
  const files = new OpenFiles()
  const target = Buffer.alloc(2)
  expect(await files.read(path, 3, target)).toBe(false)
  await rm(path)
  const reading = files.read(path, 1, target)
  vi.advanceTimersByTime(SHUFFLE.openFileMs)
  expect([await reading, target.toString()]).toEqual([true, 'bc'])
  expect(await files.read(path, 1, target)).toBe(false)
})
