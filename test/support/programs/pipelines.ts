import type { Draft } from './draft.ts'
import * as idioms from './idioms.ts'

/** An expression for an RDD of small integers. */
export interface Pipeline {
  text: string
  /** Whether the reference implementation has the same rows in the same order and partitions. */
  isOrdered: boolean
  /** Whether the pipeline keeps per-partition state, which two concurrent iterators would corrupt. */
  hasState: boolean
}

export type Step = (draft: Draft, from: Pipeline) => Pipeline

export const chain = (from: Pipeline, operators: string, changes: Partial<Pipeline> = {}): Pipeline => ({
  ...from,
  text: `${from.text}\n  ${operators}`,
  ...changes,
})

export function source(draft: Draft, partitions = draft.int(1, 4)): Pipeline {
  // Some inputs are longer than any batch that the engine may read ahead.
  const length = draft.int(0, 11) === 0 ? 2500 : draft.int(3, 12)
  const rows = `Array.from({ length: ${length} }, (_, i) => (i * ${draft.int(1, 30)}) % 101)`
  return { text: `mesh.parallelize(${rows}, ${partitions})`, isOrdered: true, hasState: false }
}

export const passing = (draft: Draft): string => draft.times(0, 2, () => draft.pick(idioms.PASSING)).join('')

const reading = (draft: Draft, read: string): string =>
  draft.pick([
    `.map(${read})`,
    `.map(${read})`,
    `.flatMap(row => [(${read})(row)])`,
    `.keyBy(${read}).keys()`,
    `.mapPartitions(function* (rows) { for (const row of rows) yield (${read})(row) })`,
  ])

export function apply(draft: Draft, from: Pipeline, idiom: idioms.Idiom, between = ''): Pipeline {
  const [operators, read] = draft.declare(...idiom)
  return chain(from, `${operators}${passing(draft)}${between}\n  ${reading(draft, read!)}.map(x => x % 1009)`)
}

export const plain: Step = (draft, from) => {
  const fill = (text: string) => draft.declare('', text)[0]!
  const shuffled = (text: string) => chain(from, fill(text), { isOrdered: false, hasState: false })
  return draft.pick([
    () => chain(from, fill('.map(x => (x * # + 1) % 1009)')),
    () => chain(from, fill('.filter(x => x % # !== 1)')),
    () => chain(from, '.coalesce(1)'),
    () => chain(from, `.union(${source(draft).text})`),
    () => chain(from, '.sortBy(x => x, true, 1)', { isOrdered: true, hasState: false }),
    () => shuffled('.distinct()'),
    () => shuffled('.keyBy(x => x % #).reduceByKey((a, b) => a + b).map(([key, x]) => (key + x) % 1009)'),
    () => shuffled(draft.pick(idioms.SHUFFLING)),
  ])()
}

export const sharing: Step = (draft, from) =>
  from.isOrdered && draft.int(0, 4) === 0
    ? { ...apply(draft, from, draft.pick(idioms.SHARING_IN_PARTITIONS)), hasState: true }
    : apply(draft, from, draft.pick(idioms.SHARING), draft.pick(['', '', '', '.coalesce(1)']))

export const reusing: Step = (draft, from) => {
  const choices = [...idioms.REUSING, ...(from.isOrdered ? idioms.REUSING_IN_PARTITIONS : [])]
  if (!from.isOrdered || from.hasState || draft.int(0, 3) > 0)
    return apply(draft, from, draft.pick(choices), draft.pick(['', '', '.coalesce(1)']))
  const [left, readLeft] = draft.declare(...draft.pick(idioms.REUSING))
  const [right, readRight] = draft.declare(...draft.pick(idioms.REUSING))
  const sum = `([a, b]) => ((${readLeft})(a) + 2 * (${readRight})(b)) % 1009`
  const text = `(both => both${left}\n  .zip(both${right}))(${from.text})\n  ${passing(draft)}.map(${sum})`
  return { ...from, text }
}

export const detailed: Step = (draft, from) => {
  if (draft.int(0, 1) === 0) {
    const [term] = draft.declare(...draft.pick(idioms.DETAILED_CAPTURES))
    return chain(from, `.map(x => (x + ${term}) % 1009)`)
  }
  const idiom = draft.pick(idioms.DETAILED_ROWS)
  if (draft.int(0, 1) === 0) return apply(draft, from, idiom, draft.pick(idioms.CACHING))
  const [shuffle] = draft.declare('', draft.pick(idioms.SHUFFLING))
  return { ...apply(draft, from, idiom, shuffle), isOrdered: false }
}

/** Appends at least one of `steps` to the pipeline, mixed with ordinary operators. */
export function extend(draft: Draft, from: Pipeline, steps: readonly Step[]): Pipeline {
  const any = () => draft.pick([plain, draft.pick(steps)])
  const chosen = [...draft.times(0, 1, any), draft.pick(steps), ...draft.times(0, 1, any)]
  return chosen.reduce((pipeline, step) => step(draft, pipeline), from)
}

/** A statement that runs an action and passes its result to `show`. */
export function action(draft: Draft, { text, isOrdered }: Pipeline): string {
  const collect = isOrdered ? `await ${text}.collect()` : `(await ${text}.collect()).sort()`
  const part = isOrdered ? `await ${text}.take(${draft.int(1, 5)})` : `await ${text}.count()`
  return `show(${draft.pick([collect, collect, part, `await ${text}.sum()`])})`
}
