import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { pack, unpack } from '../../../../src/base/index.ts'
import { directoriesOf, reconcileRuns } from '../../../../src/node/jobs/runs/reconcile-runs.ts'
import { ReplicatedState } from '../../../../src/node/log/replicated-state.machine.ts'
import { attemptNumber, openAttempt } from '../../../../src/node/log/runs/run-state.ts'
import { runsCommand } from '../../../../src/node/log/runs/runs-command.ts'
import { Runs } from '../../../../src/node/log/runs/runs.machine.ts'
import { RUN_LIMITS } from '../../../../src/node/run-config.ts'

const MINUTE = 60_000
const EVERY_MINUTE = { cron: '* * * * *', timeZone: 'UTC' }

/** The replicated state, the leader's view of it, and simulated peers. */
class World {
  version = { logged: 4 }
  runs = new Runs(this.version, () => true)
  stopped = new Set()
  temporary = new Set()
  outdated = new Set()
  nowMs = 0
  up = new Set(['a', 'b'])
  jobs: string[] = []
  #ids = 0

  newId = () => `${String(++this.#ids).padStart(12, '0')}/0`
  program = (retries = 0) => ({ id: this.newId(), file: 'job.ts', retries, memoryBytes: 1 })

  apply(command) {
    const result = this.runs.apply(runsCommand.parse(command), { timeMs: this.nowMs, index: 0, term: 1 })
    this.runs.assertInvariants()
    return result.ok ? 'ok' : result.error.code
  }

  view() {
    const { nowMs, jobs } = this
    const [runs, schedules] = [this.runs.list(), this.runs.schedules()]
    const peers = { candidates: () => [...this.up], isUp: peer => this.up.has(peer) }
    const upgrade = {
      hasStopped: peer => this.stopped.has(peer),
      isTemporary: peer => this.temporary.has(peer),
      isOutdated: peer => this.outdated.has(peer),
    }
    return { nowMs, runs, schedules, jobs, ...peers, ...upgrade, newRunId: this.newId }
  }

  proposals = () => reconcileRuns(this.view()).flatMap(effect => effect.command ?? [])

  settle() {
    for (let due = this.proposals(); due.length > 0; due = this.proposals())
      for (const command of due) expect(this.apply(command)).toBe('ok')
  }

  submit({ retries = 0, name = 'job.ts', type = 'submit' } = {}) {
    const jobId = this.newId()
    expect(this.apply({ type, jobId, name, program: this.program(retries) })).toBe('ok')
    this.settle()
    return this.runs.get(jobId)
  }

  schedule(times = EVERY_MINUTE) {
    const nextMs = (Math.floor(this.nowMs / MINUTE) + 1) * MINUTE
    this.apply({ type: 'schedule', name: 's', program: this.program(), ...times, nextMs })
  }

  end(run, outcome) {
    this.apply({
      type: 'end',
      jobId: run.jobId,
      attempt: attemptNumber(run),
      end: { outcome, reason: 'why' },
    })
    this.settle()
  }

  at(minutes) {
    this.nowMs = minutes * MINUTE
    this.settle()
  }
}

const idOf = ({ jobId }, attempt) => `${jobId.slice(0, 12)}r${attempt}sx/1`

test('a lost run restarts on another peer a bounded number of times, and only its current attempt may write', () => {
  const world = new World()
  const run = world.submit()
  world.up.delete('a')
  world.settle()
  expect(run.attempts.map(({ peer }) => peer)).toEqual(['a', 'b'])
  expect([1, 2, 3].map(attempt => world.runs.fence(idOf(run, attempt))?.code)).toEqual([
    'RUN_FENCED',
    undefined,
    'RUN_FENCED',
  ])
  expect(world.apply({ type: 'end', jobId: run.jobId, attempt: 1, end: { outcome: 'done' } })).toBe(
    'RUN_FENCED',
  )
  while (run.status === 'running') world.end(run, 'lost')
  expect(run).toMatchObject({ status: 'failed', reason: 'it was interrupted 11 times; the last time, why' })
  expect(world.runs.fence('1f0c9a2b3d4e/1')).toBeUndefined()
})

