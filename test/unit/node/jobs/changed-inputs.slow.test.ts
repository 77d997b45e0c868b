import { describe, expect, test } from 'vitest'
import { changedInput } from '../../../../src/node/jobs/detached/changed-inputs.ts'
import { LocalFiles } from '../../../../src/rdd/local/local-files.ts'
import { LocalRunner } from '../../../../src/rdd/local/local-runner.ts'
import { decodePlan, encodePlan, RemoteFiles, type Plan, type RDD } from '../../../../src/rdd/index.ts'
import { metaData, PROTOCOL, WrittenLog } from '../../../support/sql/delta-logs.ts'
import { Duck } from '../../../support/sql/duckdb.ts'
import { hasS3, useS3 } from '../../../support/rdd/use-s3.ts'
import { SqlContext } from '../../../../src/sql/index.ts'

/** The plan that a detached save of these rows stores. */
async function storedPlan(
  rows: (context: SqlContext) => Pick<RDD<unknown>, 'detached'>,
  files = new LocalFiles({}),
): Promise<Plan> {
  const { promise, resolve, reject } = Promise.withResolvers<Plan>()
  const detach = (plan: Plan): Promise<never> => {
    resolve(decodePlan(encodePlan(plan)))
    return Promise.reject(new Error('only the plan is wanted'))
  }
  const context = new SqlContext({ runner: new LocalRunner({ files }), files, detacher: { detach } })
  await rows(context).detached().saveAsJsonLines('/out').catch(reject)
  return await promise
}

test('a later commit does not change the version of a Delta table that a job reads', async () => {
  await using duck = await Duck.open()
  const files = new LocalFiles()
  const log = new WrittenLog(files, duck)
  log.commit(PROTOCOL, metaData({ id: 'integer' }), await log.add('0.parquet', 'select 1 as id'))
  const plans = [
    await storedPlan(context => context.parquet('/t'), files),
    await storedPlan(context => context.sql(`from '/t'`), files),
  ]
  log.commit(await log.add('1.parquet', 'select 2 as id'))
  for (const plan of plans) expect(await changedInput(plan, files, {})).toBeUndefined()
})

describe.runIf(hasS3)('objects in S3', () => {
  const s3 = useS3()
  const SOURCES = {
    textFile: (context: SqlContext, path: string) => context.textFile(path, { minPartitions: 5 }),
    csv: (context: SqlContext, path: string) => context.csv(path),
    sql: (context: SqlContext, path: string) => context.sql(`from '${path}'`),
  }

  test.each(Object.entries(SOURCES))('that %s reads are checked for changes', async (_name, source) => {
    const bucket = await s3.bucket({ 'in/a.csv': 'n\n1\n', 'in/b.csv': 'n\n2\n' })
    const plan = await storedPlan(context => source(context, `${bucket}/in/*.csv`))
    const changed = () => changedInput(plan, new RemoteFiles(new LocalFiles({})), {})
    await s3.put(`${bucket}/in/notes.txt`, 'not an input')
    expect(await changed()).toBeUndefined()
    await s3.put(`${bucket}/in/c.csv`, 'n\n3\n')
    expect(await changed()).toEqual({ path: `${bucket}/in/c.csv`, change: 'added' })
    await s3.put(`${bucket}/in/b.csv`, 'n\n9\n')
    expect(await changed()).toEqual({ path: `${bucket}/in/b.csv`, change: 'replaced' })
    await s3.direct.deleteObject({ Bucket: bucket.slice('s3://'.length), Key: 'in/a.csv' })
    expect(await changed()).toEqual({ path: `${bucket}/in/a.csv`, change: 'removed' })
  })
})
