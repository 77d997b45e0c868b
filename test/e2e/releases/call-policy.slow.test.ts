import { expect, test } from 'vitest'
import { connect } from '../../../src/index.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { PROGRAM } from '../../support/cli/cli-process.ts'
import { startService } from '../../support/rdd/paid-service.ts'
import { restart, run, UP, useReleases } from '../../support/releases/use-releases.ts'

const released = useReleases(['0.6.0'])

test('options that 0.6.0 lacks are refused before any call, until all peers are upgraded', async () => {
  await using peers = new CliMesh('call-policy')
  await run(released['0.6.0'], peers, ...UP, '--peers', '2')
  await restart(peers, 'p1', PROGRAM)
  await using mesh = await connect({ from: peers.cwd })
  using service = await startService()
  const ids = mesh.range(0, 8, 1, 4)
  const limited = ids.mapAsync(service.label, { ratePerSecond: 100 })
  await expect(limited.count()).rejects.toMatchObject({
    code: 'TOO_OLD',
    message: expect.stringContaining('upgrade p2'),
  })
  expect(service.requests).toEqual([])
  expect(await ids.mapAsync(service.label, { retries: 1, concurrency: 2 }).count()).toBe(8)

  await restart(peers, 'p2', PROGRAM)
  await expect.poll(() => limited.count().catch(String)).toBe(8)
}, 600_000)