/** Stores the records of a loop in the latest attempt. Its first one acquires the checkpoint. */
function storeRecords(world, run, count, to = '/tables/.checkpoints/c/1') {
  const writer = idOf(run, attemptNumber(run))
  for (let n = 0; n < count; n++) world.runs.noteRename(writer, { from: `/.results/${writer}/record`, to })
}

test('a run that advances a checkpoint outlives any number of interruptions and failures, in bounded state', () => {
  const world = new World()
  const run = world.submit({ retries: 1 })
  for (let n = 1; n < 2_000; n++) {
    storeRecords(world, run, 2)
    world.end(run, n % 2 === 0 ? 'lost' : 'failed')
    world.nowMs += RUN_LIMITS.retryMs
    world.settle()
  }
  expect(run).toMatchObject({ status: 'running', earlierAttempts: 2_000 - RUN_LIMITS.attemptsMax })
  world.runs.restore(unpack(pack(world.runs.snapshot())))
  expect(world.runs.list()).toEqual([run])
  const codes = [RUN_LIMITS.attemptsMax, 1_999, 2_000].map(n => world.runs.fence(idOf(run, n))?.code)
  expect(codes).toEqual(['RUN_FENCED', 'RUN_FENCED', undefined])
  world.jobs = [idOf(run, 1_999), idOf(run, 2_000)]
  expect(reconcileRuns(world.view()).map(({ jobId }) => jobId)).toEqual([idOf(run, 1_999)])
})

test('advancing a checkpoint renews the restarts of a scheduled run, but not its retries', () => {
  const world = new World()
  const times = { ...EVERY_MINUTE, nextMs: MINUTE }
  world.apply({ type: 'schedule', name: 's', program: world.program(1), ...times })
  world.at(1)
  const [run] = world.runs.list()
  for (const outcome of ['failed', ...Array(20).fill('lost'), 'failed']) {
    expect(run.status).toBe('running')
    storeRecords(world, run, 2)
    world.end(run, outcome)
    world.nowMs += RUN_LIMITS.retryMs
    world.settle()
  }
  expect(run.status).toBe('failed')
})

test('the log takes the renames of an attempt into a checkpoint as progress', () => {
  const [state, world] = [new ReplicatedState(), new World()]
  world.runs = state.runs
  let index = 0
  const apply = (part, command) =>
    expect(state.apply({ part, command }, { timeMs: 0, index: ++index, term: 1 }).ok).toBe(true)
  apply('mesh', { type: 'raise-version', version: 4, program: '0.5.0' })
  const run = world.submit()
  world.end(run, 'lost')
  apply('dht', { type: 'mkdir', path: '/tables/.checkpoints/c', parents: true })
  const counts = [1, 2].map(seq => {
    apply('dht', { type: 'mkdir', path: '/staged', parents: false })
    const session = { clientId: idOf(run, 2), seq }
    apply('dht', {
      type: 'rename',
      from: '/staged',
      to: `/tables/.checkpoints/c/${seq}`,
      overwrite: false,
      session,
    })
    return run.counted.lost
  })
  expect(counts).toEqual([1, 0])
})

test('a stored log of mesh version 3 is replayed by the rules of that version', () => {
  const state = new ReplicatedState()
  state.version.apply({ type: 'raise-version', version: 3, program: '0.4.0' })
  const world = new World()
  world.runs = state.runs
  const run = world.submit()
  world.end(run, 'lost')
  expect(run).not.toHaveProperty('counted')
})

const lastLong = world => (world.nowMs += RUN_LIMITS.steadyMs)

test.each([
  ['only acquires its checkpoint', 4, (world, run) => storeRecords(world, run, 1), 11],
  ['renames other files', 4, (world, run) => storeRecords(world, run, 2, '/tables/t/1'), 11],
  ['lasts long', 4, lastLong, 30],
  ['lasts long in a log of 0.4.0', 3, lastLong, 11],
  ['advances a checkpoint in a log of 0.4.0', 3, (world, run) => storeRecords(world, run, 2), 11],
])('the limit of interruptions for a run that %s', (_, version, work, attempts) => {
  const world = new World()
  world.version.logged = version
  const run = world.submit()
  while (run.status === 'running' && attemptNumber(run) < 30) {
    work(world, run)
    world.end(run, 'lost')
  }
  expect(attemptNumber(run)).toBe(attempts)
  expect('counted' in run || 'stagedPath' in run).toBe(version === 4)
})

