import { mkdir, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'vitest'
import type { Mesh } from '../../../src/index.ts'
import type { CliMesh } from '../cli/cli-mesh.ts'
import { PROGRAM, startShoal } from '../cli/cli-process.ts'
import { bytesOf } from '../file-bytes.ts'
import { sparkFiles } from '../sql/spark-tables.ts'
import { waitFor } from '../wait-for.ts'
import { UPGRADE_TEST_MS } from './rolling-upgrade.ts'
import { restart, run } from './use-releases.ts'

/** Programs that clients of this release and of the previous one run against peers of either or both. */

const fixture = (path: string): string =>
  fileURLToPath(new URL(`../../fixtures/upgrade-programs/${path}`, import.meta.url))
export const JOBS_PROGRAM = fixture('jobs.mjs')
export const HELD_SHUFFLE_PROGRAM = fixture('held-shuffle.mjs')
const SHUFFLED_SQL_PROGRAM = fixture('shuffled-sql.mjs')
const SPANNING_PROGRAM = fixture('spanning.mjs')
const ROWS_PROGRAM = fixture('rows.mjs')
const HELD_SQL_PROGRAM = fixture('held-sql.mjs')

/** The result of the job of `startSpanningJob`, sorted by key. */
export const SPANNING_SUMS = Array.from({ length: 40 }, (_, key) => [
  key,
  Array.from({ length: 25 }, (_, n) => (40 * n + key) ** 2).reduce((a, b) => a + b),
])

/** Detaches a job whose last part waits until `release` is called, so that its shuffle is read again after each restart. */
export async function startSpanningJob(mesh: CliMesh, client: Mesh, program: string) {
  const releaseFile = join(mesh.cwd, 'released')
  const detached = await run(program, mesh, 'run', '--detach', '--json', SPANNING_PROGRAM, releaseFile)
  const { jobId } = JSON.parse(detached) as { jobId: string }
  const job = client.detachedJob<[number, number][]>(jobId)
  await waitFor('the unblocked parts of the job', async () => (await job.status()).parts.done === 3)
  return { job, release: () => writeFile(releaseFile, '') }
}

/** Upgrades a peer while a released client is in the midst of a SQL shuffle and a MERGE. @param flags For the upgraded peer. */
export async function upgradeDuringSql(
  mesh: CliMesh,
  name: string,
  program: string,
  ...flags: string[]
): Promise<void> {
  const folder = join(mesh.cwd, `held-${name}`)
  await mkdir(folder)
  const otherPeer = name === 'p1' ? 'p2' : 'p1'
  const command = startShoal(['run', '--peer', otherPeer, HELD_SQL_PROGRAM, `/held-${name}`, folder], {
    cwd: mesh.cwd,
    program,
    timeoutMs: UPGRADE_TEST_MS / 3,
  })
  try {
    const expectHeld = async () => {
      expect((await readdir(folder)).toSorted(), command.output()).toEqual(['join', 'merge'])
      return true
    }
    await waitFor('a task of the join and one of the MERGE', expectHeld, 180_000)
    await restart(mesh, name, PROGRAM, ...flags)
    await writeFile(join(folder, 'released'), '')
    const ran = await command.ended
    expect(ran, ran.stderr).toMatchObject({ code: 0, stdout: 'done\n' })
  } finally {
    command.kill('SIGKILL')
  }
}

/** Shuffles, saves and SQL. @param directory A new one, for its output. */
export async function expectJobs(
  mesh: CliMesh,
  program: string,
  peer: string,
  directory: string,
): Promise<void> {
  expect(await run(program, mesh, 'run', '--peer', peer, JOBS_PROGRAM, directory), directory).toBe('done\n')
}

/** Shuffles by keys that DuckDB 1.5 and 2.0 hash differently, and reads columns that they name differently. */
export async function expectShuffledSql(mesh: CliMesh, program: string, directory: string): Promise<void> {
  expect(await run(program, mesh, 'run', SHUFFLED_SQL_PROGRAM, directory), directory).toBe('done\n')
}

/** Typed saves, table changes and deletion vectors. It needs `putInputs`. */
export async function expectTypedRows(mesh: CliMesh, program: string, directory: string): Promise<void> {
  expect(await run(program, mesh, 'run', ROWS_PROGRAM, directory), directory).toBe('done\n')
}

/** Stores a table with deletion vectors that Spark has written, and `/sales.csv`. */
export async function putInputs(client: Mesh): Promise<void> {
  for (const [path, content] of Object.entries(sparkFiles()))
    if (path.startsWith('/tables/vectors/')) await client.fs.put(path, bytesOf(content), { parents: true })
  await client.fs.put('/sales.csv', bytesOf('id,amount,note\n1,10,first\n2,20,second\n'))
}

export async function isPruned(client: Mesh, jobId: string): Promise<boolean> {
  for await (const event of client.jobEvents(jobId, { follow: true }))
    if (event.type === 'job-started') return event.stages.some(({ pruning }) => pruning !== undefined)
  throw new Error(`job ${jobId} has no job-started event`)
}
