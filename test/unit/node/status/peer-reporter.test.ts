import { expect, test, vi } from 'vitest'
import { createPeer } from '../../../../src/node/index.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

test('main thread utilization is based on CPU time, not on wall-clock busy time', async () => {
  using usage = vi.spyOn(process, 'threadCpuUsage').mockReturnValue({ user: 0, system: 0 })
  await using folder = await tempFolder('peer-reporter')
  await using peer = await createPeer({ dataDirectory: folder.path, workers: 1, tasks: 'threads' })
  await peer.ready()
  const utilization = async (): Promise<number | undefined> =>
    (await peer.mesh.report()).peers[0]?.vitals?.mainThreadUtilization
  expect(await utilization()).toBe(0)
  usage.mockReturnValue({ user: 1e12, system: 0 })
  expect(await utilization()).toBe(1)
})