test('lasting long renews neither the retries of a run nor the restarts of a scheduled one', () => {
  const world = new World()
  world.schedule()
  world.at(1)
  world.apply({ type: 'pause', name: 's' })
  const [scheduled, failing] = [world.runs.list()[0], world.submit({ retries: 2 })]
  for (let n = 1; n <= 11; n++) {
    world.at(n * 60)
    world.end(scheduled, 'lost')
    world.end(failing, 'failed')
  }
  expect([scheduled.status, failing.status, attemptNumber(failing)]).toEqual(['failed', 'failed', 3])
})

test('planned stops do not count, whether the peer is marked down or restarts first', () => {
  const world = new World()
  const run = world.submit()
  for (let attempt = 1; attempt <= 64; attempt++) {
    const { peer } = openAttempt(run)
    const begin = token => world.apply({ type: 'begin', jobId: run.jobId, attempt, token })
    begin('before')
    world.stopped.add(peer)
    if (attempt % 2 === 0) world.up.delete(peer)
    world.settle()
    world.stopped.delete(peer)
    world.up.add(peer)
    begin('after')
    world.settle()
  }
  expect([run.status, attemptNumber(run), run.counted.lost]).toEqual(['running', 65, 0])
})

test('a temporary peer hosts a run only if no other peer can', () => {
  const world = new World()
  world.temporary.add('a')
  const hosts = Array.from(
    { length: RUN_LIMITS.perPeerMax * world.up.size },
    (_, at) => world.submit({ name: `${at}.ts` }).attempts[0].peer,
  )
  expect(hosts.indexOf('a')).toBe(RUN_LIMITS.perPeerMax * (world.up.size - 1))
})

test('during an upgrade, a run prefers a peer that is upgraded to one that it has not tried', () => {
  const world = new World()
  world.outdated.add('a')
  const run = world.submit()
  world.end(run, 'lost')
  expect(run.attempts.map(({ peer }) => peer)).toEqual(['b', 'b'])
})

test('an attempt is marked lost if its peer begins it again with a new token, as after a restart', () => {
  const world = new World()
  const { jobId, attempts } = world.submit()
  const begin = token => world.apply({ type: 'begin', jobId, attempt: 1, token })
  expect([begin('x'), begin('x'), begin('y')]).toEqual(['ok', 'ok', 'RUN_FENCED'])
  expect(attempts[0].end).toMatchObject({ outcome: 'lost' })
})

test('a failure ends a run unless it has retries left, which back off exponentially', () => {
  const world = new World()
  const [plain, patient] = [world.submit(), world.submit({ retries: 2 })]
  world.end(plain, 'failed')
  expect(plain).toMatchObject({ status: 'failed', reason: 'why' })
  for (const pauseMs of [5_000, 10_000]) {
    world.end(patient, 'failed')
    world.nowMs += pauseMs - 1
    expect(world.proposals()).toEqual([])
    world.nowMs += 1
    world.settle()
  }
  world.end(patient, 'failed')
  expect([patient.status, patient.attempts.length]).toEqual(['failed', 3])
})

test('runs queue in order above the per-peer limit, and are rejected above the mesh limit', () => {
  const world = new World()
  const runs = Array.from({ length: 10 }, () => world.submit())
  expect(runs.map(run => openAttempt(run)?.peer ?? '-').join('')).toBe('abababab--')
  world.end(runs[1], 'done')
  expect(runs.slice(8).map(run => openAttempt(run)?.peer)).toEqual(['b', undefined])
  const submit = () =>
    world.apply({ type: 'submit', jobId: world.newId(), name: 'x', program: world.program() })
  for (let open = 9; open < RUN_LIMITS.openMax; open++) submit()
  expect(submit()).toBe('BUSY')
})

test('runs of a schedule do not overlap, and only the latest missed time is caught up', () => {
  const world = new World()
  world.schedule()
  world.at(1)
  world.at(4.5)
  expect(world.apply({ type: 'trigger', name: 's', jobId: world.newId() })).toBe('ALREADY_EXISTS')
  world.end(world.runs.list()[0], 'done')
  expect(world.runs.list().map(({ scheduledMs }) => scheduledMs / MINUTE)).toEqual([1, 4])
  expect(world.runs.schedules()).toMatchObject([{ missed: 2, nextMs: 5 * MINUTE, last: { status: 'done' } }])
})

