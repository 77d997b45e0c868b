import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { viewJob, type JobEvent, type JobView, type Mesh } from '../../../src/node/index.ts'
import { shoal } from '../../support/cli/cli-process.ts'
import { gatedJob } from '../../support/rdd/gated-job.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { uniquePath } from '../../support/unique-path.ts'
import { waitFor } from '../../support/wait-for.ts'

const cluster = useCluster(4)

async function idOf(mesh: Mesh, name: string): Promise<string> {
  return await waitFor(`the job ${name} to be listed`, async () => {
    return (await mesh.jobs()).find(job => job.name === name)?.jobId
  })
}

async function eventsOf(mesh: Mesh, jobId: string): Promise<JobEvent[]> {
  const events: JobEvent[] = []
  for await (const event of mesh.jobEvents(jobId)) events.push(event)
  return events
}

function viewed(jobId: string, events: readonly JobEvent[]): JobView {
  const view = viewJob(jobId, events)
  expect(view.gaps).toEqual([])
  return view
}

test('job events describe stages, tasks, peers and skew, and a repeated job skips its map stage', async () => {
  const [mesh, other] = await cluster().clients(2)
  const heard: JobEvent[] = []
  using _ = mesh!.onJobEvent(event => heard.push(event))
  let runs = 0
  // The leader writes the end of a job half a second after its result, even if task reports are missing. An overloaded
  // peer may report late, or its task may get a speculative attempt.
  // Each run computes again, as its functions differ.
  const { groups, jobId, events } = await waitFor(
    'a job whose tasks were all heard of, and ran once',
    async () => {
      const run = ++runs
      const groups = mesh!
        .range(0, 60_000, 1, 6)
        .map(n => [n % 6 === 0 ? n : -run, n] as const)
        .groupByKey(5)
      heard.length = 0
      expect(await groups.count({ name: 'skewed' })).toBe(10_001)
      const jobId = heard.find(event => event.type === 'submitted')!.jobId
      // Any client may ask, through any peer.
      const events = await waitFor('the end of the job', async () => {
        const all = await eventsOf(other!, jobId)
        return all.at(-1)?.type === 'job-ended' ? all : undefined
      })
      const { running, stages } = viewJob(jobId, events)
      return (
        running.length === 0 &&
        stages.every(({ started, tasks }) => started === tasks) && { groups, jobId, events }
      )
    },
  )
  const view = viewed(jobId, events)
  expect(view).toMatchObject({ name: 'skewed', action: 'count', status: 'done', running: [], failed: 0 })
  expect(view.stages.map(({ tasks, done, started, state }) => [tasks, done, started, state])).toEqual([
    [6, 6, 6, 'done'],
    [5, 5, 5, 'done'],
  ])
  const [maps, reduces] = view.stages
  expect(maps!.sums).toMatchObject({ inRecords: 60_000, outRecords: 60_000 })
  expect(reduces!.sums.inRecords).toBe(60_000)
  expect(maps!.sums.shuffleWriteBytes).toBeGreaterThan(50_000)
  expect(reduces!.sums.shuffleReadBytes).toBe(maps!.sums.shuffleWriteBytes)
  expect(maps!.label).toMatch(/range → map/)
  const ids = new Set(cluster().peers.map(({ id }) => id))
  expect(view.peers.every(({ peer }) => ids.has(peer))).toBe(true)
  expect(view.peers.reduce((sum, { done }) => sum + done, 0)).toBe(11)
  // One key has 50,000 of the values: its partition is reported as skewed, to listeners too.
  expect(reduces!.skew).toMatchObject([{ of: 'records', largestGroup: 50_000, largestKey: String(-runs) }])
  await waitFor('the requester to be told of the skew', () =>
    heard.find(event => event.type === 'stage-ended' && event.skew !== undefined),
  )

  expect(await groups.count({ name: 'again' })).toBe(10_001)
  const again = await idOf(mesh!, 'again')
  const second = viewed(again, await Array.fromAsync(mesh!.jobEvents(again, { follow: true })))
  expect(second.stages.map(({ state, started }) => [state, started > 0])).toEqual([
    ['skipped', false],
    ['done', true],
  ])

  const peer = cluster().peers[1]!
  const place = ['--peer', peer.addresses[0]!, '--key', join(peer.dataDirectory, 'mesh.key')]
  const run = async (...args: string[]): Promise<string> => {
    const ran = await shoal([...args, ...place], { cwd: cluster().directory })
    expect(ran, ran.stderr).toMatchObject({ code: 0 })
    return ran.stdout
  }
  const text = await run('job', jobId, '--timeline')
  expect(text).toMatch(/stage 1: partition \d has \d+(\.\d)? times the median records/)
  expect(text).toMatch(/^timeline\nstage 0 /m)
  // What is printed as JSON lines is the stream itself.
  const lines = (await run('job', jobId, '--follow', '--json')).trim().split('\n')
  expect(lines.map(line => JSON.parse(line) as unknown)).toEqual(events)
})

