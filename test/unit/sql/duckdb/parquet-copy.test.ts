import { mkdirSync, mkdtempDisposableSync, readdirSync, readFileSync, utimesSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { sweepCopies } from '../../../../src/sql/duckdb/parquet/copy-cache.ts'
import { claimCopy, ParquetCopy } from '../../../../src/sql/duckdb/parquet/parquet-copy.ts'

test('workers share the columns that are complete, until the copy is too old or exceeds the size limit', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-copies-'))
  const shared = join(folder.path, 'shared')
  mkdirSync(shared)
  const layout = { sizeBytes: 8, columns: 2, tail: () => Buffer.from('tail') }
  const open = name => new ParquetCopy(join(folder.path, name), join(shared, 'copy'), layout)
  using first = open('first')
  first.write(Buffer.from('aab'), 4)
  first.mark(0)
  await sweepCopies(shared, Infinity)
  using second = open('second')
  expect([second.has(0), second.has(1)]).toEqual([true, false])

  utimesSync(join(shared, 'copy'), 0, 0)
  await sweepCopies(shared, Infinity)
  using third = open('third')
  expect(third.has(0)).toBe(false)
  expect(readFileSync(join(folder.path, 'second'), 'latin1')).toBe('PAR1aab\0\x01\0tail')

  await sweepCopies(shared, -1)
  expect(readdirSync(shared)).toEqual([])
})

test('a worker waits while another fills the shared copy, unless that claim is stale', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-copies-'))
  const shared = join(folder.path, 'copy')
  const { signal } = new AbortController()
  const first = await claimCopy(shared, signal)
  await expect(claimCopy(shared, AbortSignal.abort(new Error('it waits')))).rejects.toThrow('it waits')
  const waiting = claimCopy(shared, signal)
  first[Symbol.dispose]()
  using _second = await waiting

  utimesSync(`${shared}.claim`, 0, 0)
  using third = await claimCopy(shared, AbortSignal.abort(new Error('it waits')))
  expect(third).toBeDefined()
})
