import type { Draft } from './draft.ts'
import { CACHING, REUSING, RUNNING_COUNTERS, VARIABLES } from './idioms.ts'
import { action, apply, extend, passing, source, chain, type Step } from './pipelines.ts'

/** Statements that build RDDs with `steps` and run actions. They may be run several times. */
export type Scene = (draft: Draft, steps: readonly Step[]) => string

export const twoActions: Scene = (draft, steps) => {
  const pipeline = extend(draft, source(draft), steps)
  const rdd = { ...pipeline, text: 'rdd' }
  return `const rdd = ${pipeline.text}${draft.pick(['', '.cache()'])}
${action(draft, rdd)}
await pause()
${action(draft, extend(draft, rdd, steps))}`
}

/**
 * RDDs built from identical code must have independent data. Only values are random, not keys: recomputing a lost
 * shuffle with random keys gives a wrong result in Spark too.
 */
export const equalText: Scene = (draft, steps) => {
  const { text } = extend(draft, source(draft), steps)
  const end = draft.pick(['.cache()', '.repartition(2)', '.reduceByKey((a, b) => Math.max(a, b))'])
  const random = draft.pick([
    '.map(x => [x, Math.random()])',
    '.keyBy(x => x).mapValues(() => Math.random())',
    '.mapPartitions(rows => rows.map(x => [x, Math.random()]))',
  ])
  const noise = `const noise = () => ${text}.distinct()${random}${end}`
  return draft.pick([
    `${noise}\nshow(await noise().join(noise()).filter(([, [a, b]]) => a === b).count())`,
    `${noise}\nshow(await noise().union(noise()).groupByKey().map(([, all]) => new Set(all).size).sum())`,
    `${noise}
const seen = new Set()
for (let trial = 0; trial < 3; trial++) for (const [, value] of await noise().collect()) seen.add(value)
show(seen.size)`,
    `const rows = mesh.accumulator(0)
const input = ${text}
for (let job = 0; job < 2; job++) show(await input.map(x => (rows.add(1), [x, 1]))${end}.count())
show(rows.value)`,
  ])
}

/** Derives, persists, unpersists and reads RDDs in random order, while their captured variables change. */
export const changingVariables: Scene = (draft, steps) => {
  const variables = draft.times(1, 2, () => draft.declare(...draft.pick(VARIABLES)))
  const change = () => draft.pick(variables)[1]!
  const using = () => `.map(x => (x * 2 + ${draft.pick(variables)[0]}) % 1009)`
  const rdds = [{ ...source(draft), text: 'rdd0' }]
  const lines = [`const rdd0 = ${source(draft).text}${using()}.cache()`]
  const persisted = new Set(['rdd0'])
  const toggle = ({ text } = draft.pick(rdds)) => {
    if (persisted.delete(text)) return `${text}.unpersist()`
    persisted.add(text)
    return text + draft.pick(CACHING)
  }
  const derive = () => {
    const [parent, other] = [chain(draft.pick(rdds), using()), draft.pick(rdds)]
    const pipeline = draft.pick([
      () => parent,
      () => extend(draft, parent, steps),
      () =>
        chain(parent, `.union(${other.text})`, {
          isOrdered: false,
          hasState: parent.hasState || other.hasState,
        }),
    ])()
    const rdd = { ...pipeline, text: `rdd${rdds.length}` }
    rdds.push(rdd)
    return `const ${rdd.text} = ${pipeline.text}\n${draft.int(0, 1) === 0 ? toggle(rdd) : ''}`
  }
  const read = () => `${action(draft, draft.pick(rdds))}\n${change()}`
  const iterate = () => `{
let current = ${draft.pick(rdds).text}
for (let round = 0; round < 3; round++) {
const previous = current
current = current${using()}.cache()
show(await current.sum())
${draft.pick(['', 'if (round > 0) previous.unpersist()'])}
${change()}
}
await pause()
show(await current.sum())
}`
  const statement = () => draft.pick([derive, derive, read, read, read, toggle, change, iterate])()
  lines.push(...draft.times(3, 6, statement), read(), 'await pause()')
  return [...lines, ...rdds.map(rdd => action(draft, rdd))].join('\n')
}

/** Operators share a counter. It is declared inside the scene's body, so that each repetition gets a new one. */
export const runningCounter: Scene = draft => {
  const pipeline = apply(draft, source(draft, 1), draft.pick(RUNNING_COUNTERS))
  return `${draft.endScene()}\nshow(await ${pipeline.text}.collect())`
}

/** An action directly consumes an object that a generator reuses. */
export const reusedByAction: Scene = (draft, steps) => {
  const { text } = extend(draft, source(draft), steps)
  const [operators, read] = draft.declare(...draft.pick(REUSING))
  const rows = `${text}\n  ${operators}${passing(draft)}`
  const save = (method: string, before = '') => `const path = newPath()
await ${rows}${before}.${method}(path)
show((await mesh.textFile(path).collect()).sort())`
  const saveRecords = (method: string, reader: string, field: string) => `const path = newPath()
await ${text}.union(${source(draft).text})
  .flatMap(function* (x) { const row = { n: x }; yield row; row.n++; yield row })${passing(draft)}.${method}(path)
show((await mesh.${reader}(path).map(${field}).collect()).sort())`
  return draft.pick([
    saveRecords('saveAsCsv', 'textFile', 'line => line'),
    saveRecords('saveAsParquet', 'parquet', 'row => row.n'),
    saveRecords('saveAsObjectFile', 'objectFile', 'row => row.n'),
    `show(await ${rows}.aggregate(0, (sum, row) => sum + (${read})(row), (a, b) => a + b))`,
    `const sum = mesh.accumulator(0)\nawait ${rows}.forEach(row => { sum.add((${read})(row)) })\nshow(sum.value)`,
    save('saveAsJsonLines'),
    save('saveAsTextFile', '.map(row => JSON.stringify(row))'),
  ])
}
