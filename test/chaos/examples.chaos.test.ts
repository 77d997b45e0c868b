import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import sharp from 'sharp'
import { expect, test } from 'vitest'
import type { Mesh } from '../../src/node/index.ts'
import { writePhotos } from '../../scripts/bench/support/photos.ts'
import { copyExample, installedExample } from '../support/copy-example.ts'
import { useCluster } from '../support/cluster/use-cluster.ts'
import { storeSampleFlights } from '../support/docs/sample-flights.ts'
import { tempFolder } from '../support/temp-folder.ts'
import { waitFor } from '../support/wait-for.ts'

const run = promisify(execFile)
const cluster = useCluster(3, { packages: '/nowhere' })

function runMain(cwd: string) {
  const [first] = cluster().running()
  const env = {
    ...process.env,
    SHOAL_PEER: first.addresses[0],
    SHOAL_KEY: join(first.dataDirectory, 'mesh.key'),
  }
  return run(process.execPath, ['main.ts'], { cwd, env })
}

/**
 * Runs main.ts, and kills a peer while that one runs a task.
 * @param isDue Whether the program has come to the part that is to be interrupted. @returns what it prints
 */
async function runWithDeath(cwd, isDue = async (_mesh: Mesh) => true) {
  const [first, , victim] = cluster().running()
  await using observer = await cluster().connect(first)
  const ended = runMain(cwd)
  const isBusy = async () =>
    (await isDue(observer)) &&
    (await observer.report()).peers.find(({ name }) => name === victim.name).vitals.runningTasks > 0
  await Promise.race([
    waitFor('a task at the victim', isBusy, 300_000),
    ended.then(() => expect.unreachable()),
  ])
  await victim.kill()
  const { stdout } = await ended
  await cluster().heal()
  return stdout
}

test('examples/thumbnails creates every thumbnail although a peer is killed', async () => {
  await using project = await installedExample('thumbnails')
  await writePhotos(join(project.path, 'photos'), 300)
  await using mesh = await cluster().connect()
  await mesh.fs.uploadTree(join(project.path, 'photos'), '/photos')
  await runWithDeath(project.path)
  const made = await mesh.binaryFiles('/thumbnails').collect()
  expect(made.map(([path]) => path).sort()).toEqual(
    Array.from({ length: 300 }, (_, i) => `/thumbnails/${i}.jpg.jpg`).sort(),
  )
  for (const [, bytes] of made)
    expect(await sharp(bytes).metadata()).toMatchObject({ width: 256, height: 192 })
})

test('examples/embeddings embeds every distinct chunk once although a peer is killed', async () => {
  await using project = await installedExample('embeddings')
  const flights = Array.from({ length: 1_000 }, (_, i) => `Flight ${i} leaves from gate ${i % 40}.`)
  await writeFile(join(project.path, 'documents/flights.md'), flights.join('\n\n'))
  const isEmbedding = async (mesh: Mesh) =>
    (await mesh.streams()).some(({ backlog }) => backlog?.count === 1_013)
  expect(await runWithDeath(project.path, isEmbedding)).toBe('embedded 1013 of 1016 chunks\n')
  await using mesh = await cluster().connect()
  const shape = await mesh
    .sql(
      'select count(*)::int as n, count(distinct id)::int as ids, min(len(vector))::int as size from embeddings',
    )
    .first()
  expect(shape).toEqual({ n: 1_013, ids: 1_013, size: 384 })
})

test('examples/flight-delays gives the same results although a peer is killed during the regression', async () => {
  await using project = await tempFolder('flight-delays')
  await copyExample('flight-delays', project.path)
  await using mesh = await cluster().connect()
  await storeSampleFlights(mesh)
  // The order of a sum may change its last digits.
  const query = 'select * replace (round(regression, 6) as regression) from flight_predictions order by all'
  const isFitting = async (observer: Mesh) =>
    (await observer.jobs()).some(
      ({ callSite, status }) => callSite?.startsWith('regression.ts') && status === 'done',
    )

  const printed = await runWithDeath(project.path, isFitting)
  const predictions = await mesh.sql(query).collect()
  expect(printed).toContain(`saved ${predictions.length} predictions`)

  expect((await runMain(project.path)).stdout).toBe(printed)
  expect(await mesh.sql(query).collect()).toEqual(predictions)
})
