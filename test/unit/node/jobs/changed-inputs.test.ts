import { describe, expect, test } from 'vitest'
import { changedInput } from '../../../../src/node/jobs/detached/changed-inputs.ts'
import { DatasetContext } from '../../../../src/rdd/dataset/context.ts'
import { LocalFiles } from '../../../../src/rdd/local/local-files.ts'
import { LocalRunner } from '../../../../src/rdd/local/local-runner.ts'
import { decodePlan, encodePlan, RemoteFiles, type Plan, type RDD } from '../../../../src/rdd/index.ts'
import { hasS3, useS3 } from '../../../support/use-s3.ts'

/** The plan that a detached save of these rows stores. */
async function storedPlan(rows: (context: DatasetContext) => Pick<RDD<unknown>, 'detached'>): Promise<Plan> {
  const files = new LocalFiles({})
  const { promise, resolve, reject } = Promise.withResolvers<Plan>()
  const detach = (plan: Plan): Promise<never> => {
    resolve(decodePlan(encodePlan(plan)))
    return Promise.reject(new Error('only the plan is wanted'))
  }
  const context = new DatasetContext({ runner: new LocalRunner({ files }), files, detacher: { detach } })
  await rows(context).detached().saveAsJsonLines('/out').catch(reject)
  return await promise
}

describe.runIf(hasS3)('objects in S3', () => {
  const s3 = useS3()
  const SOURCES = {
    textFile: (context: DatasetContext, path: string) => context.textFile(path, { minPartitions: 5 }),
    csv: (context: DatasetContext, path: string) => context.csv(path),
    sql: (context: DatasetContext, path: string) => context.sql(`from '${path}'`),
  }

  test.each(Object.entries(SOURCES))('that %s reads are listed again', async (_name, source) => {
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
