import { expect, onTestFinished, test, vi } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import { SESSION_FILES } from '../../../../src/node/config.ts'
import { SessionSweeper } from '../../../../src/node/leader/session-sweeper.ts'

function sweeperOf(folders: Set<string>, known: Set<string>, leads: () => boolean): SessionSweeper {
  return new SessionSweeper({
    files: {
      ls: async path => [...folders].map(name => ({ name, path: `${path}/${name}` })),
      rm: async path => folders.delete(path.slice(SESSION_FILES.folder.length + 1)),
    },
    knows: session => (leads() ? known.has(session) : undefined),
    releaseSnapshots: () => Promise.resolve(),
    log: silentLogger,
  })
}

test('the folder of an unknown session is removed after several sweeps, others stay', async () => {
  const folders = new Set(['alive', 'dead'])
  const sweeper = sweeperOf(folders, new Set(['alive']), () => true)
  for (let i = 1; i < SESSION_FILES.sweepsMin; i++) await sweeper.sweep()
  expect([...folders]).toEqual(['alive', 'dead'])
  await sweeper.sweep()
  expect([...folders]).toEqual(['alive'])
})

test('the sweep count restarts when leadership is lost or the session is seen again', async () => {
  const folders = new Set(['slow'])
  const known = new Set<string>()
  let leads = true
  const sweeper = sweeperOf(folders, known, () => leads)
  for (let i = 1; i < SESSION_FILES.sweepsMin; i++) await sweeper.sweep()
  leads = false
  await sweeper.sweep()
  leads = true
  for (let i = 1; i < SESSION_FILES.sweepsMin; i++) await sweeper.sweep()
  known.add('slow')
  await sweeper.sweep()
  known.delete('slow')
  for (let i = 1; i < SESSION_FILES.sweepsMin; i++) await sweeper.sweep()
  expect([...folders]).toEqual(['slow'])
  await sweeper.sweep()
  expect([...folders]).toEqual([])
})

test('the staged files of a suspended program outlast ten minutes', async () => {
  vi.useFakeTimers()
  onTestFinished(() => vi.useRealTimers())
  const folders = new Set(['suspended'])
  sweeperOf(folders, new Set(), () => true).start()
  await vi.advanceTimersByTimeAsync(600_000)
  expect([...folders]).toEqual(['suspended'])
  await vi.advanceTimersByTimeAsync(60_000)
  expect([...folders]).toEqual([])
})
