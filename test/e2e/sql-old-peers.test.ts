import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { connect } from '../../src/index.ts'
import { insideOf } from '../../src/rdd/dataset/rdd.ts'
import { freeze } from '../../src/rdd/lineage/freeze.ts'
import { decodePlan, encodePlan } from '../../src/rdd/messages/plan-codec.ts'
import { CliMesh } from '../support/cli-mesh.ts'
import { shoal } from '../support/cli-process.ts'
import { Duck } from '../support/duckdb.ts'
import { releasedBuild } from '../support/released-build.ts'
import { scattered } from '../support/sql/scattered.ts'
import { tempFolder } from '../support/temp-folder.ts'
import { isFull } from '../support/thorough.ts'

/** 0.2.0 drops fields that it does not know. Without the `where` of its ranges, a shuffle would have rows several times. */
describe.runIf(isFull)('SQL beside a peer of 0.2.0', () => {
  const JOIN = `select * from '/t.parquet' a join '/t.parquet' b using (id)`
  const tuning = { wholeBytes: 0, broadcastBytes: 0, parts: 5, ranges: false, network: true, joinBudget: 0 }
  let folder, old, parquet

  beforeAll(async () => {
    folder = await tempFolder('release')
    old = await releasedBuild(folder.path, '435fdb2')
    await using duck = await Duck.open()
    const path = duck.newPath('.parquet')
    await duck.query(`copy (from range(100) t(id)) to '${path}'`)
    parquet = await readFile(path)
  })
  afterAll(() => folder[Symbol.asyncDispose]())

  test('the files are found through it, and the query is refused before a task runs', async () => {
    await using mesh = new CliMesh('sql-old-peer')
    const { cwd } = mesh
    const up = ['up', '--peers', '1', '--workers', '1', '--no-http']
    expect(await shoal(up, { cwd, program: old, timeoutMs: 180_000 })).toMatchObject({ code: 0 })
    await using client = await connect({ from: cwd })
    await client.fs.put('/t.parquet', parquet, { format: 'binary' })
    const table = client.sql(JOIN, { tuning })
    expect(await table.columns()).toEqual([{ name: 'id', type: 'BIGINT' }])
    await expect(table.collect()).rejects.toMatchObject({ code: 'TOO_OLD' })
  })

  test('it would refuse such a plan, rather than read it without its conditions', async () => {
    const table = scattered({ '/t.parquet': parquet }, 5).sql(JOIN, { tuning })
    const { lineage, environment } = insideOf(table)
    const bytes = encodePlan(await freeze(lineage, { kind: 'collect' }, environment))
    expect(JSON.stringify(decodePlan(bytes).nodes)).toMatch(/"end":\d+,"where":"hash/)
    const released = await import(join(folder.path, 'src/rdd/messages/plan-codec.ts'))
    expect(() => released.decodePlan(bytes)).toThrow(/not a plan of this version: .*version/s)
  })
})
