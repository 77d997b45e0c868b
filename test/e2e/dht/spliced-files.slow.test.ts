import { createHash } from 'node:crypto'
import { rm } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { below, seededRandom } from '../../../src/base/random.ts'
import { blockDataPath, type FileFormat } from '../../../src/dht/index.ts'
import type { Mesh, RDD } from '../../../src/index.ts'
import { InProcessMesh } from '../../support/cluster/in-process-mesh.ts'
import { runs } from '../../support/seeds.ts'

/** Files that are built by appends, `concat` and `truncate`, at any byte, read as their bytes do in a plain buffer. */

const FORMATS: readonly FileFormat[] = ['lines', 'csv', 'binary']
const NOTES = [
  'plain',
  'two\nlines',
  '\n',
  'a "quote", and a comma',
  '"',
  'é😀語',
  '5,"\n6,x',
  '😀'.repeat(9),
]

let peers: InProcessMesh
let mesh: Mesh
beforeAll(async () => {
  peers = await InProcessMesh.start(3)
  mesh = peers.peers[0]!.mesh
})
afterAll(() => peers[Symbol.asyncDispose]())

interface Recipe {
  seed: number
  path: string
  format: FileFormat
  partitionBytes: number
}

function rowsOf(seed: number, count: number): { id: string; note: string }[] {
  const random = seededRandom(seed)
  return Array.from({ length: count }, (_, id) => ({
    id: `r${id}`,
    note: NOTES[below(random, NOTES.length)]!,
  }))
}

function linesOf(bytes: Buffer): string[] {
  const lines = bytes.toString().split('\n')
  return lines.at(-1) === '' ? lines.slice(0, -1) : lines
}

/** Stores `bytes` in random steps. Half of all steps end with a line, as those of real writers do. */
async function build({ seed, path, format, partitionBytes }: Recipe, bytes: Buffer): Promise<void> {
  const random = seededRandom(seed)
  const { fs } = mesh
  let size = 0
  const next = (): Buffer => {
    const start = size
    size = Math.min(bytes.length, start + 1 + below(random, bytes.length >> (3 + below(random, 2))))
    if (seed % 2 === 0 || below(random, 2) === 0) size = bytes.indexOf('\n', size - 1) + 1 || bytes.length
    return bytes.subarray(start, size)
  }
  await fs.put(path, next(), { format, partitionBytes, parents: true, replication: 1 })
  // Every third file has no concat, which may make a CSV file lose its format.
  const kinds = seed % 3 === 0 ? 7 : 9
  while (size < bytes.length) {
    const kind = below(random, kinds)
    if (kind === 0) await fs.truncate(path, (size -= below(random, Math.min(size, bytes.length >> 4) + 1)))
    else if (kind < 7) await fs.append(path, next())
    else {
      const sources: string[] = []
      while (sources.length < 2 && size < bytes.length) {
        const source = `${path}.${sources.push(`${path}.${sources.length + 1}`)}`
        await fs.put(source, next(), {
          format: kind === 7 ? format : FORMATS[below(random, 3)]!,
          partitionBytes,
        })
        if (below(random, 2) === 0) await fs.append(source, next())
      }
      await fs.concat(path, sources)
    }
    expect((await buffer(fs.get(path))).equals(bytes.subarray(0, size))).toBe(true)
  }
  expect((await fs.checksum(path)).value).toBe(createHash('sha256').update(bytes).digest('hex'))
}

const recipes = Array.from({ length: runs(1, 18) }, (_, at) => ({
  seed: at + 3,
  // Blocks that fill up, and blocks that are merged.
  ...(at % 4 < 2 ? { partitionBytes: 300, rows: 200 } : { partitionBytes: 30_000, rows: 5_000 }),
}))

test.for(recipes)(
  'each CSV record is read intact and exactly once, seed $seed',
  async ({ rows: count, ...recipe }) => {
    const rows = rowsOf(recipe.seed, count)
    const records = rows.map(({ id, note }) => `${id},"${note.replaceAll('"', '""')}"\n`)
    const bytes = Buffer.from(`id,note\n${records.join('')}`)
    const path = `/csv/${recipe.seed}.csv`
    await build({ ...recipe, path, format: 'csv' }, bytes)
    const csv = mesh.csv(path, { header: true })
    expect(await csv.collect()).toEqual(rows)
    if (recipe.seed % 3 === 0) expect(await csv.getNumPartitions()).toBeGreaterThan(1)
    expect(await mesh.textFile(path, 7).collect()).toEqual(linesOf(bytes))
    expect(await select(`read_csv('${path}', header = true)`)).toEqual(rows)
  },
)

