import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { connect, type Mesh } from '../../../src/index.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { PROGRAM } from '../../support/cli/cli-process.ts'
import {
  expectJobs,
  expectTypedRows,
  isPruned,
  putInputs,
  SPANNING_SUMS,
  startSpanningJob,
} from '../../support/releases/client-programs.ts'
import { COMMITS, PREVIOUS, run, UP, useReleases } from '../../support/releases/use-releases.ts'

/** Runs the programs of every release since 0.2.0 on peers of this one. */

const VERSIONS = Object.keys(COMMITS)
const released = useReleases(VERSIONS)
const since = (version: string): string[] => VERSIONS.slice(VERSIONS.indexOf(version))

let mesh: CliMesh
let client: Mesh

beforeAll(async () => {
  mesh = new CliMesh('old-clients')
  await run(PROGRAM, mesh, ...UP, '--peers', '3')
  client = await connect({ from: mesh.cwd })
  await putInputs(client)
})
afterAll(async () => {
  await client?.close()
  await mesh?.[Symbol.asyncDispose]()
})

test.for(VERSIONS)('a client of %s runs jobs', async version => {
  await expectJobs(mesh, released[version], 'p1', `/jobs/${version}`)
})

test.for(since('0.5.0'))('a client of %s saves typed rows and changes tables', async version => {
  await expectTypedRows(mesh, released[version], `/rows/${version}`)
})

// A client decodes the stored plan when it resumes a job.
test.for(since('0.3.0'))('a client of %s resumes a save with pruned rows', async version => {
  const flag = join(mesh.cwd, randomUUID())
  const amounts = client.csv('/sales.csv', { header: true }).map(({ amount }) => {
    if (!existsSync(flag)) throw new Error('not yet')
    return amount
  })
  const job = await amounts.detached().saveAsTextFile(flag)
  await expect(job.wait()).rejects.toThrow('not yet')
  expect(await isPruned(client, job.jobId)).toBe(true)
  await writeFile(flag, '')
  await run(released[version], mesh, 'job', 'resume', job.jobId)
  await job.wait()
  expect(await client.textFile(flag).collect()).toEqual(['10', '20'])
})

test('every client fetches the result of a job that the previous release has detached', async () => {
  const { job, release } = await startSpanningJob(mesh, client, released[PREVIOUS])
  await release()
  await job.wait()
  for (const [program, ...options] of [...Object.values(released).map(each => [each, '--keep']), [PROGRAM]]) {
    const { result } = JSON.parse(await run(program, mesh, 'job', 'result', job.jobId, '--json', ...options))
    expect(result.toSorted(([a], [b]) => a - b)).toEqual(SPANNING_SUMS)
  }
})
