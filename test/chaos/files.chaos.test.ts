import { createHash, randomBytes } from 'node:crypto'
import { readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { afterAll, expect, test } from 'vitest'
import { below, hasCode, shuffled } from '../../src/base/index.ts'
import type { Mesh } from '../../src/node/index.ts'
import { ChaosRounds, ROUNDS } from '../support/chaos/chaos-rounds.ts'
import { gatherBytes } from '../support/file-bytes.ts'
import { tempFolder } from '../support/temp-folder.ts'
import { useCluster } from '../support/cluster/use-cluster.ts'

const KIB = 1024
/** Of one writer in one round; it stops when the peers are killed. */
const FILES_MAX = 100
/** Eight batches. */
const FOLDER_FILES = 800

const cluster = useCluster(5, { repair: { graceMs: 1_000 } })
const report = new ChaosRounds()

/** Hash of every file whose `put` was acknowledged, by path. */
const acknowledged = new Map<string, string>()
/** Files whose `put` has an unknown outcome. Each may be complete or absent. */
const unknown = new Map<string, string>()

afterAll(() => {
  console.log(`\n${report.table()}\n${acknowledged.size} files acknowledged, ${unknown.size} unknown`)
})

/** Writes one file in chunks of 64 KiB and records the outcome. */
async function put(mesh: Mesh, path: string, bytes: Buffer): Promise<void> {
  const hash = createHash('sha256').update(bytes).digest('hex')
  async function* source(): AsyncGenerator<Uint8Array> {
    for (let at = 0; at < bytes.length; at += 64 * KIB) {
      yield bytes.subarray(at, at + 64 * KIB)
      await wait(2)
    }
  }
  try {
    await mesh.fs.put(path, source(), { format: 'binary', partitionBytes: 256 * KIB, parents: true })
    acknowledged.set(path, hash)
  } catch (error) {
    unknown.set(path, hash)
    if (!(error instanceof Error)) throw error
  }
}

/** Every acknowledged file must read back. Any other file must have an unknown outcome and be complete. */
async function check(mesh: Mesh, directory: string): Promise<void> {
  const listed = (await mesh.fs.ls(directory).catch(error => orNothing(error))).map(entry => entry.path)
  const here = [...acknowledged.keys()].filter(path => path.startsWith(`${directory}/`))
  expect(here.filter(path => !listed.includes(path))).toEqual([])
  for (const path of listed) {
    const bytes = await gatherBytes(mesh.fs.get(path))
    const hash = createHash('sha256').update(bytes).digest('hex')
    expect(hash, path).toBe(acknowledged.get(path) ?? unknown.get(path))
  }
}

/** The directory does not exist until its first file is created. */
function orNothing(error: unknown): never[] {
  if (hasCode(error, 'NOT_FOUND')) return []
  throw error
}

const heal = (): Promise<void> => cluster().heal()

test('a put succeeds when a peer is killed at a random moment', async () => {
  const failures = await report.run(
    'kill a peer during put',
    ROUNDS,
    async ({ round, random, took }) => {
      const [attached, victim] = shuffled(random, cluster().running())
      const mesh = await cluster().connect(attached)
      try {
        const startMs = performance.now()
        const path = `/put/${round}`
        const writing = put(mesh, path, randomBytes((512 + below(random, 1_536)) * KIB))
        await wait(below(random, 400))
        await victim!.kill()
        await writing
        took('put', performance.now() - startMs)
        // Losing one of five peers must not fail the put: two acknowledgements are enough.
        expect([...unknown.keys()]).not.toContain(path)
        await check(mesh, '/put')
      } finally {
        await mesh.close()
      }
    },
    heal,
  )
  expect(failures).toEqual([])
})

test.each(['the leader', 'all five'] as const)(
  'a folder upload into packs loses no acknowledged file with %s killed',
  async victims => {
    await using folder = await tempFolder('folder')
    const hashes = new Map<string, string>()
    for (let at = 0; at < FOLDER_FILES; at++) {
      const bytes = randomBytes((at * 37) % (6 * KIB))
      await writeFile(join(folder.path, String(at)), bytes)
      hashes.set(String(at), createHash('sha256').update(bytes).digest('hex'))
    }
    const failures = await report.run(
      `kill ${victims} during a folder put`,
      Math.ceil(ROUNDS / 4),
      async ({ round, random }) => {
        const leader = await cluster().leader()
        const others = cluster()
          .running()
          .filter(peer => peer !== leader)
        const directory = `/folders/${victims}/${round}`
        for (const [name, hash] of hashes) unknown.set(`${directory}/${name}`, hash)
        let stored = 0
        {
          await using mesh = await cluster().connect(shuffled(random, others)[0])
          const over = new AbortController()
          const due = Promise.withResolvers<void>()
          const killAfter = 1 + below(random, FOLDER_FILES / 2)
          const putting = mesh.fs.uploadTree(folder.path, directory, {
            parents: true,
            parallel: 200,
            signal: over.signal,
            onFile: ({ path }) => {
              acknowledged.set(path, unknown.get(path)!)
              unknown.delete(path)
              if (++stored === killAfter) due.resolve()
            },
          })
          const ended = Promise.allSettled([putting])
          await Promise.race([due.promise, putting])
          await wait(below(random, 30))
          if (victims === 'the leader') {
            await leader.kill()
            await putting
            expect(stored).toBe(FOLDER_FILES)
          } else {
            await Promise.all(cluster().peers.map(peer => peer.kill()))
            over.abort()
            await ended
          }
        }
        await heal()
        await using again = await cluster().connect()
        await check(again, directory)
      },
      heal,
    )
    expect(failures).toEqual([])
    for (const { dataDirectory } of cluster().peers)
      expect(await readdir(join(dataDirectory, 'blocks', 'packs'))).not.toEqual([])
  },
)

test('acknowledged files survive when all five peers are killed at once during writes', async () => {
  const failures = await report.run(
    'kill all five',
    ROUNDS,
    async ({ round, random, took }) => {
      const mesh = await cluster().connect()
      const directory = `/all/${round}`
      const over = new AbortController()
      const writers = Promise.all(
        Array.from({ length: 4 }, async (_, writer) => {
          for (let i = 0; i < FILES_MAX && !over.signal.aborted; i++) {
            await put(mesh, `${directory}/${writer}-${i}`, randomBytes(below(random, 600 * KIB)))
          }
        }),
      )
      await wait(500 + below(random, 1_500))
      over.abort()
      await Promise.all(cluster().peers.map(peer => peer.kill()))
      await mesh.close()
      await writers
      const startMs = performance.now()
      await cluster().heal()
      took('mesh serves again', performance.now() - startMs)
      const again = await cluster().connect()
      await check(again, directory)
      await again.close()
    },
    heal,
  )
  expect(failures).toEqual([])
  const mesh = await cluster().connect()
  for (let round = 1; round <= ROUNDS; round++) await check(mesh, `/all/${round}`)
})
