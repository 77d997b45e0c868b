import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createSecretFile, readSecretFile, SECRET_BYTES } from '../../../../src/net/security/secret-file.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const secretOf = (byte: number): Buffer => Buffer.alloc(SECRET_BYTES, byte)

test('a secret file is never overwritten, even on a file system without hard links', async () => {
  await using folder = await tempFolder('secret')
  const path = join(folder.path, 'mesh.key')
  const noLinks = (): Promise<void> =>
    Promise.reject(Object.assign(new Error('EPERM: operation not permitted, link'), { code: 'EPERM' }))
  expect(await createSecretFile(path, secretOf(1), noLinks)).toBe(true)
  expect(await createSecretFile(path, secretOf(2), noLinks)).toBe(false)
  expect(await createSecretFile(path, secretOf(3))).toBe(false)
  expect(Buffer.from((await readSecretFile(path))!)).toEqual(secretOf(1))
  expect(readdirSync(folder.path)).toEqual(['mesh.key'])
})
