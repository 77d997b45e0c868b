import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { findMesh } from '../../../../src/node/client/find-mesh.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

test('`peer` takes a list of addresses, and names an entry that is none', async () => {
  await using folder = await tempFolder('find-mesh')
  const keyFile = join(folder.path, 'mesh.key')
  writeFileSync(keyFile, 'ab'.repeat(32))
  const find = (peer: string) => findMesh({ peer, keyFile, from: folder.path })

  const addresses = ['/ip4/10.0.0.1/tcp/4001', 'b:4001', '[::1]:4002']
  expect((await find(addresses.join(', '))).peers).toEqual(addresses)
  await expect(find('a:4001,4002')).rejects.toMatchObject({
    code: 'CONFIG_INVALID',
    message: expect.stringContaining('not "4002"'),
  })
})
