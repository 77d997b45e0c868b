import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { DETACHED, JOBS } from '../../../../src/rdd/config.ts'
import { jobsCommand } from '../../../../src/rdd/scheduler/jobs-command.ts'
import { Jobs, type JobsCommand } from '../../../../src/rdd/scheduler/jobs.machine.ts'
import { ShuffleGate, type TaskCommand } from '../../../../src/rdd/scheduler/shuffle-gate.machine.ts'

const TTL_MS = 100
const at = (timeMs: number, term = 1) => ({ index: 1, term, timeMs })

function save(jobId: string, ttl: { ttlMs?: number } = { ttlMs: TTL_MS }): JobsCommand {
  const output = { kind: 'files', path: '/out', overwrite: false, ...ttl } as const
  const detached = { partitions: 2, suffix: '', output }
  return { type: 'detach', job: { jobId, name: 'n', requester: 'c', relay: 'r', planHash: 'h', detached } }
}

function end(status: 'done' | 'failed' | 'cancelled', run = 0, jobId = 'a/1'): JobsCommand {
  return { type: 'jobs', changes: [{ type: 'job-end', jobId, status, run }] }
}

function resume(run = 0, startsOver = false): JobsCommand {
  return { type: 'resume', jobId: 'a/1', run, startsOver }
}

function read(version: number, { run = 0, term = 1, writesParts = true } = {}): JobsCommand {
  return { type: 'read-shuffles', jobId: 'a/1', run, term, shuffles: [{ node: 1, version }], writesParts }
}

const EXPIRE: JobsCommand = { type: 'jobs', changes: [{ type: 'result-gone', jobId: 'a/1', taken: false }] }

function after(...commands: JobsCommand[]): Jobs {
  const jobs = new Jobs()
  for (const command of commands) jobs.apply(jobsCommand.parse(command), at(0))
  jobs.assertInvariants()
  return jobs
}

test('a repeated resume is applied once, and a late job-end from an earlier run is ignored', () => {
  const jobs = after(save('a/1'), end('failed'), resume(), resume(), end('failed'))
  expect(jobs.get('a/1')).toMatchObject({ status: 'running', run: 1 })
  jobs.apply(end('failed', 1), at(50))
  expect(jobs.apply(resume(), at(60))).toEqual({ ok: true })
  expect(jobs.get('a/1')).toMatchObject({ status: 'failed', run: 1, keptUntilMs: 50 + TTL_MS })
})

test('a cancellation takes precedence over a resume, in either order', () => {
  expect(after(save('a/1'), end('failed'), resume(), end('cancelled')).get('a/1')?.status).toBe('cancelled')
  const refused = after(save('a/1'), end('failed'), end('cancelled')).apply(resume(), at(1))
  expect(refused).toMatchObject({ error: { code: 'RESUME_REFUSED' } })
})

test('a failed save submitted by 0.2.0 retains nothing and cannot be resumed', () => {
  const jobs = after(save('a/1', {}), end('failed'))
  expect(jobs.get('a/1')).not.toHaveProperty('keptUntilMs')
  expect(jobs.apply(resume(), at(1))).toMatchObject({
    error: { message: expect.stringContaining('0.2.0') as string },
  })
})

test('a save whose parts may mix two versions of a shuffle can only be resumed from scratch', () => {
  const failure = { type: 'job-end', jobId: 'a/1', status: 'failed', hasMixedParts: true } as const
  const jobs = after(save('a/1'), read(1), { type: 'jobs', changes: [failure] })
  expect(jobs.apply(resume(), at(1))).toMatchObject({ error: { code: 'RESUME_REFUSED' } })
  expect(jobs.apply(resume(0, true), at(2))).toEqual({ ok: true })
  expect(jobs.get('a/1')).not.toHaveProperty('hasMixedParts')
})

test('mesh downtime does not count towards the TTL of a failed save', () => {
  const jobs = after(save('a/1'), end('failed'))
  for (const timeMs of [0, 30]) jobs.apply({ type: 'age-results' }, at(timeMs))
  jobs.apply({ type: 'age-results' }, at(10_000, 2))
  jobs.apply(EXPIRE, at(10_069, 2))
  expect(jobs.get('a/1')?.keptUntilMs).toBe(10_070)
  jobs.apply(EXPIRE, at(10_070, 2))
  expect(jobs.apply(resume(), at(10_071, 2))).toMatchObject({ error: { code: 'RESUME_REFUSED' } })
})

