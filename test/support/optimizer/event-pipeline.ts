import type { Draft } from './draft.ts'
import { effect } from './hazards.ts'
import { Scope } from './scope.ts'

/**
 * A narrow grammar: reshape, filter, enrich, shuffle, and read nested fields in several actions. The general grammar
 * seldom lines these steps up, and several rules apply only then.
 */

const SOURCES = [
  "mesh.parquet('/parquet')",
  "mesh.parquet('/parquet')",
  "mesh.parquet('/tables/events')",
  "mesh.jsonLines('/json')",
]

const RESHAPES = [
  'row => ({ ...row, total: row.id * 2 })',
  'row => ({ ...row, id: row.part })',
  'row => ({ ...row, id: -row.id, day: row.name })',
  'row => ({ id: 7, ...row })',
  '({ id, day, ...rest }) => rest',
  'row => ({ key: row.key, ...(row.flag ? row : null) })',
]

const READS = [
  'row.id',
  'row.extra',
  'row.geo === null',
  'row.geo?.x',
  '[row.geo?.absent, row.geo == null]',
  'row.order?.key',
  'row.order?.length',
  'row.order?.lines?.length',
  'row.order?.lines?.[0]?.id',
  'row.order?.lines?.[1]?.name',
  'row.order?.lines?.at(-1)?.unit',
  'row.order?.lines?.map(line => line?.unit?.x)',
  'row.order?.lines?.filter(line => line?.unit).length',
]

const SHUFFLES = [
  'repartition(2)',
  'groupBy(row => row.key).flatMap(([, group]) => group)',
  'keyBy(row => row.key).reduceByKey((a, b) => (a.id > b.id ? a : b)).values()',
]

function condition(draft: Draft): string {
  const limit = draft.pick([0, 2, 5, 10])
  return draft.choose(
    [4, () => `row.id ${draft.pick(['<', '>', '===', '!=='])} ${limit}`],
    [2, () => draft.pick(['!row.id', 'row.id === undefined', 'row.day == null'])],
    [2, () => `row.day?.startsWith('${draft.pick(['2025', '2025-01-0', '2025-01-1'])}')`],
    [1, () => `row.name?.startsWith('${draft.pick(['', '1', 'aa', '～', '\\ud83d'])}')`],
    [
      1,
      () =>
        `${draft.declare('shared', "mesh.broadcast(new Set(['a']))")}.value.has(row.key) && row.id > ${limit}`,
    ],
  )
}

/** The value of a new field, which may or may not be safe to compute again. */
function enrichment(draft: Draft): string {
  const sharedList = (): string => `${draft.declare('shared', 'mesh.broadcast([4, 5])')}.value`
  const sharedObject = (): string => `${draft.declare('shared', 'mesh.broadcast({ n: 0 })')}.value`
  return draft.choose(
    [3, () => 'calls.add(1)'],
    [2, () => `${sharedList()}[row.id]`],
    // Only a change through an argument outlasts its job, and so shows whether a shuffle was reused.
    [1, () => `(list => list.push(1))(${sharedList()})`],
    [1, () => `++${sharedObject()}.n`],
    [2, () => effect(new Scope(draft), () => 'row.id')],
    [2, () => `${draft.declare('helper', pureHelper(draft))}(row)`],
  )
}

/** Passes the row to code that the analysis does not know, under the name of an array method. */
function pureHelper(draft: Draft): string {
  const method = draft.pick(['map', 'filter', 'some', 'forEach'])
  const library = `Reflect.get([{ ${method}: get => (row => ${draft.pick(READS)})(get()) }], 0)`
  return `pure(given => String(${library}.${method}(() => given)))`
}

export function eventPipeline(draft: Draft): void {
  let rdd = draft.declare('rdd', draft.chance(0.05) ? "mesh.table('events')" : draft.pick(SOURCES))
  const maybe = (probability: number, call: () => string): void => {
    if (draft.chance(probability)) rdd = draft.declare('rdd', `${rdd}.${call()}`)
  }
  const enrich = (): string => `map(row => ({ ...row, extra: ${enrichment(draft)} }))`
  maybe(0.4, () => `map(${draft.pick(RESHAPES)})`)
  maybe(0.3, enrich)
  maybe(0.7, () => `filter(row => ${condition(draft)})`)
  maybe(0.4, enrich)
  maybe(0.6, () => draft.pick(SHUFFLES))
  draft.times(1, 3, () => {
    const reads = [...draft.some(READS, 1, 2), ...(draft.chance(0.5) ? ['row.extra'] : [])]
    draft.lines.push(`await show(() => ${rdd}.map(row => [${reads.join(', ')}]).collect())`)
  })
}
