import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { CpuProfile } from '../../../../../src/base/process/cpu-profile.ts'
import { sampledLines } from '../../../../../src/base/process/sampled-lines.ts'
import { WAIT_MS_MIN } from '../../../../../src/node/executor/worker/profiling/cpu-recorder.ts'
import { samplesOf } from '../../../../../src/node/executor/worker/profiling/samples-of.ts'
import { StageSampler } from '../../../../../src/node/executor/worker/profiling/stage-sampler.ts'
import { addSamples, stageSamples } from '../../../../../src/rdd/plan/schema/stage-samples.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

/** 100 ms in a loop, and 300 ms in a function in line 8 that it calls. */
function profileOf(functionName = 'token', url = 'file:///app/words.ts'): CpuProfile {
  const loop = { functionName: '', url: 'shoal-generated:0', lineNumber: 0, columnNumber: 0 }
  return {
    nodes: [
      { id: 1, callFrame: loop, children: [2] },
      { id: 2, callFrame: { functionName, url, lineNumber: 7, columnNumber: 0 } },
    ],
    samples: [1, 2],
    timeDeltas: [0, 100_000, 300_000],
  }
}

function samplerOf(profile: CpuProfile): { sampler: StageSampler; calls: string[] } {
  const calls: string[] = []
  const sampler = new StageSampler({
    arm: () => void calls.push('arm'),
    disarm: () => void calls.push('disarm'),
    take: () => Promise.resolve(profile),
  })
  return { sampler, calls }
}

test('the wait spans the tasks of one stage, and ends when the worker is idle', async () => {
  const { sampler, calls } = samplerOf(profileOf())
  sampler.beginTask('a')
  expect(await sampler.take()).toBeUndefined()
  sampler.endTask()
  sampler.beginTask('a')
  vi.advanceTimersByTime(WAIT_MS_MIN)
  expect(await sampler.take()).toEqual({
    sampledMs: 400,
    functions: [{ name: 'token', file: 'words.ts', line: 8, ms: 300 }],
  })
  sampler.endTask()
  expect(calls).toEqual(['arm'])
  sampler.beginTask('b')
  expect(await sampler.take()).toBeUndefined()
  sampler.endTask()
  vi.runAllTimers()
  expect(calls).toEqual(['arm', 'arm', 'disarm'])
})

test('a profile that cannot be read does not fail the task', async () => {
  const { sampler } = samplerOf(profileOf('token', 'file:///a%2Fb.ts'))
  sampler.beginTask('a')
  vi.advanceTimersByTime(WAIT_MS_MIN)
  expect(await sampler.take()).toBeUndefined()
})

test('samples fit their schema, with long names and with many functions', () => {
  const tasks = Array.from({ length: 20 }, (_, at) => samplesOf(profileOf(`${at}`.padEnd(500, 'x'))))
  const sum = tasks.reduce(addSamples)
  expect(stageSamples.parse(sum)).toMatchObject({ sampledMs: 8_000 })
})

test('only notable shares of enough samples are named, and only a half is clear', () => {
  const samples = samplesOf(profileOf())
  const place = 'words.ts:8 (token)'
  expect(sampledLines(addSamples(samples, samples))).toEqual({
    lines: [{ place, percent: 75 }],
    isClear: true,
  })
  expect(sampledLines({ ...samples, sampledMs: 1_000 })).toEqual({
    lines: [{ place, percent: 30 }],
    isClear: false,
  })
  expect(sampledLines({ ...samples, sampledMs: 10_000 })).toEqual({ lines: [], isClear: false })
  expect(sampledLines({ ...samples, sampledMs: 100 })).toBeUndefined()
})
