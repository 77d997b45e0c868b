import { setImmediate } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { asFileId, ShoalError, silentLogger, toWire, type FileId } from '../../../../src/base/index.ts'
import { Namespace, type NamespaceCommand, type NamespaceResult } from '../../../../src/dht/index.ts'
import { DETACHED_DRIVER } from '../../../../src/node/config.ts'
import { DetachedDriver } from '../../../../src/node/jobs/detached/detached-driver.ts'
import {
  Jobs,
  partName,
  partsDirectory,
  type DetachedOutput,
  type JobsCommand,
  type JobsResult,
} from '../../../../src/rdd/index.ts'

/** The tests wait for event loop turns, not for timers. The timeout is generous for busy machines. */
const WAIT = { timeout: 20_000 }

const FILES: DetachedOutput = { kind: 'files', path: '/out', overwrite: false }
const LOST = new ShoalError('UNKNOWN_OUTCOME', { what: 'the leader died' })

/** The real replicated state, with simulated leader changes. */
class World {
  readonly jobs = new Jobs()
  readonly namespace = new Namespace({ slotCount: 16 })
  readonly taken: { jobId: string; done: number[] }[] = []
  readonly accepted: number[][] = []
  readonly renewed: string[][] = []
  readonly forgotten: string[] = []
  epochMs = 1_000
  hasFormerSql = false
  /** Executed, but the reply is lost, as when the leader dies at that moment. */
  loses: (what: string) => boolean = () => false
  /** Not executed, as when there is no leader. */
  refuses: (what: string) => boolean = () => false
  /** Applies entries that are committed, but not applied yet. */
  catchUp: () => void = () => {}
  /** Outputs that log entries made visible. */
  commits = 0
  #index = 0
  #files = 0
  readonly #keepers: DetachedDriver[] = []

