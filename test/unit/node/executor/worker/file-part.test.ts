import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readFilePart } from '../../../../../src/node/executor/worker/file-part.ts'
import { decodeRows, encodeRows } from '../../../../../src/rows/index.ts'

test('a bucket file is read in complete batches of any size, and truncation is detected', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-part-'))
  const path = join(folder.path, 'output')
  const rows = [16_350, 1, 100_000, 5, 5, 16_384, 40_000].map(length => 'x'.repeat(length))
  const bytes = Buffer.concat([Buffer.from('before'), ...rows.map(row => encodeRows([row]))])
  writeFileSync(path, bytes)
  const read = end => [...readFilePart({ path, start: 6, end })].flatMap(piece => decodeRows(piece))
  expect(read(bytes.length)).toEqual(rows)
  expect(() => read(bytes.length - 8)).toThrow('are left')
  expect(() => read(bytes.length + 8)).toThrow('ends before')
})
