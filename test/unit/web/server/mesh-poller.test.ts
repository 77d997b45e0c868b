import { expect, onTestFinished, test, vi } from 'vitest'
import { PAGE } from '../../../../src/web/api/config.ts'
import { MeshPoller } from '../../../../src/web/api/mesh-poller.ts'
import { waitFor } from '../../../support/wait-for.ts'

test('a large mesh is not polled at every tick, unless a member has changed', async () => {
  const defaults = { ...PAGE }
  onTestFinished(() => void Object.assign(PAGE, defaults))
  Object.assign(PAGE, { meshEveryMs: 1 })
  const members = Array.from({ length: 1_000 }, () => ({ state: 'up', liveness: 'alive', addresses: [] }))
  const status = { members, voters: [], appliedIndex: 1, files: { files: 0 } }
  const mesh = {
    status: vi.fn(async () => status),
    report: vi.fn(async () => ({ status, peers: [] })),
    history: vi.fn(async () => ({})),
    placement: async () => ({ files: [] }),
    jobs: async () => [],
  }
  const pollsAfterSomeTicks = async (): Promise<number[]> => {
    mesh.status.mockClear()
    await waitFor('some ticks', () => mesh.status.mock.calls.length >= 10)
    return [mesh.report.mock.calls.length, mesh.history.mock.calls.length]
  }
  using _ = new MeshPoller(mesh as never).subscribe()
  expect(await pollsAfterSomeTicks()).toEqual([1, 1])
  members[7]!.liveness = 'dead'
  expect(await pollsAfterSomeTicks()).toEqual([2, 2])
})
