import { afterEach, expect, test, vi } from 'vitest'
import type { PeerSample } from '../../../../src/node/messages/history-messages.ts'
import { HistoryRecorder } from '../../../../src/node/status/history-recorder.ts'

afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
})

test('an idle peer seldom wakes, leaves no gaps in its history, and samples a job at the full rate', () => {
  vi.useFakeTimers()
  vi.spyOn(process, 'cpuUsage').mockReturnValue({ user: 0, system: 0 })
  const jobs: { status: string }[] = []
  const [handle, onApplied, onSample] = [vi.fn(), vi.fn(), vi.fn()]
  const state = {
    jobs: { list: () => jobs },
    members: { member: () => ({}), members: () => [] },
    slots: { moving: () => [] },
  }
  const parts = {
    transport: { handle },
    meshLog: { onApplied, onLeader() {}, state, log: { status: () => ({ appliedIndex: 1, voters: [] }) } },
    membership: { onChange() {} },
    files: {
      peers: () => [],
      namespace: () => ({ replicaCounts: () => ({}) }),
      store: { usage: async () => ({}) },
    },
    clock: { nowMs: () => Date.now() },
    workerUsage: () => ({ residentBytes: 0, processorMs: 0 }),
    runningTasks: () => 0,
  }
  using recorder = new HistoryRecorder(parts as never, onSample)
  recorder.start()
  vi.advanceTimersByTime(110_000)
  expect(onSample).toHaveBeenCalledTimes(7)

  jobs.push({ status: 'running' })
  onApplied.mock.calls[0]![0]()
  onSample.mockClear()
  vi.advanceTimersByTime(20_000)
  expect(onSample).toHaveBeenCalledTimes(10)

  const samples: PeerSample[] = handle.mock.calls[0]![1]({ head: { withEvents: false } }).samples
  expect(samples.slice(1).map(({ timeMs }, at) => timeMs - samples[at]!.timeMs)).toEqual(
    new Array(64).fill(2_000),
  )
})
