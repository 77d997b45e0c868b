import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { callsIn, countedRows, TWO_PASSES } from '../../../support/rdd/counted-calls.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import type { LocalDatasets } from '../../../../src/sql/api/local-datasets.ts'

let mesh: LocalDatasets
let folder: string
let file: string

beforeEach(() => {
  mesh = createLocal()
  folder = mkdtempSync(join(tmpdir(), 'shoal-calls-'))
  file = join(folder, 'calls')
})

afterEach(() => rmSync(folder, { recursive: true }))

/** Returns a function that reports which RDDs cached by later jobs are still cached. */
function watchCaches(): () => Promise<unknown[]> {
  const { calls } = vi.spyOn(mesh.runner, 'run').mock
  return () => {
    const cached = calls.flatMap(([plan]) => plan.nodes.filter(node => node.cached))
    expect(cached).not.toEqual([])
    return mesh.runner.cacheReports(cached.map(node => node.fingerprint))
  }
}

test.each(TWO_PASSES)(
  '%s computes and accumulates each row once, and leaves nothing cached',
  async (_name, action) => {
    const left = watchCaches()
    const counted = mesh.accumulator(0)
    const rows = countedRows(mesh, file).map(row => (counted.add(1), row))
    await action(rows, '/out')
    expect([callsIn(file), counted.value]).toEqual([600, 600])
    expect(await left()).toEqual([])
    expect([rows.isCached, mesh.getPersistentRDDs().size]).toEqual([false, 0])
  },
)

describe('the temporary cache of a save', () => {
  test('is released when a function fails, when a row cannot be written, and when a query is invalid', async () => {
    const left = watchCaches()
    const failing = mesh.range(9).map(id => ({ id: id < 8 ? id : JSON.parse('{') }))
    await expect(failing.saveAsCsv('/a')).rejects.toMatchObject({ code: 'TASK_FAILED' })
    const mixed = mesh.range(9).map(id => ({ id: id < 8 ? id : 'text' }))
    await expect(mixed.saveAsParquet('/b')).rejects.toThrow('column "id" is DOUBLE')
    const query = mesh.sql('select nothing from t', { tables: { t: countedRows(mesh, file) } })
    await expect(query.collect()).rejects.toMatchObject({ code: 'SQL_INVALID' })
    expect(await left()).toEqual([])
  })

  test("leaves the user's own cache in place", async () => {
    const rows = countedRows(mesh, file).cache()
    await rows.saveAsParquet('/out')
    await rows.count()
    expect([callsIn(file), rows.getStorageLevel().name]).toEqual([600, 'MEMORY_ONLY'])
  })

  test('is not shared with a concurrent save of the same RDD', async () => {
    const rows = countedRows(mesh, file)
    await Promise.all([rows.saveAsCsv('/a'), rows.saveAsCsv('/b')])
    expect(callsIn(file)).toBe(1_200)
  })

  test('without cache space, rows are recomputed but not counted again', async () => {
    mesh.runner.cacheBytesMax.disk = 0
    const counted = mesh.accumulator(0)
    await countedRows(mesh, file)
      .map(row => (counted.add(1), row))
      .saveAsCsv('/out')
    expect([callsIn(file), counted.value, await mesh.csv('/out').count()]).toEqual([1_200, 600, 600])
  })

  test('is not created for a dataset without user functions', async () => {
    const { calls } = vi.spyOn(mesh.runner, 'run').mock
    await mesh.parallelize([{ id: 1 }]).saveAsCsv('/out')
    expect(calls.flatMap(([plan]) => plan.nodes).some(node => node.cached)).toBe(false)
  })

  test('lets the save infer a column that only the last of many rows has', async () => {
    const rows = mesh.range(0, 5_000, 1, 1).map(id => (id < 4_999 ? { id } : { id, late: 1n }))
    await rows.saveAsParquet('/out')
    expect((await mesh.parquet('/out').collect()).at(-1)).toEqual({ id: 4_999, late: 1n })
  })

  test('changes no byte of the files, although the row codec would change these values', async () => {
    const rows = mesh.range(3).map(id => ({
      url: new URL(`https://example.org/${id}`),
      price: new (class {
        toJSON(): string {
          return `${id} EUR`
        }
      })(),
      nested: { big: 2n ** 70n, set: new Set([id]), method: () => id },
      mixed: id === 0 ? [id] : new Date(id),
      when: new Date(id),
      bytes: Buffer.from([id]),
      nothing: undefined,
    }))
    const json = { url: 'STRING', price: 'STRING', nested: 'JSON', mixed: 'JSON' } as const
    const columns = { ...json, when: 'TIMESTAMP', bytes: 'BYTE_ARRAY', nothing: 'STRING' } as const
    const arrays = rows.map(row => [...Object.values(row), () => {}])
    // Snappy's output depends on the pages that it has compressed before.
    await rows.saveAsParquet('/inferred/parquet', { codec: 'UNCOMPRESSED' })
    await rows.saveAsParquet('/named/parquet', { columns, codec: 'UNCOMPRESSED' })
    await rows.saveAsCsv('/inferred/records')
    await rows.saveAsCsv('/named/records', { columns: Object.keys(columns) })
    await arrays.saveAsCsv('/inferred/arrays')
    await arrays.saveAsCsv('/named/arrays', { columns: [...Object.keys(columns), 'function'] })
    const bytesOf = (path: string): Uint8Array[] => mesh.files.list(path).map(part => mesh.files.read(part))
    expect(bytesOf('/inferred')).toEqual(bytesOf('/named'))
  })
})
