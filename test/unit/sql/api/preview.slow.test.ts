import { createHash } from 'node:crypto'
import { gzipSync } from 'node:zlib'
import { parquetWriteBuffer } from 'hyparquet-writer'
import { expect, test } from 'vitest'
import { LocalFiles } from '../../../../src/rdd/local/local-files.ts'
import type { StoredFile } from '../../../../src/rdd/plan/plan.ts'
import { preview, type Preview } from '../../../../src/sql/api/preview.ts'
import { newConnection } from '../../../support/sql/new-connection.ts'

class CountedFiles extends LocalFiles {
  readBytes = 0

  override async *readStored(file: StoredFile, start: number, end: number): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of super.readStored(file, start, end)) {
      this.readBytes += chunk.length
      yield chunk
    }
  }
}

/** With the part of the file that was read. */
async function previewed(path: string, content: Uint8Array): Promise<Preview & { share: number }> {
  const files = new CountedFiles({ [path]: content })
  const found = await preview(path, { files, connection: newConnection() }, new AbortController().signal)
  return { ...found, share: files.readBytes / content.length }
}

const noise = (at: number): string => createHash('md5').update(`${at}`).digest('hex')
const numbers = (length: number): number[] => Array.from({ length }, (_, at) => at)

test.each([
  ['/large.csv', 'id,note\n', (at: number) => `${at},"x\n${noise(at)}"\n`],
  ['/large.jsonl', '', (at: number) => `{"id":${at},"note":"x\\n${noise(at)}"}\n`],
])('a preview of %s reads only its start, also when compressed', async (path, header, line) => {
  const part = Buffer.from(numbers(20_000).map(line).join(''))
  const packed = gzipSync(part, { level: 1 })
  const copies = numbers(80)
  for (const [name, content] of [
    [path, Buffer.concat([Buffer.from(header), ...copies.map(() => part)])],
    [`${path}.gz`, Buffer.concat([gzipSync(header), ...copies.map(() => packed)])],
  ] as const) {
    const { rows, moreRows, share } = await previewed(name, content)
    expect(rows).toEqual(numbers(100).map(at => [`${at}`, `x\n${noise(at)}`]))
    expect(moreRows).toBe(true)
    // The sample for type inference asks for ranges of up to 8 MiB.
    expect(share).toBeLessThan(0.5)
  }
})

const letter = 'Dear Sir,\n'.repeat(40)
const quoted = `say "a\n${'b\n'.repeat(50)}c`

test.each([
  ['many lines', `"${letter}"`, letter],
  ["Spark's escapes", `"${quoted.replace('"', String.raw`\"`)}"`, quoted],
])('a preview has 100 complete records when values have %s', async (_, written, value) => {
  const text = `id,note\n${numbers(300)
    .map(at => `${at},${written}\n`)
    .join('')}`
  const { rows, moreRows } = await previewed('/notes.csv', Buffer.from(text))
  expect(rows).toEqual(numbers(100).map(at => [`${at}`, value]))
  expect(moreRows).toBe(true)
})

test('a preview that ends early because of long records sets moreRows', async () => {
  const line = `{"note":"${'x'.repeat(2 ** 20)}"}\n`
  const { rows, moreRows } = await previewed('/long.jsonl', Buffer.from(line.repeat(12)))
  expect([rows.length, moreRows]).toEqual([8, true])
})

test('a preview names the line of a malformed record', async () => {
  const files = new LocalFiles({
    '/parts/a.csv': 'id,note\n1,x\n',
    '/parts/b.csv': `id,note\n2,x\n3,x,y\n${'4,x\n'.repeat(20_000)}`,
  })
  await expect(
    preview('/parts', { files, connection: newConnection() }, new AbortController().signal),
  ).rejects.toThrow(/b\.csv.*Line: 3\b/)
})

test.each([2_000, 100_000])(
  'a preview of Parquet in row groups of %i reads only its start',
  async rowGroupSize => {
    const ids = numbers(100_000)
    const columnData = [
      { name: 'id', data: ids, type: 'INT32' as const },
      { name: 'note', data: ids.map(noise) },
    ]
    const content = parquetWriteBuffer({ columnData, rowGroupSize, pageSize: 32_768, codec: 'UNCOMPRESSED' })
    const { rows, share } = await previewed('/large.parquet', new Uint8Array(content))
    expect(rows).toEqual(numbers(100).map(at => [`${at}`, noise(at)]))
    expect(share).toBeLessThan(0.2)
  },
)

test('a preview is correct when the first rows have much longer lists than the others', async () => {
  const data = numbers(50_000).map(at => (at < 100 ? numbers(200).map(each => noise(200 * at + each)) : []))
  const content = parquetWriteBuffer({
    schema: [
      { name: 'root', num_children: 1 },
      { name: 'tags', repetition_type: 'OPTIONAL', converted_type: 'LIST', num_children: 1 },
      { name: 'list', repetition_type: 'REPEATED', num_children: 1 },
      { name: 'element', repetition_type: 'OPTIONAL', type: 'BYTE_ARRAY', converted_type: 'UTF8' },
    ],
    columnData: [{ name: 'tags', data }],
    rowGroupSize: 50_000,
    pageSize: 32_768,
    codec: 'UNCOMPRESSED',
  })
  const { rows } = await previewed('/lists.parquet', new Uint8Array(content))
  expect(rows.map(([cell]) => cell?.slice(1, 33))).toEqual(numbers(100).map(at => noise(200 * at)))
})

test('a preview has at most 200 columns, and truncates long values', async () => {
  const text = `${numbers(201)
    .map(at => `c${at}`)
    .join()}\n${'x'.repeat(600)},${numbers(200).join()}\n`
  const { columns, rows, moreColumns } = await previewed('/wide.csv', Buffer.from(text))
  expect([columns.length, moreColumns, rows[0]![0]]).toEqual([200, true, `${'x'.repeat(500)}…`])
})