test.for(recipes)(
  'each line is read intact and exactly once, seed $seed',
  async ({ rows: count, ...recipe }) => {
    const rows = rowsOf(recipe.seed, count)
    const bytes = Buffer.from(rows.map(row => `${JSON.stringify(row)}\n`).join(''))
    const path = `/lines/${recipe.seed}.jsonl`
    await build({ ...recipe, path, format: recipe.seed % 5 === 0 ? 'binary' : 'lines' }, bytes)
    expect(await mesh.textFile(path, 5).collect()).toEqual(linesOf(bytes))
    expect(await mesh.jsonLines(path).collect()).toEqual(rows)
    expect(await mesh.wholeTextFiles(path).values().collect()).toEqual([bytes.toString()])
    const pieces = await mesh.binaryRecords(path, 1).count()
    expect(pieces).toBe(bytes.length)
    expect(linesOf(Buffer.from(await mesh.fs.tail(path, 50)))).toEqual(linesOf(bytes).slice(-50))
    expect(await select(`read_json('${path}')`)).toEqual(rows)
  },
)

test.for(recipes.slice(0, 6))(
  'concatenated gzip members are read completely, seed $seed',
  async ({ rows: count, ...recipe }) => {
    const rows = rowsOf(recipe.seed, count)
    const text = Buffer.from(rows.map(row => `${JSON.stringify(row)}\n`).join(''))
    // Members end inside lines and characters too.
    const members = Array.from({ length: Math.ceil(text.length / 201) }, (_, at) =>
      gzipSync(text.subarray(at * 201, (at + 1) * 201)),
    )
    const path = `/gzip/${recipe.seed}.jsonl.gz`
    await build({ ...recipe, path, format: 'lines' }, Buffer.concat(members))
    expect((await buffer(mesh.fs.text(path))).equals(text)).toBe(true)
    expect(await mesh.jsonLines(path).collect()).toEqual(rows)
    expect(await select(`read_json('${path}')`)).toEqual(rows)
  },
)

/** Runs in many tasks, however small the file is. */
async function select(source: string): Promise<unknown[]> {
  const query = `select id, note from ${source} order by id[2:]::int`
  return await mesh.sql(query, { tuning: { wholeBytes: 1 } }).collect()
}

test('an RDD keeps its original content after its file is appended to, concatenated and truncated', async () => {
  const { fs } = mesh
  const lines = (name: string): string => `${name} ${'x'.repeat(5_000)}\n`
  await fs.put('/kept/log', lines('put'), { parents: true })
  const first = mesh.textFile('/kept/log')
  expect(await first.count()).toBe(1)
  await fs.append('/kept/log', lines('one'))
  const second = mesh.textFile('/kept/log')
  expect(await second.count()).toBe(2)
  const { partitions } = await fs.locate('/kept/log')
  await fs.append('/kept/log', lines('two'))
  await fs.put('/kept/all', 'before\n')
  await fs.concat('/kept/all', ['/kept/log'])
  await fs.truncate('/kept/all', 3)

  // Deleted at once, as the orphan collector would after a while.
  for (const peer of peers.peers)
    for (const { blockId } of partitions)
      await rm(blockDataPath(peers.dataDirectory(peer), blockId), { force: true })
  const names = (rdd: RDD<string>): Promise<string[]> => rdd.map(line => line.slice(0, 3)).collect()
  expect(await names(first)).toEqual(['put'])
  expect(await names(second)).toEqual(['put', 'one'])
  expect(await names(mesh.textFile('/kept/all'))).toEqual(['bef'])
})

test('a large first block of appends is its own partition, and stays readable after it is merged', async () => {
  const { fs } = mesh
  const path = '/grown.log'
  const lines = (count: number): string => `${'x'.repeat(99)}\n`.repeat(count)
  await fs.put(path, '')
  for (const count of [1_000, 100]) await fs.append(path, lines(count))
  const { partitions } = await fs.locate(path)
  const seen = mesh.textFile(path, 1)
  expect(await seen.getNumPartitions()).toBe(2)

  await fs.append(path, lines(1))
  expect((await fs.locate(path)).partitions).toHaveLength(1)
  for (const peer of peers.peers)
    for (const { blockId } of partitions)
      await rm(blockDataPath(peers.dataDirectory(peer), blockId), { force: true })
  expect(await seen.count()).toBe(1_100)
})