  apply(command: NamespaceCommand): NamespaceResult {
    const result = this.namespace.apply(command, { index: ++this.#index, term: 1, timeMs: this.epochMs })
    this.namespace.assertInvariants()
    return result
  }

  record(command: JobsCommand): JobsResult {
    const result = this.jobs.apply(command, {
      index: ++this.#index,
      term: this.#keepers.length,
      timeMs: this.epochMs,
    })
    this.jobs.assertInvariants()
    return result
  }

  newId(): FileId {
    return asFileId((++this.#files).toString(16).padStart(32, '0'))
  }

  put(path: string): void {
    const fileId = this.newId()
    this.apply({ type: 'begin-file', path, fileId, leaseMs: 1_000 })
    const result = this.apply({ type: 'commit-file', fileId, blockCount: 0 })
    expect(result.ok).toBe(true)
  }

  /** Creates the job's directory as a client does, with or without the plan. */
  prepare(jobId: string, plan = true): void {
    this.apply({ type: 'mkdir', path: partsDirectory({ jobId }), parents: true })
    if (plan) this.put(partsDirectory({ jobId }).replace(/out$/, 'plan'))
  }

  detach(jobId: string, output = FILES, partitions = 2): void {
    const detached = { partitions, suffix: '', output }
    const result = this.record({
      type: 'detach',
      job: { jobId, name: 'n', requester: 'c', relay: 'r', planHash: 'h', detached },
    })
    expect(result).toEqual({ ok: true })
  }

  finishPart(jobId: string, partition: number): void {
    this.put(`${partsDirectory({ jobId })}/${partName(partition, '')}`)
  }

  /** Starts the driver of a new leader. */
  driver(): DetachedDriver {
    const ask = async <T>(what: string, answer: () => T): Promise<T> => {
      await Promise.resolve()
      if (this.refuses(what)) throw new ShoalError('NO_QUORUM', { term: 1, voters: [] })
      const result = answer()
      if (this.loses(what)) throw LOST
      return result
    }
    const driver = new DetachedDriver(
      {
        jobs: () => this.jobs.list(),
        exists: path => this.namespace.exists(path),
        list: path => (this.namespace.exists(path) ? this.namespace.list(path) : undefined),
        read: path =>
          ask('read', () => {
            if (!this.namespace.exists(path)) throw new ShoalError('NOT_FOUND', { path })
            return new Uint8Array(1)
          }),
        record: command => ask(command.type, () => this.record(command)),
        commitOutput: output =>
          ask('commit', () => {
            const before = this.namespace.exists(output.path) ? this.namespace.stat(output.path) : undefined
            const result = this.apply({ type: 'commit-output', parts: [], ...output })
            if (result.ok && before === undefined) this.commits += 1
            return result.ok ? undefined : result.error
          }),
        readBarrier: () => ask('barrier', () => this.catchUp()),
        mkdir: path => ask('mkdir', () => void this.apply({ type: 'mkdir', path, parents: true })),
        remove: path => ask('remove', () => void this.apply({ type: 'rm', path, recursive: true })),
        epochMs: () => this.epochMs,
        log: silentLogger,
      },
      {
        adopt: ({ jobId }, _plan, done) => {
          this.taken.push({ jobId, done: [...done] })
          if (done.length === 2) driver.completed(jobId, { tasks: 2, retried: 0 })
          return this.hasFormerSql
        },
        accept: (_jobId, partitions) => this.accepted.push([...partitions]),
        forget: jobId => this.forgotten.push(jobId),
        renew: jobIds => this.renewed.push([...jobIds]),
      },
    )
    this.#keepers.push(driver)
    return driver
  }

  stop(): void {
    for (const driver of this.#keepers) driver.stop()
  }
}

let world: World

beforeEach(() => {
  world = new World()
})

afterEach(() => {
  world.stop()
})

async function statusIs(jobId: string, status: string): Promise<void> {
  await vi.waitFor(() => expect(world.jobs.get(jobId)?.status).toBe(status), WAIT)
}

describe('a detached job', () => {
  test('is adopted with its durable parts, and later parts count even if no executor reports them', async () => {
    world.prepare('a/1')
    world.finishPart('a/1', 1)
    world.detach('a/1')
    const driver = world.driver()
    driver.reconcile()
    await vi.waitFor(() => expect(world.taken).toEqual([{ jobId: 'a/1', done: [1] }]), WAIT)
    world.finishPart('a/1', 0)
    driver.onFile(`${partsDirectory({ jobId: 'a/1' })}/part-00000`)
    driver.onFile('/somewhere/part-00000')
    driver.tick(0)
    // The executor gets a moment to report the part with its metrics.
    expect(world.accepted).toEqual([])
    driver.tick(500)
    expect(world.accepted).toEqual([[0, 1]])
    expect(world.renewed).toEqual([['a/1']])
  })

  test('with SQL of DuckDB 1.5 starts over without its parts when a shuffle changes, but only once', async () => {
    world.hasFormerSql = true
    world.prepare('a/1')
    world.finishPart('a/1', 1)
    world.detach('a/1')
    const driver = world.driver()
    const reads = (version: number) => ({ shuffles: [{ node: 1, version }], writesParts: true })
    driver.reconcile()
    await vi.waitFor(() => expect(world.taken).toHaveLength(1), WAIT)
    expect(await driver.admit('a/1', 1, reads(15))).toBe(true)
    // The log refuses the entry until all peers are upgraded.
    let refusals = 0
    world.refuses = what => what === 'start-over' && refusals++ === 0
    expect(await driver.admit('a/1', 1, reads(20))).toBe(false)
    await vi.waitFor(() => expect(world.taken.map(({ done }) => done)).toEqual([[1], []]), WAIT)
    expect(await driver.admit('a_1/1', 1, reads(20))).toBe(true)

    expect(await driver.admit('a_1/1', 1, reads(21))).toBe(false)
    await statusIs('a/1', 'failed')
  })

  test.each(['commit', 'jobs', 'both'])(
    'commits its output once and reruns no task if the leader dies as the job ends (%s)',
    async moment => {
      world.prepare('a/1')
      world.finishPart('a/1', 0)
      world.finishPart('a/1', 1)
      world.detach('a/1')
      let lost = 0
      const first = world.driver()
      world.loses = what => {
        if (moment === 'both' ? what === 'read' : what !== moment) return false
        lost += 1
        first.stop()
        return true
      }
      first.reconcile()
      await vi.waitFor(() => expect(lost).toBe(1), WAIT)
      world.loses = () => false
      if (moment === 'commit') expect(world.namespace.exists('/out/_SUCCESS')).toBe(true)
      world.driver().reconcile()
      await statusIs('a/1', 'done')
      expect(world.commits).toBe(1)
      expect(world.namespace.list('/out').map(({ name }) => name)).toEqual([
        '_SUCCESS',
        'part-00000',
        'part-00001',
      ])
      expect(world.taken.filter(({ done }) => done.length < 2)).toEqual([])
      await vi.waitFor(() => expect(world.namespace.list('/.jobs')).toEqual([]), WAIT)
    },
  )

  test('fails if its output path was created in the meantime, and leaves that path unchanged', async () => {
    world.prepare('a/1')
    world.finishPart('a/1', 0)
    world.finishPart('a/1', 1)
    world.detach('a/1')
    world.apply({ type: 'mkdir', path: '/out' })
    world.driver().reconcile()
    await statusIs('a/1', 'failed')
    expect(world.jobs.get('a/1')).toMatchObject({ code: 'ALREADY_EXISTS' })
    expect(world.namespace.list('/out')).toEqual([])
  })

  test('fails if its plan is missing, or if its parts are missing and were not committed', async () => {
    world.prepare('a/1', false)
    world.detach('a/1')
    world.detach('b/1')
    world.driver().reconcile()
    await statusIs('a/1', 'failed')
    await statusIs('b/1', 'failed')
    expect(world.jobs.get('a/1')?.code).toBe('NOT_FOUND')
    expect(world.taken).toEqual([])
  })

  test('records its first error as soon as the log is available', async () => {
    world.prepare('a/1')
    world.detach('a/1')
    const driver = world.driver()
    driver.reconcile()
    await vi.waitFor(() => expect(world.taken).toHaveLength(1), WAIT)
    let tries = 0
    world.refuses = what => what === 'jobs' && ++tries <= 2
    driver.failed('a/1', toWire(new ShoalError('PLAN_INVALID', { reason: 'bad' }, 'a bad plan')), 2)
    driver.failed('a/1', toWire(new ShoalError('JOB_CANCELLED', { job: 'a/1', reason: 'x' })), 2)
    await statusIs('a/1', 'failed')
    expect(tries).toBe(3)
    expect(world.jobs.get('a/1')).toMatchObject({ code: 'PLAN_INVALID', reason: 'a bad plan', tasks: 2 })
    await vi.waitFor(() => expect(world.forgotten).toEqual(['a/1']), WAIT)
  })

  test('has its cancellation recorded in the log before cancel returns', async () => {
    world.prepare('a/1')
    world.detach('a/1')
    const driver = world.driver()
    expect(await driver.cancel('a/1', 'no more')).toBe(true)
    expect(world.jobs.get('a/1')).toMatchObject({ status: 'cancelled', reason: 'no more' })
    expect(await driver.cancel('a/1', 'again')).toBe(false)
    expect(await driver.cancel('s/7', 'an attached one')).toBe(false)
    await vi.waitFor(() => expect(world.namespace.list('/.jobs')).toEqual([]), WAIT)
    expect(world.taken).toEqual([])
  })

  test('keeps its result until it is fetched or its TTL expires', async () => {
    for (const jobId of ['a/1', 'b/1']) {
      world.prepare(jobId)
      world.finishPart(jobId, 0)
      world.finishPart(jobId, 1)
      world.detach(jobId, { kind: 'result', fold: 'rows', ttlMs: 5_000 })
    }
    const driver = world.driver()
    driver.reconcile()
    await statusIs('a/1', 'done')
    await statusIs('b/1', 'done')
    await driver.resultFetched('a/1')
    const left = (): string[] => world.namespace.list('/.jobs').map(({ name }) => name)
    await vi.waitFor(() => expect(left()).toEqual(['b-1']), WAIT)
    expect(world.namespace.list(partsDirectory({ jobId: 'b/1' }))).toHaveLength(2)
    world.epochMs += 5_000
    driver.tick(500)
    await vi.waitFor(() => expect(left()).toEqual([]), WAIT)
  })

  test("counts leader uptime across terms towards its result's TTL, but not mesh downtime", async () => {
    world.prepare('a/1')
    world.finishPart('a/1', 0)
    world.finishPart('a/1', 1)
    world.detach('a/1', { kind: 'result', fold: 'rows', ttlMs: 10_000 })
    /** @returns how long a new leader runs until the result expires, at most `forMs` */
    const lead = async (forMs: number): Promise<number> => {
      const driver = world.driver()
      for (let ledMs = 0; ; ledMs += 500, world.epochMs += 500) {
        driver.tick(ledMs)
        await setImmediate()
        if (ledMs < forMs && world.jobs.get('a/1')?.keptUntilMs !== undefined) continue
        driver.stop()
        world.epochMs += 30 * 86_400_000
        return ledMs
      }
    }
    expect([await lead(4_000), await lead(3_000), await lead(60_000)]).toEqual([4_000, 3_000, 3_000])
  })
})

test('an orphaned job directory is removed, but not while its client may still submit the job', async () => {
  world.prepare('a/1')
  const driver = world.driver()
  driver.reconcile()
  world.epochMs += DETACHED_DRIVER.orphanMs - 1
  driver.reconcile()
  expect(world.namespace.exists(partsDirectory({ jobId: 'a/1' }))).toBe(true)
  world.epochMs += 1
  driver.tick(500)
  await vi.waitFor(() => expect(world.namespace.list('/.jobs')).toEqual([]), WAIT)
})

test('a lagging leader does not remove the old directory of a job that it has not applied yet', async () => {
  world.prepare('a/1')
  world.epochMs += DETACHED_DRIVER.orphanMs
  world.catchUp = () => world.detach('a/1')
  world.driver().reconcile()
  await vi.waitFor(() => expect(world.taken).toHaveLength(1), WAIT)
  expect(world.namespace.exists(partsDirectory({ jobId: 'a/1' }))).toBe(true)
})