test('the BUSY error at jobsMax reports how many of the jobs are failed saves', () => {
  const jobs = after(
    ...Array.from({ length: DETACHED.jobsMax }, (_, n) => save(`${n}/1`)),
    end('failed', 0, '7/1'),
  )
  expect(jobs.apply(save('a/1'), at(1))).toMatchObject({
    error: { code: 'BUSY', message: expect.stringContaining('1 of them are failed saves') as string },
  })
  jobs.apply(end('cancelled', 0, '7/1'), at(2))
  expect(jobs.apply(save('a/1'), at(3))).toEqual({ ok: true })
})

test('a save that finishes after historyMax later jobs is still listed', () => {
  const later = Array.from({ length: JOBS.historyMax }, (_, n) => [save(`${n}/1`), end('done', 0, `${n}/1`)])
  const jobs = after(save('a/1'), end('failed'), ...later.flat(), resume())
  jobs.apply(end('done', 1), at(9))
  jobs.assertInvariants()
  expect([jobs.get('a/1')?.status, jobs.get('0/1')]).toEqual(['done', undefined])
})

test('a shuffle that changes before any part is written costs a new run only after a leader change', () => {
  const early = { writesParts: false }
  const jobs = after(save('a/1'), read(1, early), read(2, early))
  expect(jobs.get('a/1')?.run).toBeUndefined()
  expect(jobs.apply(read(2, early), at(1, 2))).toMatchObject({ error: { code: 'STALE_LEADER' } })
  jobs.apply(read(2, { ...early, term: 2 }), at(1, 2))
  expect(jobs.get('a/1')).toMatchObject({ status: 'running', run: 1 })
})

test('for any log, all tasks that write to one directory read one shuffle version, also across snapshots', async () => {
  const small = fc.nat(2)
  const step = fc.record({ kind: fc.nat(9), run: fc.nat(4), version: small, flag: fc.boolean() })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60, size: 'max' }), steps => {
      let jobs = after(save('a/1'))
      let term = 1
      const written = new Map<number | undefined, number>()
      for (const [timeMs, { kind, run: late, version, flag }] of steps.entries()) {
        const run = Math.max(0, (jobs.get('a/1')?.run ?? 0) - (late === 0 ? 1 : 0))
        if (kind === 0) {
          term += 1
          const snapshot = structuredClone(jobs.snapshot())
          jobs = new Jobs()
          jobs.restore(snapshot)
        }
        const command =
          kind === 1
            ? end('failed', run)
            : kind < 4
              ? resume(run, flag)
              : read(version, { run, term, writesParts: flag })
        const { ok } = jobs.apply(command, at(timeMs, term))
        jobs.assertInvariants()
        const { partsRun, run: current = 0 } = jobs.get('a/1') ?? {}
        if (command.type !== 'read-shuffles' || !flag || !ok || current !== run) continue
        expect(version).toBe(written.get(partsRun) ?? version)
        written.set(partsRun, version)
      }
    }),
  )
})

test('ShuffleGate logs each version once, preserves command order, and drops commands for a lost executor', () => {
  const launch = (peer: string, version: number): TaskCommand => ({
    type: 'run-tasks',
    peer,
    jobId: 'a/1',
    stage: { id: 1, root: 1, sink: { kind: 'result' }, partitions: [0], parents: [0], reads: [1] },
    shuffles: [{ node: 1, shuffle: 'a/s', peers: [], version }],
    tasks: [],
  })
  const ask = (version: number) => ({
    type: 'ask-log',
    reads: { shuffles: [{ node: 1, version }], writesParts: true },
  })
  const cancel: TaskCommand = { type: 'cancel-tasks', peer: 'p', jobId: 'a/1', ids: [] }
  const gate = new ShuffleGate()
  expect(gate.step(launch('p', 7))).toEqual([ask(7)])
  for (const event of [launch('q', 7), cancel, launch('p', 8), { type: 'executor-gone', peer: 'q' } as const])
    expect(gate.step(event)).toEqual([])
  expect(gate.step({ type: 'admitted' })).toEqual([launch('p', 7), cancel, ask(8)])
  expect(gate.step({ type: 'admitted' })).toEqual([launch('p', 8)])
  expect(gate.step(launch('q', 8))).toEqual([launch('q', 8)])
  gate.assertInvariants()
})
