import { randomUUID } from 'node:crypto'
import { expect, test } from 'vitest'
import { connect, udf, type Mesh } from '../../../src/index.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { PROGRAM, shoal } from '../../support/cli/cli-process.ts'
import {
  expectJobs,
  expectShuffledSql,
  expectTypedRows,
  isPruned,
  JOBS_PROGRAM,
  putInputs,
  upgradeDuringSql,
} from '../../support/releases/client-programs.ts'
import { RollingUpgrade, UPGRADE_TEST_MS } from '../../support/releases/rolling-upgrade.ts'
import { PREVIOUS, run, UP, useReleases } from '../../support/releases/use-releases.ts'
import {
  expectedPairs,
  initialState,
  iteratedWithActions,
  SHUFFLED_STEPS,
  sortedPairs,
} from '../../support/rdd/loops.ts'
import { inRotation } from '../../support/seeds.ts'
import { waitFor } from '../../support/wait-for.ts'

/** Runs jobs of this release and of the previous one in each phase of a rolling upgrade. */

const released = useReleases([PREVIOUS])

/** Peers of both releases must name part files alike, and write those of empty partitions. */
async function expectPlainSaves(client: Mesh, round: string): Promise<void> {
  const [text, json] = [`/${round}/text`, `/${round}/json`]
  const lines = client.parallelize(['a', '', 'b'.repeat(2_000_000)], 3).filter(line => line !== '')
  await Promise.all([
    lines.saveAsTextFile(text),
    lines
      .detached()
      .saveAsJsonLines(json)
      .then(job => job.wait()),
  ])
  const sizes = async (path: string) =>
    (await client.fs.ls(path)).map(file => `${file.name} ${file.sizeBytes}`)
  expect(await sizes(text)).toEqual(['_SUCCESS 0', 'part-00000 2', 'part-00001 0', 'part-00002 2000001'])
  expect((await sizes(json)).slice(1, 3)).toEqual(['part-00000.jsonl 4', 'part-00001.jsonl 0'])
}

/** The rows of a CSV file's many copies, which peers of both releases read. @returns the distinct ones */
async function untidyRows(client: Mesh): Promise<string[]> {
  const rows = client.csv('/untidy', { header: true, types: true })
  return await rows
    .map(row => JSON.stringify(row))
    .distinct()
    .collect()
}

/** Runs a job that reads one field, attached and detached. @returns whether each was pruned */
async function runPrunable(client: Mesh): Promise<boolean[]> {
  const amounts = client.csv('/sales.csv', { header: true }).map(({ amount }) => amount)
  const name = randomUUID()
  expect(await amounts.collect({ name })).toEqual(['10', '20'])
  const detached = await amounts.detached().collect()
  expect(await detached.result({ keep: true })).toEqual(['10', '20'])
  const attached = await waitFor('the job to be listed', async () =>
    (await client.jobs()).find(job => job.name === name),
  )
  return await Promise.all([attached, detached].map(({ jobId }) => isPruned(client, jobId)))
}

test(
  `jobs, saves and queries give the same results throughout a rolling upgrade from ${PREVIOUS}`,
  async () => {
    await using mesh = new CliMesh('rolling-upgrade')
    const old = released[PREVIOUS]
    await run(old, mesh, ...UP, '--peers', '3')
    // This client stays connected for the whole upgrade.
    await using client = await connect({ from: mesh.cwd })
    await putInputs(client)
    for (let copy = 0; copy < 12; copy++)
      await client.fs.put(`/untidy/${copy}.csv`, Buffer.from('item; price\ntea; 9,50\n;\n'), {
        parents: true,
      })
    const calling = client.sql('select twice(4) as n', {
      functions: { twice: udf('INTEGER', (n: number) => 2 * n) },
    })
    const expectRound = async (round: string, turn: number): Promise<void> => {
      for (const [name, program] of inRotation(Object.entries({ new: PROGRAM, old }), turn))
        await expectTypedRows(mesh, program, `/${round}/rows-${name}`)
      await expectPlainSaves(client, round)
      expect(await calling.collect()).toEqual([{ n: 8 }])
      expect(await runPrunable(client)).toEqual([true, true])
      // The mesh's version rises shortly after the last upgrade.
      if (round === 'upgraded')
        await waitFor('the new reading', async () => (await untidyRows(client)).length === 1)
      expect((await untidyRows(client)).toSorted()).toEqual(
        round === 'upgraded'
          ? ['{"item":"tea","price":9.5}']
          : ['{"item":""," price":""}', '{"item":"tea"," price":" 9,50"}'],
      )
    }
    const expectSql = async (round: string): Promise<void> => {
      for (const [name, program] of Object.entries({ new: PROGRAM, old }))
        await expectShuffledSql(mesh, program, `/${round}/sql-${name}`)
    }
    // Clients upgrade last.
    await expect(calling.collect()).rejects.toThrow(/planned with DuckDB 2\.0.*upgrade the peers/)
    await expectPlainSaves(client, 'first')
    expect(await runPrunable(client)).toEqual([true, true])
    const upgrade = await RollingUpgrade.of(mesh, old)
    const [first, , last] = upgrade.order

    await upgrade.upgradeFirst()
    await expectJobs(mesh, old, first, '/old-leader/old')
    await expectRound('old-leader', 0)
    await expectSql('old-leader')
    const profiled = ['run', '--peer', first, '--profile', 'profiles', JOBS_PROGRAM, '/profiled']
    expect(await shoal(profiled, { cwd: mesh.cwd, timeoutMs: 180_000 })).toMatchObject({
      code: 0,
      stderr: expect.not.stringContaining('are missing'),
    })

    await upgrade.upgradeSecond()
    await expectJobs(mesh, PROGRAM, last, '/new-leader/new')
    await expectRound('new-leader', 1)
    await expectSql('new-leader')
    // The plans of a long loop omit lineage, which peers of both releases must understand.
    const state = await iteratedWithActions(initialState(client), SHUFFLED_STEPS.union)
    expect(await sortedPairs(state)).toEqual(expectedPairs())

    await upgradeDuringSql(mesh, last, PROGRAM)
    await expectRound('upgraded', 1)
    await expectShuffledSql(mesh, old, '/upgraded/sql-old')
  },
  UPGRADE_TEST_MS,
)
