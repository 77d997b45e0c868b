/**
 * Runs the column methods, functions and steps of DataFrames beside their twins in PySpark, in one task and distributed.
 * Usage: npm run test:pyspark -- [--verbose] [NAME…], such as `round DataFrame.join`. `--verbose` also prints the
 * documented differences.
 */
import { parseArgs } from 'node:util'
import { createLocal } from '../../src/index.ts'
import type { Case } from './case.ts'
import { AGGREGATE_CASES } from './cases/aggregates.ts'
import { NESTED_CASES } from './cases/nested.ts'
import { NUMBER_CASES } from './cases/numbers.ts'
import { STATISTIC_CASES } from './cases/statistics.ts'
import { STEP_CASES } from './cases/steps.ts'
import { TEXT_CASES } from './cases/text.ts'
import { TIME_CASES } from './cases/time.ts'
import { coverageGaps, missingHints } from './coverage.ts'
import { differences, shoalAnswer } from './results.ts'
import { sparkAnswers, sparkNames, sparkVersion } from './spark.ts'
import type { Mesh } from './tables.ts'

const CASES = [
  NUMBER_CASES,
  TEXT_CASES,
  TIME_CASES,
  NESTED_CASES,
  AGGREGATE_CASES,
  STATISTIC_CASES,
  STEP_CASES,
].flat()
const DISTRIBUTED = { wholeBytes: 0, broadcastBytes: 0, mergeRows: 0, parts: 2 }

/** What is wrong with the distributed plan of a case, given its values from one task. */
async function distributionFaults(each: Case, mesh: Mesh, expected: unknown[]): Promise<string[]> {
  if (expected.some(value => value instanceof Error)) return []
  const steps = await each.build(mesh, DISTRIBUTED).rdd.steps()
  if (steps.every(({ parts }) => parts === 1)) return [`runs in one task, ${steps[0]?.what}`]
  const values = await shoalAnswer(each, mesh, DISTRIBUTED)
  return differences(each, ['distributed', values], ['one task', expected])
}

/** Prints what is wrong with a case, and returns whether it passes. */
async function check(each: Case, mesh: Mesh, spark: unknown[], isVerbose: boolean): Promise<boolean> {
  const shoal = await shoalAnswer(each, mesh, {})
  const found = differences(each, ['Shoal', shoal], ['Spark', spark])
  const listed = each.difference?.[1] ?? 0
  const faults = await distributionFaults(each, mesh, shoal)
  if (found.length !== listed) faults.push(`${found.length} results differ, but ${listed} are listed`)
  const passes = faults.length === 0
  const title = `${passes ? 'listed' : 'FAILED'} ${each.name} on ${each.input.name}: ${each.python}`
  if (!passes || (isVerbose && listed > 0)) console.log([title, ...faults, ...found].join('\n  '))
  return passes
}

const { values: options, positionals: names } = parseArgs({
  options: { verbose: { type: 'boolean', default: false } },
  allowPositionals: true,
})
const unknown = names.find(name => !CASES.some(each => each.name === name))
if (unknown !== undefined) throw new Error(`no case is named ${unknown}`)
const cases = CASES.filter(({ name }) => names.length === 0 || names.includes(name))
const version = sparkVersion()
const answers = sparkAnswers(cases, version)

await using mesh = createLocal()
for (const input of new Set(cases.map(each => each.input))) await input.save(mesh)
let passed = 0
for (const [at, each] of cases.entries()) {
  const spark = answers[at] ?? [new Error('see its message above')]
  const passes = await check(each, mesh, spark, options.verbose)
  if (passes && answers[at] !== undefined) passed++
}

const gaps = [...coverageGaps(CASES), ...missingHints(mesh, sparkNames())]
for (const gap of gaps) console.log(`FAILED ${gap}`)
console.log(`${passed} of ${cases.length} cases agree with PySpark ${version} or differ as documented`)
if (passed < cases.length || gaps.length > 0) process.exitCode = 1
