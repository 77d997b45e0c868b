import { describe, expect, test } from 'vitest'
import { udf, type RDD } from '../../../src/index.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { uniquePath } from '../../support/unique-path.ts'

/** One of twelve documents ends its task. The error names that one, and none whose call has finished. */

type Document = [path: string, text: string]
type Parse = (text: string) => string
type Program = (documents: RDD<Document>, parse: Parse) => RDD<unknown>

const FOLDER = 'customers/northern-region/contracts-and-amendments/scanned-originals'
const TIMEOUT = { taskTimeoutMs: 1_000 }

const crashes: Parse = text => (text === 'bad' ? process.abort() : text)
const hangs: Parse = text => {
  if (text === 'bad') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
  return text
}
const fillsHeap: Parse = text => {
  if (text === 'bad') for (const all: unknown[] = []; ;) all.push(new Array<number>(1e5).fill(0.5))
  return text
}
const fillsMemory: Parse = text => {
  if (text === 'bad') for (const all: Buffer[] = []; ;) all.push(Buffer.alloc(20e6, 1))
  return text
}

const map: Program = (documents, parse) => documents.map(([, text]) => parse(text))
const PROGRAMS: Record<string, Program> = {
  filter: (documents, parse) => documents.filter(([, text]) => parse(text) !== ''),
  mapValues: (documents, parse) => documents.mapValues(parse),
  'a map that no longer has the path': (documents, parse) => documents.values().map(parse),
  'a generator of flatMap': (documents, parse) =>
    documents.flatMap(function* ([, text]) {
      yield 'title'
      yield parse(text)
    }),
  mapPartitions: (documents, parse) => documents.mapPartitions(all => all.map(([, text]) => parse(text))),
  mapAsync: (documents, parse) =>
    documents.mapAsync(async ([, text]) => parse(await Promise.resolve(text)), { concurrency: 1 }),
  'a generator of flatMapAsync': (documents, parse) =>
    documents.flatMapAsync(
      async function* ([, text]) {
        yield 'title'
        yield parse(text)
      },
      { concurrency: 1 },
    ),
  mapBatches: (documents, parse) =>
    documents.mapBatches(batch => batch.map(async ([, text]) => parse(await Promise.resolve(text))), {
      batchSize: 1,
    }),
}

async function named(job: Promise<unknown>): Promise<[code: unknown, ...files: string[]]> {
  const error: unknown = await job.then(undefined, (thrown: unknown) => thrown)
  if (!(error instanceof Error && 'code' in error)) throw new Error('the job did not fail')
  return [error.code, ...new Set(error.message.match(/scan-\d+/g))]
}

