import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { shoal, startShoal } from '../support/cli-process.ts'
import { isFull } from '../support/thorough.ts'
import { waitFor } from '../support/wait-for.ts'

test.runIf(isFull)('a command uses the code that a peer has compiled', async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'shoal-compiled-'))
  const cwd = folder.path
  const env = { NODE_COMPILE_CACHE: join(cwd, 'compiled') }
  const peer = startShoal(['peer', '--no-http', '--workers', '1'], { cwd, env })
  onTestFinished(() => peer.kill('SIGKILL'))
  await waitFor('the peer to serve', () => peer.output().includes('serves at'))
  peer.kill('SIGTERM')
  await peer.ended
  const { stderr } = await shoal(['status'], { cwd, env: { ...env, NODE_DEBUG_NATIVE: 'COMPILE_CACHE' } })
  expect(stderr).toMatch(/zod.* was accepted/)
  expect(stderr.match(/.* was rejected/g)).toBeNull()
})
