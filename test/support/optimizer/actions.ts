import { COLUMNS } from './columns.ts'
import type { Draft } from './draft.ts'
import { simple } from './expressions.ts'
import { aggregation, generateFunction, numeric, predicate, reducer } from './functions.ts'
import { asPairs, mapped, partitionFunction, sortKey } from './operators.ts'
import type { Scope } from './scope.ts'
import { ANY, hasKind, record, STRING, tuple, type Term } from './shapes.ts'

/** The grammar of actions. Each is an expression that gives a promise of the result. */

/** A few scalars, so that an action reads only part of each element. */
function projection(scope: Scope): Term {
  const { draft } = scope
  // An error shows only if the action reads what earlier functions have computed.
  const scalars = [...new Set(scope.terms)].filter(hasKind('scalar'))
  const computed = scalars.filter(({ field = '' }) => scalars.length <= 6 || !Object.hasOwn(COLUMNS, field))
  const items = [...draft.times(1, 2, () => simple(scope)), ...draft.some(computed, 3, 6)]
  return {
    text: `[${items.map(({ text }) => text).join(', ')}]`,
    shape: tuple(...items.map(({ shape }) => shape)),
  }
}

function elementAction(draft: Draft, { text: rdd, shape }: Term): string {
  const fn = (result: (scope: Scope) => Term): string => generateFunction(draft, [shape], result).text
  const logged = (scope: Scope): Term => ({ text: `log.add(${simple(scope).text})`, shape: ANY })
  const optionalKey = (): string => (draft.chance(0.8) ? sortKey(draft, shape) : '')
  const aggregated = (): string => {
    const { zero, add, merge } = aggregation(draft, shape)
    return `${rdd}.${draft.pick(['aggregate', 'treeAggregate'])}(${zero}, ${add}, ${merge})`
  }
  const eachPartition = (): string => {
    const method = draft.pick(['forEachPartition', 'forEachPartitionAsync'])
    return `${rdd}.${method}(items => { for (const item of items) (${fn(logged)})(item) })`
  }
  return draft.choose(
    [10, () => `${rdd}.collect()`],
    [8, () => `${rdd}.glom().collect()`],
    [
      2,
      () => `${rdd}.${draft.pick(['count()', 'count()', 'countAsync()', 'isEmpty()', 'countApprox(1e6)'])}`,
    ],
    [1.5, () => `${rdd}.${draft.pick(['take(3)', 'first()', 'takeAsync(7)', 'collectAsync()'])}`],
    [0.5, () => `Array.fromAsync(${rdd}.toLocalIterator())`],
    [1, () => `${rdd}.takeSample(${draft.chance(0.5)}, 4, ${draft.integer(1, 99)})`],
    [1, () => `${rdd}.${draft.pick(['countByValue()', 'countApproxDistinct()', 'countByValueApprox(1e6)'])}`],
    [1, () => `${rdd}.${draft.pick(['reduce', 'treeReduce'])}(${reducer(draft, shape)})`],
    [
      0.5,
      () =>
        `${rdd}.fold(null, (a, b) => (a === null || b === null ? (a ?? b) : (${reducer(draft, shape)})(a, b)))`,
    ],
    [2, aggregated],
    [1, () => `${rdd}.${draft.pick(['any', 'all'])}(${fn(predicate)})`],
    [0.7, () => `${rdd}.${draft.pick(['min', 'max'])}(${optionalKey()})`],
    [1, () => `${rdd}.${draft.pick(['top', 'takeOrdered'])}(3, ${optionalKey()})`],
    [1.5, () => `${rdd}.${draft.pick(['forEach', 'forEachAsync'])}(${fn(logged)})`],
    [0.5, eachPartition],
    [0.5, () => `mesh.runJob(${rdd}, ${partitionFunction(draft, shape).text}, [0])`],
    [0.3, () => `${rdd}.count().then(() => ${rdd}.badRecords())`],
    [0.3, () => `${rdd}.explain().then(() => ${rdd}.getNumPartitions())`],
    [
      0.3,
      () =>
        `${rdd}.saveAsObjectFile('/saved', { overwrite: true }).then(() => mesh.objectFile('/saved').collect())`,
    ],
  )
}

function numberAction(draft: Draft, rdd: Term): string {
  const calls = [
    'sum()',
    'sum()',
    'sum()',
    'stats()',
    'mean()',
    'stdev()',
    'histogram([0, 2, 9])',
    'sumApprox(1e6)',
  ]
  return `${mapped(draft, rdd, numeric).text}.${draft.pick(calls)}`
}

function pairAction(draft: Draft, rdd: Term): string {
  const { text, values } = asPairs(draft, rdd)
  return draft.choose(
    [3, () => `${text}.${draft.pick(['countByKey()', 'countByKey()', 'countByKeyApprox(1e6)'])}`],
    [1, () => `${text}.collectAsMap()`],
    [1, () => `${text}.lookup('a')`],
    [1, () => `${text}.reduceByKeyLocally(${reducer(draft, values)})`],
  )
}

/** Saves the elements, or some of their fields, and reads the files back. */
function save(draft: Draft, rdd: Term): string {
  const flat = (scope: Scope): Term => ({
    text: `({ label: String(${simple(scope).text}), key: typeof ${simple(scope).text} })`,
    shape: record({ label: STRING, key: STRING }),
  })
  const { text } = rdd.shape.kind === 'record' && draft.chance(0.3) ? rdd : mapped(draft, rdd, flat)
  const name = draft.name('saved')
  const path = `'/${name}'`
  const lines = `mesh.textFile(${path})`
  const [write, read] = draft.choose(
    [3, () => [`saveAsJsonLines(${path})`, lines]],
    [1, () => [`saveAsJsonLines(${path}, { partitionBy: 'key' })`, lines]],
    [2, () => [`saveAsCsv(${path}, { header: true })`, lines]],
    [2, () => [`saveAsCsv(${path}, { columns: ['key', 'label'] })`, lines]],
    [2, () => [`saveAsParquet(${path})`, `mesh.parquet(${path})`]],
    [1, () => [`map(row => row.key).saveAsTextFile(${path})`, lines]],
    [
      0.5,
      () => [
        `zipWithIndex().map(([row, n]) => [\`f\${n}\`, \`\${row.key}\`]).saveAsBinaryFiles(${path})`,
        lines,
      ],
    ],
    [
      0.3,
      () => [
        `saveAsTable('${name}')`,
        `mesh.parquet('/tables/${name}').map(row => String(row.key)).sortBy(key => key)`,
      ],
    ],
  )
  return `${text}.${write}.then(() => ${read}.collect())`
}

export function action(draft: Draft, rdd: Term): string {
  return draft.choose(
    [12, () => elementAction(draft, mapped(draft, rdd, projection))],
    [4, () => elementAction(draft, rdd)],
    [2, () => numberAction(draft, rdd)],
    [1, () => pairAction(draft, rdd)],
    [0.8, () => save(draft, rdd)],
  )
}