describe.each([
  { tasks: 'processes', peers: 1, workers: 1 },
  { tasks: 'threads', peers: 3, workers: 4 },
] as const)('in $tasks, on $peers peers with $workers workers', ({ tasks, peers, workers }) => {
  const cluster = useCluster(peers, { workers, tasks, memoryBytes: 256 * 2 ** 20 })

  async function scans(bad = [7]) {
    const mesh = (await cluster().clients(1))[0]!
    const directory = uniquePath('scans')
    const put = (n: number) =>
      mesh.fs.put(`${directory}/${FOLDER}/scan-${n}.txt`, bad.includes(n) ? 'bad' : 'good', { parents: true })
    for (let n = 0; n < 12; n++) await put(n)
    return { mesh, directory, documents: mesh.wholeTextFiles(directory, 1) }
  }

  test('a document that hangs or fills the heap is named', async () => {
    const { documents } = await scans()
    expect(await named(map(documents, hangs).collect(TIMEOUT))).toEqual(['TASK_TIMEOUT', 'scan-7'])
    expect(await named(map(documents, fillsHeap).collect())).toEqual(['TASK_OOM', 'scan-7'])
    const exits = map(documents, text => (text === 'bad' ? process.exit(1) : text))
    expect(await named(exits.collect())).toEqual(['TASK_FAILED', 'scan-7'])
  })

  test('of concurrent calls, those that hang are named', async () => {
    const { documents } = await scans([3, 7])
    const call = ([, text]: Document) => (text === 'bad' ? new Promise(() => {}) : Promise.resolve())
    const expected = ['TASK_TIMEOUT', 'scan-3', 'scan-7']
    expect(await named(documents.mapAsync(call).collect(TIMEOUT))).toEqual(expected)
    expect(await named(documents.forEachAsync(call, TIMEOUT))).toEqual(expected)
    expect(await named(documents.forEach(call, TIMEOUT))).toEqual(expected)
  })

  test('of very many calls in flight, some are named and the rest counted', async () => {
    const { mesh } = await scans()
    const calls = mesh.range(0, 5_000, 1, 1).mapAsync(() => new Promise(() => {}), { concurrency: 200 })
    await expect(calls.count(TIMEOUT)).rejects.toThrow(/200 elements in flight: 0, 1, .* and 168 more\)/)
  })

  test('a row that hangs among millions is named', async () => {
    const { mesh } = await scans()
    const rows = mesh.range(0, 5e6, 1, 1).filter(n => n >= 0)
    await expect(
      rows.map(n => hangs(n === 4_321_000 ? 'bad' : '')).count({ taskTimeoutMs: 3_000 }),
    ).rejects.toMatchObject({
      code: 'TASK_TIMEOUT',
      details: { elements: ['4321000'] },
    })
  })

  if (tasks === 'threads') return

  test.each(Object.entries(PROGRAMS))('a document that crashes %s is named', async (_, program) => {
    const { documents } = await scans()
    expect(await named(program(documents, crashes).collect())).toEqual(['TASK_POISON', 'scan-7'])
    const sound = program(documents, text => text)
    expect(await sound.collect({ taskTimeoutMs: 60_000 })).toEqual(await sound.collect())
  })

  test('a document whose buffers fill the memory is named', async () => {
    const { documents } = await scans()
    expect(await named(map(documents, fillsMemory).collect())).toEqual(['TASK_OOM', 'scan-7'])
  })

  test('a call that was given up after its timeoutMs is no longer in flight', async () => {
    const { documents } = await scans()
    const call = ([path, text]: Document) =>
      path.endsWith('-0.txt') ? new Promise<string>(() => {}) : crashes(text)
    const parsed = documents.mapAsync(call, { concurrency: 1, timeoutMs: 200, onError: () => 'late' })
    expect(await named(parsed.collect())).toEqual(['TASK_POISON', 'scan-7'])
  })

  test('a crash after the last call names no document', async () => {
    const { documents } = await scans()
    const late = documents.map(([path]) => path).mapPartitions(paths => [[...paths].length, process.abort()])
    expect(await named(late.collect())).toEqual(['TASK_POISON'])
  })

  test('a row that crashes among millions is named', async () => {
    const { mesh } = await scans()
    const parse = (n: number) => (n === 154_321 ? process.abort() : n)
    const expected = { code: 'TASK_POISON', details: { elements: ['154321'] } }
    const rows = mesh.range(0, 5e6, 1, 1)
    await expect(rows.map(parse).count({ optimize: false })).rejects.toMatchObject(expected)
    await expect(rows.mapAsync(parse, { concurrency: 1 }).count()).rejects.toMatchObject(expected)
  })

  test('the arguments of a udf that crashes are named', async () => {
    const { mesh } = await scans()
    const functions = {
      parse: udf('VARCHAR', (path: string) => (path === 'scan-7' ? process.abort() : path)),
    }
    const query = mesh.sql(`select parse('scan-' || i) from range(12) t(i)`, { functions })
    expect(await named(query.collect())).toEqual(['TASK_POISON', 'scan-7'])
  })

  describe('validate', () => {
    async function stream(bad: number[], parse: Parse, options = {}) {
      const { mesh, directory } = await scans(bad)
      const checkpoint = directory.replaceAll(/\W/g, '')
      const validate = (paths: string[]) => map(mesh.wholeTextFiles(paths), parse)
      return {
        add: (name: string, text: string) => mesh.fs.put(`${directory}/${name}`, text),
        skip: (name: string) => mesh.skipStreamFile(checkpoint, `${directory}/${name}`),
        setAside: async () =>
          (await mesh.streamFiles(checkpoint))
            .filter(({ status }) => status === 'bad')
            .map(({ path }) => path.split('/').at(-1)),
        load: async (): Promise<number> => {
          let files = 0
          for await (const { paths } of mesh.newFiles(directory, { checkpoint, validate, ...options }))
            files += paths.length
          return files
        },
      }
    }

    test.each([
      ['crashes', crashes, {}],
      ['crashes, as the first batch', crashes, { maxFiles: 1 }],
      ['hangs', hangs, { validateTimeoutMs: 1_000, maxFiles: 2 }],
      ['fills the heap', fillsHeap, { maxFiles: 2 }],
    ])('sets aside a file that %s', async (_, parse, options) => {
      const { load, setAside } = await stream([0], parse, options)
      expect([await load(), await setAside()]).toEqual([11, ['scan-0.txt']])
    })

    test('sets nothing aside for a broken program', async () => {
      const { load, setAside } = await stream([], () => process.abort())
      await expect(load()).rejects.toMatchObject({ code: 'TASK_POISON' })
      expect(await setAside()).toEqual([])
    })

    test('stops at a file that is alone in its run, until it is skipped or a good one arrives', async () => {
      const { load, setAside, add, skip } = await stream([], crashes)
      await load()
      await add('first.txt', 'bad')
      await expect(load()).rejects.toThrow('first.txt')
      await skip('first.txt')
      expect(await load()).toBe(0)
      await add('second.txt', 'bad')
      await add('third.txt', 'good')
      expect([await load(), await setAside()]).toEqual([1, ['second.txt']])
    })
  })
})
