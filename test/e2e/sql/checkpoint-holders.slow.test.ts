import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { environmentOf } from '../../../src/rdd/dataset/context.ts'
import { loadCheckpoint } from '../../../src/sql/streams/checkpoint-store.ts'
import { QUICK_IMPORTS } from '../../support/cli/cli-process.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { countingLoop } from '../../support/sql/counting-loop.ts'
import { waitFor } from '../../support/wait-for.ts'

const PROGRAM = fileURLToPath(new URL('../../support/sql/counting-loop.ts', import.meta.url))
const LEASE_MS = 6_000

const cluster = useCluster(1, { sessionLeaseMs: LEASE_MS })

test('a waiting loop holds its checkpoint through a restart of the mesh, and loses it while it is paused', async () => {
  const [peer] = cluster().peers
  const settings = {
    peers: peer.addresses,
    key: Buffer.from(cluster().key).toString('hex'),
    leaseMs: LEASE_MS,
  }
  const first = spawn(process.execPath, ['--no-warnings', QUICK_IMPORTS, PROGRAM, JSON.stringify(settings)], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  onTestFinished(() => void first.kill('SIGKILL'))
  let output = ''
  first.stdout.on('data', text => (output += text))
  const mesh = await cluster().connect()
  const { files } = environmentOf(mesh)
  const load = () => loadCheckpoint(files, 'counting', {})
  await waitFor('the checkpoint', load)
  const before = await files.store.watch('/in', undefined)
  const waiting = files.store.watch('/in', before)

  expect(await peer.stop()).toBe(0)
  await cluster().heal()
  await mesh.fs.put('/in/a', '', { parents: true })
  expect((await waiting).id).not.toBe(before.id)
  await waitFor('the first batch', () => output !== '')
  await expect(countingLoop(mesh).next()).rejects.toThrow(`process ${first.pid} on`)

  first.kill('SIGSTOP')
  // A renewal that was in flight may still count as a sign of life.
  const batch = await waitFor('a takeover', async () => {
    for await (const taken of countingLoop(mesh)) return taken
  })
  expect(batch.txn.txnVersion).toBe(0)
  const { sequence } = await load()

  first.kill('SIGCONT')
  first.stdin.end('\n')
  await waitFor('the end of the first loop', () => first.stdout.readableEnded)
  expect(output.split('\n')).toEqual(['batch 0 5', 'CHECKPOINT_HELD', ''])
  expect(await load()).toMatchObject({ sequence, head: { batch: 0 } })
})
