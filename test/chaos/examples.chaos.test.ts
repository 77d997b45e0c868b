import { execFile } from 'node:child_process'
import { appendFile, cp, readFile, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import sharp from 'sharp'
import { expect, test } from 'vitest'
import { writePhotos } from '../../scripts/bench/support/photos.ts'
import { tempFolder } from '../support/temp-folder.ts'
import { useCluster } from '../support/cluster/use-cluster.ts'
import { waitFor } from '../support/wait-for.ts'
import { PACKAGE } from '../support/package/tested-package.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const run = promisify(execFile)
const cluster = useCluster(3, { packages: '/nowhere' })

/** A copy of the example with its packages, far from the peers. */
async function installed(name) {
  const folder = await tempFolder(name)
  await cp(join(ROOT, 'examples', name), folder.path, { recursive: true })
  const manifest = JSON.parse(await readFile(join(folder.path, 'package.json'), 'utf8'))
  delete manifest.dependencies.shoal
  await writeFile(join(folder.path, 'package.json'), JSON.stringify(manifest))
  await run('npm', ['install', '--ignore-scripts', '--prefer-offline', '--no-audit'], { cwd: folder.path })
  await symlink(PACKAGE, join(folder.path, 'node_modules', 'shoal'))
  return folder
}

/** Runs main.ts, and kills a peer while that one runs a task. @returns what it prints */
async function runWithDeath(cwd) {
  const [first, , victim] = cluster().running()
  const env = {
    ...process.env,
    SHOAL_PEER: first.addresses[0],
    SHOAL_KEY: join(first.dataDirectory, 'mesh.key'),
  }
  await using observer = await cluster().connect(first)
  const ended = run(process.execPath, ['main.ts'], { cwd, env })
  const isBusy = async () =>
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
  await using project = await installed('thumbnails')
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

test('examples/embeddings embeds every valid sentence although a peer is killed', async ({ skip }) => {
  await using project = await installed('embeddings')
  await run(process.execPath, ['download.ts'], { cwd: project.path, timeout: 300_000 }).catch(error => {
    skip(`the model could not be downloaded: ${error.stderr}`)
  })
  const others = Array.from({ length: 1_000 }, (_, i) =>
    JSON.stringify({ id: 100 + i, text: `Flight ${i} leaves from gate ${i % 40}.` }),
  )
  await appendFile(join(project.path, 'sentences.jsonl'), `${others.join('\n')}\n{"id": cut off\n`)
  const printed = await runWithDeath(project.path)
  expect(printed).toContain('The cat sleeps on the sofa. → A kitten naps on the couch.')
  expect(printed).toContain('Boil the noodles for nine minutes. → Cook the pasta in salted water.')
  await using mesh = await cluster().connect()
  const shape = await mesh
    .sql(`select count(distinct id)::int as n, min(len(vector))::int as size from '/vectors'`)
    .first()
  expect(shape).toEqual({ n: 1_008, size: 384 })
})
