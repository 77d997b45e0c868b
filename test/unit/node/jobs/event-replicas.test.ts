import { expect, test } from 'vitest'
import { bodyOf, collect, silentLogger } from '../../../../src/base/index.ts'
import { EVENT_REPLICAS } from '../../../../src/node/config.ts'
import { EventLog } from '../../../../src/node/jobs/events/event-log.ts'
import { EventReplicator, storeReplicatedEvents } from '../../../../src/node/jobs/events/event-replicas.ts'
import { jobEvents, parseJobEvents, replicateEvents, type JobEvent } from '../../../../src/rdd/index.ts'
import { MemoryNetwork } from '../../../support/net/memory-transport.ts'
import { tempFolder } from '../../../support/temp-folder.ts'
import { serveJobEvents } from '../../../../src/node/jobs/events/event-service.ts'

const stamp = (jobId: string, seq: number) => ({ v: 1, jobId, term: 1, seq, timeMs: 1_000 }) as const

function dropped(jobId: string, seq: number): JobEvent {
  return { ...stamp(jobId, seq), type: 'events-dropped', events: 1 }
}

function wholeJob(jobId: string, status: 'done' | 'failed'): JobEvent[] {
  const job = { name: 'n', leader: 'l', requester: 'c', action: 'count', resumed: false, stages: [] }
  return [
    { ...stamp(jobId, 0), type: 'job-started', ...job },
    { ...stamp(jobId, 1), type: 'job-ended', status, durationMs: 1, started: 0, retried: 0 },
  ]
}

/** A leader, a follower, and a preferred peer that rejects the message. */
async function scene() {
  const stack = new AsyncDisposableStack()
  const { path } = stack.use(await tempFolder('replicas'))
  const events = stack.use(await EventLog.open({ directory: path, log: silentLogger }))
  const replicas = stack.use(await EventLog.open({ directory: `${path}/replicas`, log: silentLogger }))
  const network = new MemoryNetwork()
  const [leader, old, follower] = [network.join('leader'), network.join('old'), network.join('follower')]
  const storing = stack.use(storeReplicatedEvents({ transport: follower, replicas, isDetached: () => false }))
  serveJobEvents({ transport: follower, events, replicas, leads: () => undefined })
  const candidates = () => [old.self, follower.self]
  return {
    replicator: new EventReplicator({ transport: leader, term: 1, candidates, log: silentLogger }),
    replicas,
    storing,
    async send(batch: number, event: JobEvent) {
      const body = bodyOf(Buffer.from(`${JSON.stringify(event)}\n`))
      await leader.call(follower.self, replicateEvents, { term: 1, batch }, { body })
    },
    async read(jobId: string, asksForReplicas = true) {
      const head = { jobId, ...(asksForReplicas && { replicas: true }) }
      const { body } = await leader.call(follower.self, jobEvents, head)
      return parseJobEvents(Buffer.from(await collect(body, 2 ** 24)).toString()).map(({ seq }) => seq)
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  }
}

test('events are replicated despite a rejecting peer, and replicas are served only on request', async () => {
  await using mesh = await scene()
  mesh.replicator.append([dropped('s/1', 0), dropped('s/2', 0), dropped('s/1', 1)])
  await mesh.replicator.flush()
  expect(await mesh.read('s/1')).toEqual([0, 1])
  expect(await mesh.read('s/1', false)).toEqual([])
})

test('a late or repeated batch is ignored', async () => {
  await using mesh = await scene()
  for (const batch of [0, 2, 1, 2, 3]) await mesh.send(batch, dropped('s/1', batch))
  expect(await mesh.read('s/1')).toEqual([0, 2, 3])
})

test('a peer that stops stores no more batches', async () => {
  await using mesh = await scene()
  await mesh.send(0, dropped('s/1', 0))
  mesh.storing[Symbol.dispose]()
  await mesh.send(1, dropped('s/1', 1))
  expect(await mesh.read('s/1')).toEqual([0])
})

test('events beyond the bound of the queue are dropped', async () => {
  await using mesh = await scene()
  const { waitingMax } = EVENT_REPLICAS
  mesh.replicator.append(Array.from({ length: waitingMax + 5 }, (_, seq) => dropped('s/1', seq)))
  await mesh.replicator.flush()
  const { text } = await mesh.replicas.read('s/1', { term: 1, seq: waitingMax - 3 }, 1_000)
  expect(parseJobEvents(text).map(({ seq }) => seq)).toEqual([waitingMax - 2, waitingMax - 1])
})

test('in a flood of tiny jobs, only the latest and the failed ones are replicated', async () => {
  await using mesh = await scene()
  mesh.replicator.append(wholeJob('s/0', 'failed'))
  for (let job = 1; job <= 100; job++) mesh.replicator.append(wholeJob(`s/${job}`, 'done'))
  await mesh.replicator.flush()
  expect(await Promise.all(['s/0', 's/1', 's/100'].map(jobId => mesh.read(jobId)))).toEqual([
    [0, 1],
    [],
    [0, 1],
  ])
})
