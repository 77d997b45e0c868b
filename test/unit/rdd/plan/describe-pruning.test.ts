import { expect, test } from 'vitest'
import type { RowCondition } from '../../../../src/closure/index.ts'
import { plannedStages } from '../../../../src/rdd/events/stage-label.ts'
import { sketch } from '../../../../src/rdd/dataset/run.ts'
import { insideOf } from '../../../../src/rdd/dataset/rdd.ts'
import { describePruning } from '../../../../src/rdd/plan/inputs/describe-pruning.ts'
import { encodeCondition } from '../../../../src/rdd/plan/inputs/planned-condition.ts'
import type { Plan, Pruning } from '../../../../src/rdd/plan/plan.ts'
import { planStages } from '../../../../src/rdd/plan/planner.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { SMALLEST_PLAN } from '../../node/jobs/smallest-plan.ts'

const described = (pruning: Pruning): string => describePruning({ ...SMALLEST_PLAN.nodes[0]!, pruning })

test.each<[Pruning, string]>([
  [{ fields: [] }, 'reads no fields'],
  [{ fields: ['day', 'größe'], skippedFiles: 29 }, 'reads only day, größe; skips 29 files'],
  [{ fields: ['', 'a, b', 'two\nlines'] }, String.raw`reads only '', 'a, b', 'two\nlines'`],
  [{ fields: 'a b c d e f g h i j k'.split(' ') }, 'reads only a, b, c, d, e, f, g, h and 3 more'],
  [{ fields: ['x'.repeat(500)] }, `reads only ${'x'.repeat(188)}…`],
  [
    { wholeFor: 'describe (job.ts:12)', skippedFiles: 1 },
    'reads all fields for describe (job.ts:12); skips 1 file',
  ],
])('a pruned source is described (%#)', (pruning, text) => {
  expect(described(pruning)).toBe(text)
})

test.each<[string, RowCondition]>([
  ["day === 'a\\nb'", { op: '===', field: 'day', value: 'a\nb' }],
  ['at >= 1970-01-01T00:00:00.000Z', { op: '>=', field: 'at', value: new Date(0) }],
  ['at.getTime() < 5', { op: '<', field: 'at', value: 5, getsTime: true }],
  ['false', { op: 'or', parts: [] }],
  [
    'id > 5n && (paid || !note)',
    {
      op: 'and',
      parts: [
        { op: '>', field: 'id', value: 5n },
        {
          op: 'or',
          parts: [
            { op: 'truthy', field: 'paid' },
            { op: 'falsy', field: 'note' },
          ],
        },
      ],
    },
  ],
])('a condition is shown as %s', (text, condition) => {
  expect(described({ condition: encodeCondition(condition) })).toBe(
    `skips row groups that cannot match ${text}`,
  )
})

test('a malformed condition is left out', () => {
  const condition = { op: '<', field: 'id', value: Uint8Array.of(1, 2, 3) } as const
  expect(described({ fields: ['id'], condition })).toBe('reads only id')
})

const files = { '/a.csv': 'id,amount,note\n1,2,x\n' }

test('explain names the fields that are read and shuffled, or the function that needs all', async () => {
  await using local = createLocal({ files })
  const rows = local.csv('/a.csv', { header: true })
  const amounts = rows
    .keyBy(({ id }) => id)
    .reduceByKey((a, b) => (a.amount > b.amount ? a : b))
    .map(([, { amount }]) => amount)
  expect(await amounts.explain()).toMatch(
    / csv .+; reads only amount, id\n[^]+ reduceByKey .+; carries only amount;/,
  )
  expect(await amounts.explain({ optimize: false })).not.toContain('only')
  const describe = (row: object): string => JSON.stringify(row)
  expect(await rows.map(describe).explain()).toMatch(
    /reads all fields for describe \(describe-pruning\.test\.ts:\d+\)/,
  )
})

test('the stages of a job list only the nodes that have something to show', async () => {
  await using local = createLocal({ files })
  const frozen = await sketch(
    insideOf(
      local
        .csv('/a.csv')
        .keyBy(String)
        .reduceByKey(a => a),
    ),
  )
  const prunings: Pruning[] = [{ fields: ['id'] }, {}, { flushesEarly: true }]
  const plan: Plan = {
    ...frozen,
    nodes: frozen.nodes.map((node, id) => ({ ...node, pruning: prunings[id]! })),
  }
  const stages = plannedStages(plan, { stages: planStages(plan), cachedAt: [] })
  expect(stages.map(({ pruning }) => pruning)).toEqual([['csv: reads only id'], undefined])
})
