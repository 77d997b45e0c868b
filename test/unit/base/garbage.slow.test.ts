import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { promisify } from 'node:util'
import { Worker } from 'node:worker_threads'
import { expect, test } from 'vitest'
import { runs } from '../../support/seeds.ts'

const THREADS = 4
/** Waits for the other threads, and reports whether an object is gone after a collection. */
const THREAD = `
  const { parentPort, workerData: { arrived, url } } = require('node:worker_threads')
  const reference = new WeakRef({})
  import(url).then(({ collectGarbage }) => setImmediate(() => {
    Atomics.add(arrived, 0, 1)
    Atomics.notify(arrived, 0)
    for (let count; (count = Atomics.load(arrived, 0)) < ${THREADS}; ) Atomics.wait(arrived, 0, count, 100)
    collectGarbage('all')
    parentPort.postMessage(reference.deref() === undefined)
  }))`

test('several threads can trigger garbage collection at the same time', async () => {
  const url = new URL('../../../src/base/process/garbage.ts', import.meta.url).href
  for (let round = 0; round < runs(3, 20); round++) {
    const workerData = { arrived: new Int32Array(new SharedArrayBuffer(4)), url }
    const threads = Array.from({ length: THREADS }, () => new Worker(THREAD, { eval: true, workerData }))
    const areGone = await Promise.all(threads.map(thread => once(thread, 'message')))
    expect(areGone.flat()).toEqual(threads.map(() => true))
  }
})

const SOURCE = new URL('../../../src/', import.meta.url).href

async function outputOf(program: string, ...flags: string[]): Promise<string> {
  const options = [...flags, '--expose-gc', '--input-type=module', '--eval', program]
  // Code that is compiled under these flags would replace that of the other tests in the cache.
  const env = { ...process.env, NODE_DISABLE_COMPILE_CACHE: '1' }
  return (await promisify(execFile)(process.execPath, options, { env })).stdout
}

test.for([
  { call: '', isKept: 'false' },
  { call: 'keepHiddenClasses()', isKept: 'true' },
])('optimised code outlives the rows that it was made for: $isKept', async ({ call, isKept }) => {
  const program = `
    import { keepHiddenClasses } from '${SOURCE}node/garbage-collection.ts'
    ${call}
    const read = row => row.gross
    const task = () => read(JSON.parse('{"net":1,"gross":2}'));
    %PrepareFunctionForOptimization(read);
    for (let i = 0; i < 100; i++) task();
    %OptimizeFunctionOnNextCall(read);
    task()
    for (let i = 0; i < 8; i++) await gc({ type: 'major', execution: 'async' })
    process.stdout.write(String(%ActiveTierIsTurbofan(read)))`
  expect(await outputOf(program, '--allow-natives-syntax')).toBe(isKept)
})

test('unpacking row groups frees their buffers long before V8 would', async () => {
  const program = `
    import { encodeRows } from '${SOURCE}rows/index.ts'
    import { unpackGroups } from '${SOURCE}rdd/io/formats/packed-groups.ts'
    const piece = encodeRows([{ bytes: new Uint8Array(2 ** 20) }])
    async function* chunks() {
      for (let group = 0; group < 100; group++) yield [{ piece, isLast: true }]
    }
    gc()
    const before = process.memoryUsage().arrayBuffers
    let most = 0
    for await (const _ of unpackGroups()(chunks())) most = Math.max(most, process.memoryUsage().arrayBuffers - before)
    process.stdout.write(String(most / 2 ** 20))`
  const flags = ['--min-semi-space-size=16', '--no-concurrent-array-buffer-sweeping']
  expect(Number(await outputOf(program, ...flags))).toBeLessThan(40)
})
