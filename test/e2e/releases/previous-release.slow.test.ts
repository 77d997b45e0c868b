import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { connect, type Mesh } from '../../../src/index.ts'
import { VERSION } from '../../../src/node/version.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { PROGRAM } from '../../support/cli/cli-process.ts'
import { endOf, runOf } from '../../support/cli/submit-project.ts'
import { SPANNING_SUMS, startSpanningJob, upgradeDuringSql } from '../../support/releases/client-programs.ts'
import { describeRecordedMesh } from '../../support/releases/recorded-mesh.ts'
import { RollingUpgrade, UPGRADE_TEST_MS } from '../../support/releases/rolling-upgrade.ts'
import { startSmallQueries } from '../../support/releases/small-query-load.ts'
import { PREVIOUS, restart, run, UP, useReleases } from '../../support/releases/use-releases.ts'
import { runs } from '../../support/seeds.ts'
import { waitFor } from '../../support/wait-for.ts'

/**
 * The essential cases for the previous release. CI runs them for every commit, so further ones belong in the other files of this
 * folder.
 */

const released = useReleases([PREVIOUS])

describeRecordedMesh(PREVIOUS)

/** Renames, reads and shuffles in a loop. Disposal stops the loop, and throws its first failure. */
function startLoad(client: Mesh): AsyncDisposable {
  let isOver = false
  const running = (async () => {
    for (const name of ['a', 'b', 'c'])
      await client.fs.put(`/lines/${name}`, 'line\nline\n', { parents: true })
    await client.fs.mkdir('/load/0', { parents: true })
    for (let turn = 1; ; turn++) {
      await client.fs.mv(`/load/${turn - 1}`, `/load/${turn}`)
      expect(await client.fs.ls('/load')).toMatchObject([{ name: String(turn) }])
      const pairs = client.textFile('/lines/*').map(line => [line, turn])
      expect(await pairs.reduceByKey((a, b) => a + b, 6).collect()).toEqual([['line', 6 * turn]])
      if (isOver) return
      await setTimeout(runs(5_000, 500))
    }
  })()
  running.catch(() => {})
  return {
    async [Symbol.asyncDispose]() {
      isOver = true
      await running
    },
  }
}

const STREAM = `export default async mesh => {
  for await (const batch of mesh.newFiles('/inbox/*', { checkpoint: 'load', follow: true, maxFiles: 1 }))
    await mesh.jsonLines(batch.paths).saveAsTable('streamed', { mode: 'append', ...batch.txn })
}`

/** Adds a file for the stream, whose only row has the file's name. */
async function feedStream(client: Mesh, name: string): Promise<void> {
  await client.fs.put(`/inbox/${name}`, `${JSON.stringify({ name })}\n`, { parents: true })
}

/** Adds one more file, and expects that the run goes on and has loaded each file once. */
async function expectStreamed(client: Mesh, runId: string, round: string): Promise<void> {
  await feedStream(client, round)
  const hasSettled = async () => {
    const [stream] = await client.streams()
    return stream?.backlog?.count === 0 || (await runOf(client, runId)).status !== 'running'
  }
  await waitFor(`the stream to load ${round}`, hasSettled, 180_000)
  const { status, reason } = await runOf(client, runId)
  expect(status, reason).toBe('running')
  // This release's SQL needs an upgraded peer.
  const names = await client
    .parquet<{ name: string }>('/tables/streamed')
    .map(({ name }) => name)
    .collect()
  expect(names.toSorted()).toEqual((await client.fs.ls('/inbox')).map(({ name }) => name))
}

const REPORT = `export default async mesh => {
  const tuning = { wholeBytes: 0, mergeRows: 0, parts: 3 }
  const text = 'create table report as select distinct name, $node as node from streamed'
  await mesh.execute(text, { tuning, values: { node: process.versions.node } })
}`

/** A new run goes to a follower without one. Its peer's Shoal plans its SQL, whichever release has submitted it. */
async function expectPlannedByUpgradedPeer(mesh: CliMesh, client: Mesh, program: string): Promise<void> {
  await writeFile(join(mesh.cwd, 'report.mjs'), REPORT)
  const { status, reason } = await endOf(client, (await run(program, mesh, 'submit', 'report.mjs')).trim())
  expect(status, reason).toBe('done')
  const nodes = await client.sql('select node from report').collect()
  expect(nodes).toEqual((await client.fs.ls('/inbox')).map(() => ({ node: process.versions.node })))
}

test(
  `a rolling upgrade from ${PREVIOUS} interrupts no job, statement, stream or client`,
  async () => {
    await using mesh = new CliMesh('previous-release')
    const old = released[PREVIOUS]
    await run(old, mesh, ...UP, '--peers', '3')
    // This client stays connected for the whole upgrade.
    await using client = await connect({ from: mesh.cwd })
    expect(
      await client
        .range(1)
        .map(() => process.versions.node)
        .first(),
    ).toMatch(/^24\./)
    const spanning = await startSpanningJob(mesh, client, old)
    await writeFile(join(mesh.cwd, 'stream.mjs'), STREAM)
    const streamId = (await run(old, mesh, 'submit', 'stream.mjs')).trim()
    await expectStreamed(client, streamId, 'first')
    await using load = startLoad(client)
    const upgrade = await RollingUpgrade.of(mesh, old)
    const [first, second, last] = upgrade.order

    await feedStream(client, first)
    await upgradeDuringSql(mesh, first, old, '--postgres')
    await expectStreamed(client, streamId, 'old-leader')
    // Only the upgraded peer can run what an upgraded peer or client plans.
    const tuning = { wholeBytes: 0, mergeRows: 0, parts: 3 }
    expect(await client.sql('select distinct name from streamed', { tuning }).count()).toBe(3)
    await using smallQueries = await startSmallQueries(mesh, client, first)
    expect(await smallQueries.paths()).toEqual(['job', 'job'])

    await feedStream(client, second)
    await restart(mesh, second, PROGRAM)
    await expectStreamed(client, streamId, 'two-upgraded')
    await expectPlannedByUpgradedPeer(mesh, client, old)
    await upgrade.transferLeadership()
    await expectStreamed(client, streamId, 'new-leader')
    expect(await smallQueries.paths()).toEqual(['job', 'job'])

    await feedStream(client, last)
    await upgradeDuringSql(mesh, last, old)
    await expectStreamed(client, streamId, 'upgraded')
    await expect.poll(() => smallQueries.paths(), { timeout: 120_000 }).toEqual(['short', 'short'])
    const replacement = await run(PROGRAM, mesh, 'submit', 'stream.mjs', '--replace')
    await expectStreamed(client, replacement.trim(), 'replaced')
    await load[Symbol.asyncDispose]()
    await smallQueries[Symbol.asyncDispose]()

    const { peers } = await client.report()
    expect(peers.map(({ vitals }) => vitals?.version)).toEqual([VERSION, VERSION, VERSION])
    expect(await spanning.job.status()).toMatchObject({ status: 'running' })
    await spanning.release()
    expect((await spanning.job.result()).toSorted(([a], [b]) => a - b)).toEqual(SPANNING_SUMS)
  },
  UPGRADE_TEST_MS,
)
