import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { FileService } from '../../../../../src/dht/index.ts'
import { createLocal, type ShoalContext } from '../../../../../src/index.ts'
import { JobClient } from '../../../../../src/node/jobs/requester/job-client.ts'
import { environmentOf } from '../../../../../src/rdd/dataset/context.ts'
import { InProcessMesh } from '../../../../support/cluster/in-process-mesh.ts'

const VACUUM = 'vacuum t retain 0 hours'
/** Each deletes the row 1. The first replaces only the vector, and the second also the data files. */
const OTHER_WRITES = {
  vector: `delete from t where id = 1; ${VACUUM}`,
  'data file': `delete from t where id = 1; reorg t apply (purge); ${VACUUM}`,
}
/** With the number of rows and the sum of `n` that each leaves, together with the other write. */
const STATEMENTS = [
  ['delete from t where id = 2', 17, 0],
  ['update t set n = n + 1 where id = 2', 18, 1],
  ['merge into t using (select 2 as id) s using (id) when matched then update set n = n + 1', 18, 1],
  ['insert into t select id + 100, 1 from t where id < 3', 19, 1],
  ['optimize t', 18, 0],
  ['reorg t apply (purge)', 18, 0],
  ['alter table t alter n type bigint', 18, 0],
] as const

const create = (mesh: ShoalContext) =>
  mesh.execute(`drop table if exists t;
    create table t tblproperties (delta.enableDeletionVectors = true) as select id, 0 as n from range(10) r(id);
    insert into t select id, 0 from range(10, 20) r(id);
    delete from t where id = 0`)
const totals = (mesh: ShoalContext) =>
  mesh.sql('select count(*)::int as count, sum(n)::int as sum from t').first()

/** Runs `action` before one lookup of the table's vectors. @param skipped The lookups before it. */
function beforeLookup(mesh: ShoalContext, skipped: number, action: () => Promise<unknown>) {
  const { files } = environmentOf(mesh)
  const resolve = files.resolveFiles.bind(files)
  const state = { hasRun: false, [Symbol.dispose]: () => spy.mockRestore() }
  const spy = vi.spyOn(files, 'resolveFiles').mockImplementation(async (paths, options) => {
    if (paths.some(path => path.endsWith('.bin')) && skipped-- === 0) {
      state.hasRun = true
      await action()
    }
    return await resolve(paths, options)
  })
  return state
}

describe.each(Object.entries(OTHER_WRITES))('without a trash, after VACUUM has removed a %s', (_, other) => {
  test.each(STATEMENTS)('%s runs again, whichever lookup finds that', async (sql, count, sum) => {
    for (let skipped = 0; ; skipped++) {
      await using mesh = createLocal()
      await create(mesh)
      using interference = beforeLookup(mesh, skipped, () => mesh.execute(other))
      await mesh.execute(sql)
      if (!interference.hasRun) return expect(skipped).toBeGreaterThan(0)
      expect(await totals(mesh)).toEqual({ count, sum })
    }
  })
})

test('a save with replaceWhere runs again', async () => {
  await using mesh = createLocal()
  await create(mesh)
  using _ = beforeLookup(mesh, 0, () => mesh.execute(OTHER_WRITES.vector))
  await mesh.sql('select 2 as id, 5 as n').saveAsTable('t', { mode: 'overwrite', replaceWhere: 'id = 2' })
  expect(await totals(mesh)).toEqual({ count: 18, sum: 5 })
})

test.each(['.bin', '.parquet'])('a lost %s file is an error, also beside VACUUM', async ending => {
  await using mesh = createLocal()
  await create(mesh)
  await mesh.execute('delete from t where id = 10')
  const newest = mesh.files
    .list('/tables/t')
    .filter(path => path.endsWith(ending))
    .sort((a, b) => mesh.files.store.stat(a).modifiedMs! - mesh.files.store.stat(b).modifiedMs!)
    .at(-1)!
  const lost = { code: 'NOT_FOUND', message: expect.stringContaining(newest) }
  using interference = beforeLookup(mesh, 0, async () => {
    await mesh.execute(OTHER_WRITES.vector)
    await mesh.fs.rm(newest)
  })
  await expect(mesh.execute('update t set n = 1')).rejects.toMatchObject(lost)
  expect(interference.hasRun).toBe(true)
  await expect(mesh.execute('optimize t')).rejects.toMatchObject(lost)
})

test('a source that names a removed version is an error', async () => {
  await using mesh = createLocal()
  await create(mesh)
  await mesh.execute(OTHER_WRITES.vector)
  const merge = 'merge into t using (from t at (version => 2)) s using (id) when matched then delete'
  await expect(mesh.execute(merge)).rejects.toMatchObject({ code: 'NOT_FOUND' })
})

describe('in a mesh whose trash is emptied', () => {
  let cluster: InProcessMesh
  let service: FileService
  beforeAll(async () => {
    using start = vi.spyOn(FileService.prototype, 'start')
    cluster = await InProcessMesh.start(1, { files: { removedGraceMs: 0, orphanSweepMs: 3_600_000 } })
    service = start.mock.contexts[0]
  })
  afterAll(() => cluster[Symbol.asyncDispose]())

  test.each([
    ['vector', ...STATEMENTS[2]],
    ['data file', ...STATEMENTS[4]],
  ] as const)('a task misses a %s, and %s runs again', async (kind, sql, count, sum) => {
    const { mesh } = cluster.peers[0]
    await create(mesh)
    // oxlint-disable-next-line typescript/unbound-method -- It is called with the client as `this`.
    const { run } = JobClient.prototype
    const failures: unknown[] = []
    using spy = vi.spyOn(JobClient.prototype, 'run').mockImplementation(async function* (plan, ...rest) {
      if (!JSON.stringify(plan.nodes).includes('deletion_vector')) return yield* run.call(this, plan, ...rest)
      spy.mockRestore()
      await mesh.execute(OTHER_WRITES[kind])
      await mesh.fs.expunge()
      await service.collectOrphans()
      try {
        yield* run.call(this, plan, ...rest)
      } catch (error) {
        failures.push(error)
        throw error
      }
    })
    await mesh.execute(sql)
    expect(failures).toMatchObject([{ code: 'BLOCK_UNAVAILABLE' }])
    expect(await totals(mesh)).toEqual({ count, sum })
  })
})
