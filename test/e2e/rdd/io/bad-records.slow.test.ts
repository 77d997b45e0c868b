import { mkdirSync } from 'node:fs'
import { gzipSync } from 'node:zlib'
import { beforeEach, expect, test } from 'vitest'
import { createLocal, type Mesh } from '../../../../src/index.ts'
import { uniquePath } from '../../../support/unique-path.ts'
import { useCluster } from '../../../support/cluster/use-cluster.ts'

const cluster = useCluster(3, { workers: 1 })

const DROP = { mode: 'dropMalformed' } as const
const LINES = Array.from({ length: 6_000 }, (_, i) => i + 1)
const BAD = [700, 2_500, 2_501, 5_900]
const JSON_TEXT = LINES.map(n => (BAD.includes(n) ? `{"id":${n}\n` : `{"id":${n}}\n`)).join('')
const CSV_BAD: Record<number, string> = { 1: 'id,name', 700: '700', 2_500: '2500,"a', 5_900: '5900,"a"b' }
const CSV_TEXT = LINES.map(n => `${CSV_BAD[n] ?? `${n},name`}\n`).join('')

let mesh: Mesh
let warnings: string[]

beforeEach(async () => {
  await cluster().heal()
  warnings = []
  mesh = await cluster().connectWith({ onWarning: text => warnings.push(text) }, await cluster().leader())
})

async function stored(content: string | Uint8Array, format: 'lines' | 'csv' | 'binary'): Promise<string> {
  const path = uniquePath('bad')
  await mesh.fs.put(path, content, { format, partitionBytes: 16 * 1024 })
  return path
}

test('files of several partitions give the same rows and warnings as createLocal()', async () => {
  const cut = gzipSync(JSON_TEXT).subarray(0, 9_000)
  const json = await stored(JSON_TEXT, 'lines')
  const gzip = await stored(cut, 'binary')
  const csv = [await stored(CSV_TEXT, 'lines'), await stored(CSV_TEXT, 'csv')]
  const expected: string[] = []
  const files = { [json]: JSON_TEXT, [gzip]: cut, [csv[0]!]: CSV_TEXT, [csv[1]!]: CSV_TEXT }
  const local = createLocal({ files, onWarning: text => expected.push(text) })
  const read = async (context: Mesh | typeof local): Promise<unknown[]> => {
    const values = context.jsonLines<{ id: number }>([json, gzip], { ...DROP, ignoreCorruptFiles: true })
    const records = context.csv(csv, { ...DROP, header: true, types: true })
    const sorted = await values.sortBy(row => row.id, true, 3).collect()
    return [sorted, await records.collect(), await values.badRecords(), await records.badRecords()]
  }
  expect(await read(mesh)).toEqual(await read(local))
  expect(warnings).toEqual(expected)
  expect(warnings).toEqual([expect.stringContaining('line 5900:'), expect.stringContaining('dropped 6 ')])
})

test('a valid record that spans two partitions fails the job, and is not dropped', async () => {
  const path = await stored(`id,text\n1,"${'some words\n'.repeat(3_000)}"\n`, 'lines')
  await expect(mesh.csv(path, { ...DROP, header: true }).count()).rejects.toThrow('multiLine: true')
})

test('a save that exceeds maxErrors reports the right line numbers and commits nothing, also if detached', async () => {
  const path = await stored(JSON_TEXT, 'lines')
  const out = uniquePath('out')
  const limited = (maxErrors: number) => mesh.jsonLines(path, { ...DROP, maxErrors })
  await expect(limited(3).repartition(2).saveAsJsonLines(out)).rejects.toThrow(/line 700:.*line 5900:/s)
  await expect(limited(1).saveAsJsonLines(out)).rejects.toThrow(/maxErrors: 1.*line 700:.*line 2500:/s)
  await expect(limited(2).detached().saveAsJsonLines(out)).rejects.toThrow(/maxErrors: 2.*line 2501:/s)
  await expect(mesh.fs.stat(out)).rejects.toMatchObject({ code: 'NOT_FOUND' })
  expect(warnings).toEqual([])
  const job = await limited(4).detached().count()
  expect(warnings).toEqual([expect.stringContaining('dropped 4 malformed records')])
  expect(await job.result()).toBe(5_996)
})

test('failed attempts and a killed peer do not change the count of dropped records', async () => {
  const path = await stored(JSON_TEXT, 'lines')
  const marks = `${cluster().directory}${path}`
  const flaky = mesh
    .jsonLines<{ id: number }>(path, { ...DROP, maxErrors: 4 })
    .cache()
    .mapPartitionsWithIndex(function* (partition, rows) {
      yield* rows
      if (mkdirSync(`${marks}/${partition}`, { recursive: true }) !== undefined)
        throw new Error('first attempt')
    })
    .repartition(3)
  expect(await flaky.count()).toBe(5_996)
  const [victim] = await cluster().followers()
  await victim!.kill()
  expect(await flaky.count()).toBe(5_996)
  expect(warnings).toEqual([expect.stringContaining('dropped 4 malformed records'), warnings[0]])
})
