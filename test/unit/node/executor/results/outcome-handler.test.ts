import { expect, test } from 'vitest'
import { asPeerId, silentLogger } from '../../../../../src/base/index.ts'
import { AccumulatorSender } from '../../../../../src/node/executor/results/accumulator-sender.ts'
import { OutcomeHandler } from '../../../../../src/node/executor/results/outcome-handler.ts'
import { OutputStore } from '../../../../../src/node/executor/shuffle/output-store.ts'
import { ResultSender } from '../../../../../src/node/executor/results/result-sender.ts'
import { TaskParts } from '../../../../../src/node/executor/results/task-parts.ts'
import { noMetrics } from '../../../../../src/rdd/plan/task.ts'
import { tempFolder } from '../../../../support/temp-folder.ts'

const unwanted = (): never => {
  throw new Error('nobody asks for this')
}

test('a map output that goes to disk at once is reported with its size', async () => {
  await using folder = await tempFolder('handler')
  const store = new OutputStore({ directory: `${folder.path}/outputs`, memoryBytesMax: 0, peer: 'p' })
  await store.open()
  const self = asPeerId('p')
  const common = { deliver: unwanted, wanted: () => true, signal: new AbortController().signal }
  const handler = new OutcomeHandler({
    peer: { id: self, name: 'p1' },
    store,
    parts: new TaskParts({
      saveOf: () => undefined,
      putPart: unwanted,
      dataDirectory: '/nowhere',
      draftBlockBytes: () => undefined,
    }),
    results: new ResultSender({
      ...common,
      self,
      store,
      withAnswer: () => false,
      onIdentityTaken: unwanted,
      log: silentLogger,
    }),
    updates: new AccumulatorSender({ ...common, log: silentLogger }),
    reportCacheChanges: unwanted,
  })
  const requester = { client: 'c', relay: 'p', epoch: 0 }
  const job = {
    session: 's',
    requester,
    broadcasts: [],
    save: undefined,
    plan: Promise.resolve(new Uint8Array()),
    computing: 0,
  }
  const id = { stage: 0, partition: 0, attempt: 0, term: 1 }
  const sink = { kind: 'shuffle', node: 1 } as const
  const task = { jobId: 's/1', input: { id, root: 0, sink, shuffles: [], holders: {} } }
  const bytes = new Uint8Array(1_000)
  const made = { type: 'map-output', bytes, offsets: [0, 1_000], checksum: 7, metrics: noMetrics() } as const
  const settled = await handler.handle(job, task, 's/f', { ...made, offsets: [...made.offsets] })
  expect(settled).toMatchObject({ type: 'map-output', sizeBytes: 1_000 })
  expect(bytes.byteLength, 'its memory is free').toBe(0)
  await store.close()
})