test('a backfill waits for the regular run that is due, and does not overlap another', () => {
  const world = new World()
  world.at(10)
  world.schedule()
  const backfill = minute =>
    world.apply({ type: 'backfill', name: 's', jobId: world.newId(), dueMs: minute * MINUTE })
  expect([backfill(1), backfill(2)]).toEqual(['ok', 'ALREADY_EXISTS'])
  world.at(11)
  world.apply({ type: 'cancel', jobId: world.runs.list()[0].jobId, reason: '' })
  expect(backfill(2)).toBe('ALREADY_EXISTS')
  world.settle()
  expect(world.runs.list().map(({ scheduledMs }) => scheduledMs / MINUTE)).toEqual([1, 11])
  expect(world.runs.schedules()[0].missed).toBe(0)
})

test('only a successful backfill of the same time replaces a failed last run', () => {
  const world = new World()
  world.at(10)
  world.schedule()
  world.at(11)
  world.end(world.runs.list()[0], 'failed')
  const afterBackfill = (minute, outcome) => {
    world.apply({ type: 'backfill', name: 's', jobId: world.newId(), dueMs: minute * MINUTE })
    world.settle()
    world.end(world.runs.list().at(-1), outcome)
    const [{ last, succeededMs }] = world.runs.schedules()
    return [last.status, succeededMs]
  }
  expect(afterBackfill(5, 'done')).toEqual(['failed', undefined])
  expect(afterBackfill(11, 'cancelled')).toEqual(['failed', undefined])
  expect(afterBackfill(11, 'done')).toEqual(['done', 11 * MINUTE])
})

test("replacing a schedule's program preserves its pause and due time, and the old program while it runs", () => {
  const world = new World()
  world.schedule()
  world.at(1)
  const [run] = world.runs.list()
  world.nowMs = 2.5 * MINUTE
  world.schedule()
  expect(world.runs.schedules()[0].nextMs).toBe(2 * MINUTE)
  const isOldClaimed = () =>
    directoriesOf(world.view()).claimed.some(path => path.includes(run.program.id.slice(0, 12)))
  expect(isOldClaimed()).toBe(true)
  world.apply({ type: 'pause', name: 's' })
  world.schedule({ cron: '*/2 * * * *', timeZone: 'UTC' })
  world.end(run, 'done')
  world.at(10)
  expect([world.runs.list().length, isOldClaimed()]).toEqual([1, false])
  expect(world.apply({ type: 'submit', jobId: world.newId(), name: 's', program: world.program() })).toBe(
    'CONFIG_INVALID',
  )
})

test('a replacement fences the old run, waits for its jobs, and has no effect when repeated', () => {
  const world = new World()
  const other = world.submit({ name: 'other' })
  const old = world.submit({ type: 'replace' })
  world.jobs = [idOf(old, 1)]
  const second = world.submit({ type: 'replace' })
  const third = world.submit({ type: 'replace' })
  expect(world.apply({ ...second, type: 'replace' })).toBe('ok')
  expect(world.runs.list().filter(({ status }) => status === 'running')).toEqual([other, third])
  expect(world.runs.fence(idOf(old, 1))?.code).toBe('RUN_FENCED')
  expect(third.attempts).toEqual([])
  world.jobs = []
  world.settle()
  expect(third.attempts).toHaveLength(1)
})

test('a replacement that is refused ends no run, and a full mesh does not refuse one', () => {
  const world = new World()
  const apply = (type, name) => world.apply({ type, name, jobId: world.newId(), program: world.program() })
  for (const name of ['s', 'single', ...Array(RUN_LIMITS.openMax - 2).fill('shared')]) apply('submit', name)
  world.schedule()
  expect(['s', 'shared', 'new'].map(name => apply('replace', name))).toEqual([
    'CONFIG_INVALID',
    'CONFIG_INVALID',
    'BUSY',
  ])
  expect(world.runs.list().filter(({ status }) => status !== 'running')).toEqual([])
  expect(apply('replace', 'single')).toBe('ok')
})

