import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import { KnownAddresses } from '../../../src/node/disk/known-addresses.ts'
import { MeshDirectory } from '../../../src/node/disk/mesh-directory.ts'

test('the voters of a stopped mesh are inferred from saved addresses, even if one file is missing', async () => {
  const directory = new MeshDirectory(await mkdtemp(join(tmpdir(), 'shoal-voters-')))
  onTestFinished(() => rm(directory.path, { recursive: true }))
  const names = Array.from({ length: 16 }, (_, at) => `p${at}`)
  const voters = ['p2', 'p5', 'p9', 'p10', 'p14']
  const order = [...names.filter(name => !voters.includes(name)), ...voters]
  for (const name of names.slice(1)) {
    await mkdir(directory.dataDirectory(name), { recursive: true })
    await using known = new KnownAddresses(directory.dataDirectory(name), silentLogger)
    known.save(
      [...order.filter(other => other !== name), name].map(id => [`/old/p2p/${id}`, `/new/p2p/${id}`]),
    )
  }
  expect(await directory.likelyVoters(names)).toEqual(voters)
})
