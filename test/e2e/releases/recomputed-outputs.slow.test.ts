import { randomUUID } from 'node:crypto'
import { expect, test } from 'vitest'
import { connect, type JobEvent, type Mesh } from '../../../src/index.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { PROGRAM } from '../../support/cli/cli-process.ts'
import { RollingUpgrade, UPGRADE_TEST_MS } from '../../support/releases/rolling-upgrade.ts'
import { PREVIOUS, run, UP, useReleases } from '../../support/releases/use-releases.ts'
import { waitFor } from '../../support/wait-for.ts'

const released = useReleases([PREVIOUS])

const FILES = 6
const FILE_ROWS = 6_000
const ITEMS = 3_000
/**
 * Its shuffle has other bytes with either feature of mesh version 7. Without row counts, DuckDB builds the sales, which
 * are text. And the tuned writer has no dictionary of so many items.
 */
const QUERY = `select item, id, row_number() over (partition by item order by id) as nth
  from '/sales/*.csv' join '/items/*.parquet' using (item)`
const TUNING = { wholeBytes: 0, parts: FILES, mergeRows: 0, reuse: false }

async function putTables(client: Mesh): Promise<void> {
  for (let file = 0; file < FILES; file++) {
    const lines = Array.from(
      { length: FILE_ROWS },
      (_, at) => `${file * FILE_ROWS + at},${(at * 7) % ITEMS}\n`,
    )
    await client.fs.put(`/sales/${file}.csv`, Buffer.from(`id,item\n${lines.join('')}`), { parents: true })
  }
  await client.sql(`select range as item from range(${ITEMS})`).saveAsParquet('/items')
}

/** Runs the query, stops a peer, and runs its last step again, which needs the map outputs that the peer had. */
async function eventsAfterLoss(client: Mesh, stop: () => Promise<unknown>): Promise<JobEvent[]> {
  const table = client.sql(QUERY, { tuning: TUNING })
  const before = await table.collect()
  expect(before).toHaveLength(FILES * FILE_ROWS)
  await stop()
  const name = randomUUID()
  expect(await table.collect({ name })).toEqual(before)
  const { jobId } = await waitFor('the job to be listed', async () =>
    (await client.jobs()).find(job => job.name === name),
  )
  return await Array.fromAsync(client.jobEvents(jobId, { follow: true }))
}

function expectSameOutputs(events: readonly JobEvent[]): void {
  const stages = events.flatMap(event =>
    event.type === 'task-ended' && event.outcome === 'done' ? event.stage : [],
  )
  expect(new Set(stages).size, 'a map stage has run again').toBeGreaterThan(1)
  expect(events.filter(({ type }) => type === 'nondeterministic')).toEqual([])
}

test(
  `peers of ${PREVIOUS} and of this release recompute each other's map outputs byte for byte`,
  async () => {
    await using mesh = new CliMesh('recomputed-outputs')
    const old = released[PREVIOUS]
    await run(old, mesh, ...UP, '--peers', '3')
    const upgrade = await RollingUpgrade.of(mesh, old)
    const [first, , last] = upgrade.order

    // The peer that stops is the only one of its release. It does not lead, so the checksums are remembered.
    await upgrade.upgradeFirst()
    {
      await using client = await connect({ from: mesh.cwd })
      await putTables(client)
      expectSameOutputs(await eventsAfterLoss(client, () => run(PROGRAM, mesh, 'stop', first)))
    }
    await run(PROGRAM, mesh, ...UP)

    await upgrade.upgradeSecond()
    await using client = await connect({ from: mesh.cwd })
    expectSameOutputs(await eventsAfterLoss(client, () => run(PROGRAM, mesh, 'stop', last)))
  },
  UPGRADE_TEST_MS,
)