test('a run records no checkpoint while peers of 0.5.0 apply the same log', () => {
  const world = new World()
  const run = world.submit()
  storeRecords(world, run, 1)
  expect(run).not.toHaveProperty('checkpoints')
  world.version.logged = 5
  storeRecords(world, run, 1)
  expect(run.checkpoints).toEqual(['c'])
})

test('a failed stream is remembered through a snapshot and any number of later failures', () => {
  const world = new World()
  world.version.logged = 5
  const run = world.submit()
  storeRecords(world, run, 1)
  world.end(run, 'failed')
  world.runs.restore(unpack(pack(world.runs.snapshot())))
  for (let n = 0; n < RUN_LIMITS.historyMax + 5; n++) world.end(world.submit(), 'failed')
  expect(world.runs.failedStreams()).toEqual([{ name: 'c', jobId: run.jobId, endedMs: 0 }])
})

test.each([4, 5])('a frequently run program does not evict a rarely run one, in mesh version %i', version => {
  const world = new World()
  world.version.logged = version
  const failed = world.submit()
  world.end(failed, 'failed')
  world.end(world.submit({ name: 'nightly' }), 'done')
  for (let n = 0; n < RUN_LIMITS.historyMax + 5; n++) world.end(world.submit(), 'done')
  expect(world.runs.list()).toHaveLength(RUN_LIMITS.historyMax)
  expect(world.runs.list().map(({ name }) => name)).toContain('nightly')
  expect(world.runs.list().includes(failed)).toBe(version === 5)
})

test('jobs of a lost or cancelled attempt are cancelled, but those of a completed run continue', () => {
  const world = new World()
  const [restarted, cancelled] = [world.submit(), world.submit()]
  world.end(restarted, 'lost')
  world.end(restarted, 'done')
  world.apply({ type: 'cancel', jobId: cancelled.jobId, reason: '' })
  world.jobs = [idOf(restarted, 1), idOf(restarted, 2), idOf(cancelled, 1), '1f0c9a2b3d4e/1']
  expect(reconcileRuns(world.view()).map(({ jobId }) => jobId)).toEqual([
    idOf(restarted, 1),
    idOf(cancelled, 1),
  ])
})

test('the next attempt waits until the jobs of the previous one are cancelled, and holds up no other run', () => {
  const world = new World()
  const run = world.submit()
  world.jobs = [idOf(run, 1)]
  world.end(run, 'lost')
  expect([run, world.submit()].map(({ attempts }) => attempts.length)).toEqual([1, 1])
  world.jobs = []
  world.settle()
  expect(run.attempts).toHaveLength(2)
})

test('each due time starts at most one run, even with late or duplicate proposals from old leaders', async () => {
  const kinds = fc.constantFrom(
    'time',
    'look',
    'look',
    'commit',
    'commit',
    'end',
    'peer',
    'restore',
    'replace',
  )
  await fc.assert(
    fc.property(fc.array(fc.tuple(kinds, fc.nat(99)), { minLength: 30, maxLength: 80 }), steps => {
      const world = new World()
      const proposed = []
      world.schedule()
      for (const [kind, n] of steps) {
        const open = world.runs.list().find(run => openAttempt(run) !== undefined)
        if (kind === 'time') world.nowMs += n * 2_000
        if (kind === 'look') proposed.push(...world.proposals())
        if (kind === 'commit' && proposed.length > 0) world.apply(proposed.at(-1 - (n % proposed.length)))
        if (kind === 'end' && open !== undefined) world.end(open, ['done', 'failed', 'lost'][n % 3])
        if (kind === 'peer' && !world.up.delete('a')) world.up.add('a')
        if (kind === 'restore') world.runs.restore(unpack(pack(world.runs.snapshot())))
        if (kind === 'replace') world.schedule()
      }
      const finishAll = () => {
        world.settle()
        for (const run of world.runs.list()) if (run.status === 'running') world.end(run, 'done')
      }
      finishAll()
      finishAll()
      const times = world.runs.list().map(({ scheduledMs }) => scheduledMs)
      expect(times).toEqual([...new Set(times)].sort((a, b) => a - b))
      expect(times.length + world.runs.schedules()[0].missed).toBe(Math.floor(world.nowMs / MINUTE))
    }),
    { numRuns: 40 },
  )
})
