import { expect, test } from 'vitest'
import { missOf } from '../../../scripts/bench/tpcds/criterion.ts'
import type { SqlStep, StepInput } from '../../../src/sql/planner/steps/step.ts'

const FACTS = new Map([
  ['/sales', 8000],
  ['/returns', 800],
])

/** It is broadcast where a task reads all of it. */
function input(table: string, rows: number, most: number): StepInput {
  return {
    tables: [table],
    rows,
    bytes: rows,
    isBroadcast: most === rows,
    fullestTask: { rows: most, bytes: most },
  }
}

function step(parts: number, ...inputs: StepInput[]): SqlStep {
  const rows = inputs.reduce((sum, each) => sum + (each.isBroadcast ? 0 : each.fullestTask.rows!), 0)
  return { how: 'by key', what: 'a join', parts, inputs, fullestTask: { rows, bytes: rows } }
}

const SALES = input('/sales', 8000, 1000)

test.for([
  ['a broadcast dimension', step(8, SALES, input('/days', 9000, 9000)), undefined],
  ['a broadcast of few facts', step(8, SALES, input('/returns', 400, 400)), undefined],
  ['a broadcast of many facts', step(8, SALES, input('/returns', 800, 800)), 'to every task'],
  ['one task for many facts', step(1, input('/sales', 400, 400)), 'to one task'],
  [
    'skew beside an even dimension',
    step(8, input('/returns', 800, 700), input('/days', 8000, 1000)),
    'uneven',
  ],
] as const)('the TPC-DS plan criterion classifies %s', ([, given, kind]) => {
  expect(missOf([given], FACTS)?.kind).toBe(kind)
})