test('events say which file a stage reads, where and when a task ran, and at which line one failed', async () => {
  const mesh = await cluster().connect()
  const path = uniquePath('lines.txt')
  await mesh.fs.put(path, 'one\ntwo\nthree\n')
  const eventsOf = async name =>
    await Array.fromAsync(mesh.jobEvents(await idOf(mesh, name), { follow: true }))
  await mesh.textFile(path, 1).count({ name: `read ${path}` })
  const read = await eventsOf(`read ${path}`)
  expect(read[0].stages[0].reads).toEqual([{ path, partitions: 1 }])
  const { figures, timeMs } = read.find(event => event.figures !== undefined)
  expect(figures.worker).toBe(0)
  expect([
    'disk',
    ...cluster()
      .running()
      .map(({ id }) => id),
  ]).toContain(figures.readFrom)
  expect(figures.startedMs).toBeGreaterThanOrEqual(read[0].timeMs - 2)
  expect(figures.startedMs + figures.durationMs).toBeLessThanOrEqual(timeMs + 2)

  const picky = mesh.textFile(path, 1).map(line => {
    if (line === 'two') throw new Error('not two')
    return line
  })
  await expect(picky.collect({ name: `fail ${path}` })).rejects.toThrow('not two')
  expect((await eventsOf(`fail ${path}`)).find(({ outcome }) => outcome === 'failed')).toMatchObject({
    at: { path, line: 'line 2' },
    stack: expect.stringContaining('job-events.slow.test.ts'),
  })
})

test('a listener sees the deaths of an executor and the leader, whose events survive in replicas', async () => {
  const leader = await cluster().leader()
  const { members } = await leader.status()
  const isVoter = (id: string): boolean =>
    members.some(({ peerId, role }) => peerId === id && role === 'voter')
  // Three of the four peers vote, so the learner can be killed as well as the leader.
  const victim = cluster()
    .running()
    .find(({ id }) => id !== leader.id && !isVoter(id))!
  const mesh = await cluster().connect(
    cluster()
      .running()
      .find(({ id }) => isVoter(id)),
  )
  let retried = 0
  using _ = mesh.onJobEvent(event => {
    if (event.type === 'progress') retried = event.progress.retried
  })
  await using job = await gatedJob(mesh, 48)
  const jobId = await idOf(mesh, job.name)
  await job.letThrough(6)
  const followed: JobEvent[] = []
  let done = 0
  let isVictimKilled = false
  let finished: Promise<void> | undefined
  for await (const event of mesh.jobEvents(jobId, { follow: true })) {
    followed.push(event)
    if (event.type === 'task-ended' && event.outcome === 'done') done += 1
    if (done >= 6 && !isVictimKilled) {
      isVictimKilled = true
      await victim.kill()
      await job.letThrough(12)
    }
    if (done >= 12 && finished === undefined && followed.some(({ type }) => type === 'executor-lost')) {
      // The count outlives the leader in the requester, which hears of progress only five times a second.
      await waitFor('the requester to hear of a retry', async () => {
        if (retried > 0) return true
        await job.letThrough(1)
        await sleep(500)
        return undefined
      })
      await waitFor('the events to be replicated', () =>
        cluster()
          .running()
          .some(({ dataDirectory }) =>
            existsSync(join(dataDirectory, 'events', 'replicas', `${jobId.replace('/', '-')}.jsonl`)),
          ),
      )
      await leader.kill()
      finished = job.finish()
    }
  }
  await expect(finished).resolves.toBeUndefined()
  expect(followed.at(-1)).toMatchObject({ type: 'job-ended', status: 'done' })
  const terms = [...new Set(followed.map(({ term }) => term))]
  expect(terms.length).toBeGreaterThanOrEqual(2)
  expect(terms).toEqual(terms.toSorted((a, b) => a - b))
  const keys = followed.map(({ term, seq }) => `${term} ${seq}`)
  expect(new Set(keys).size).toBe(keys.length)
  const view = viewJob(jobId, followed)
  expect(view.leaders[0]!.peer).toBe(leader.id)
  expect(view.stages.map(({ state }) => state)).toEqual(['done', 'done'])
  expect(view.peers.find(({ peer }) => peer === victim.id)).toMatchObject({ isGone: true })
  expect(followed.filter(event => event.type === 'job-started').at(-1)).toMatchObject({ resumed: true })
  expect(followed.find(event => event.former?.isDead && event.former.peer === leader.id)).toBeDefined()
  expect(view).toMatchObject({
    running: [],
    stages: [
      { done: 48, running: 0 },
      { done: 2, running: 0 },
    ],
  })
  const listed = await waitFor('the end to be listed', async () =>
    (await mesh.jobs()).find(each => each.jobId === jobId && each.status === 'done'),
  )
  expect(listed.retried).toBeGreaterThan(0)

  const history = await mesh.jobHistory(jobId)
  expect(history.silent.toSorted()).toEqual([leader.id, victim.id].toSorted())
  expect(history.events[0]).toMatchObject({ type: 'job-started', term: terms[0], resumed: false })
  expect(new Set(history.events.map(({ term, seq }) => `${term} ${seq}`)).size).toBe(history.events.length)
  await leader.start()
  const whole = await waitFor('the old leader to answer', async () => {
    const now = await mesh.jobHistory(jobId)
    return now.silent.includes(leader.id) ? undefined : now
  })
  // Only the events that the old leader had not yet written are lost.
  expect(whole.events.filter(({ term }) => term === terms[0]).length).toBeGreaterThan(10)
  expect(viewJob(jobId, whole.events)).toMatchObject({ status: 'done', gaps: [] })
  expect(readdirSync(join(leader.dataDirectory, 'events'))).toContain(`${jobId.replace('/', '-')}.jsonl`)
  await victim.start()
})

test('the label of a last stage does not end in the internal kind of an action such as top()', async () => {
  const [mesh] = await cluster().clients(1)
  await mesh!.range(10).top(1, undefined, { name: 'largest' })
  const jobId = await idOf(mesh!, 'largest')
  const label = await waitFor('the start of the job', async () => {
    return viewJob(jobId, await eventsOf(mesh!, jobId)).stages[0]?.label
  })
  expect(label).toBe('range')
})
