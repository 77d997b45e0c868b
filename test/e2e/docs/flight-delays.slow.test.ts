import { expect, test } from 'vitest'
import { shoal } from '../../support/cli/cli-process.ts'
import { useSharedCluster } from '../../support/cluster/use-shared-cluster.ts'
import { copyExample } from '../../support/copy-example.ts'
import { storeSampleFlights } from '../../support/docs/sample-flights.ts'

const cluster = useSharedCluster()

type Prediction = Record<'delay' | 'late' | 'regression' | 'forest', number>

/** The AUC by its definition, over all pairs. */
function aucOf(rows: Prediction[], model: keyof Prediction): number {
  const scoresOf = (label: number): number[] => rows.flatMap(row => (row.late === label ? row[model] : []))
  const late = scoresOf(1)
  const punctual = scoresOf(0)
  let wins = 0
  for (const a of late) for (const b of punctual) wins += (Math.sign(a - b) + 1) / 2
  return wins / late.length / punctual.length
}

test('examples/flight-delays saves predictions that have the AUC which it prints', async () => {
  const { directory, env } = cluster()
  await copyExample('flight-delays', directory)
  const mesh = await cluster().connect()
  const flights = await storeSampleFlights(mesh)

  const { code, stdout, stderr } = await shoal(['run', 'main.ts'], {
    cwd: directory,
    env,
    timeoutMs: 200_000,
  })
  expect([code, stderr]).toEqual([0, ''])
  expect(stdout).toMatch(new RegExp(`count\\s+${flights}\\b`))
  expect(stdout.match(/mean squared error 0\.1/g)).toHaveLength(4)

  const rows = await mesh.sql<Prediction>('from flight_predictions', { integers: 'number' }).collect()
  expect(rows.length / flights).toBeCloseTo(0.2, 1)
  expect(rows.filter(({ late, delay }) => late !== Number(delay > 15))).toEqual([])
  for (const model of ['regression', 'forest'] as const) {
    const printed = Number(new RegExp(`${model}: test AUC (.*)`).exec(stdout)?.[1])
    expect(printed).toBeCloseTo(aucOf(rows, model), 2)
    expect(printed).toBeGreaterThan(0.55)
  }
  // A fitted logistic regression predicts the true share of late flights.
  const meanOf = (name: keyof Prediction): number =>
    rows.reduce((sum, row) => sum + row[name], 0) / rows.length
  expect(Math.abs(meanOf('regression') - meanOf('late'))).toBeLessThan(0.015)
})
