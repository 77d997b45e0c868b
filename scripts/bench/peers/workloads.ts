import { BenchRows, sequence } from '../support/bench-rows.ts'

export const JOB_NAMES = [
  'words',
  'words-split',
  'words-unrecognised',
  'sums',
  'join',
  'sort',
  'squares',
  'ranks',
  'logistic',
  'k-means',
] as const
export type JobName = (typeof JOB_NAMES)[number]

/** What an engine is asked to compute. */
export interface Order {
  job: JobName
  /** Lines of each input, or numbers to go through. */
  size: number
  inputs: string[]
  /** A folder that does not exist yet. The sort writes its files there. */
  output: string
  /** Of Shoal's inputs, at least. @default as Shoal chooses */
  partitions: number | undefined
}

/** Of PageRank, the regression and k-means. `engines.py` has the same. */
export const ITERATIONS = 10
export const DIMENSIONS = 10
export const RATE = 0.1
/** Where k-means starts. The coordinates are irrational, so that no point is equally far from two centres. */
export const CENTRES = Array.from({ length: 8 }, (_, c) =>
  Array.from({ length: DIMENSIONS }, (_zero, i) => Math.sin((c + 1) * (i + 1)) / 2),
)
export const KEY_CHARACTERS = 10
/** With the newline. */
export const RECORD_BYTES = 100

type Line = (i: number, random: () => number) => string

interface Workload {
  title: string
  /** Of its order, at full size. */
  size: number
  /** The processor time that Shoal aims at, relative to plain Node. */
  target?: number
  /** Makes the lines of each input. */
  inputs(size: number): Line[]
}

const TEXT = { size: 2.5e6, inputs: (): Line[] => [sentences()] }

export const WORKLOADS: Record<JobName, Workload> = {
  words: { title: 'word count, recognised regex', target: 0.35, ...TEXT },
  'words-split': { title: "word count, `split(' ')`", ...TEXT },
  'words-unrecognised': { title: 'word count, unrecognised regex', ...TEXT },
  sums: { title: 'sums by key', size: 1e6, target: 0.8, inputs: size => [pairs(size / 10, 2)] },
  join: { title: 'join', size: 1e6, target: 0.5, inputs: size => [pairs(size, 3), pairs(size, 4)] },
  sort: { title: 'sort', size: 2e6, target: 2, inputs: () => [record] },
  squares: { title: 'odd squares', size: 1e8, target: 1.2, inputs: () => [] },
  ranks: { title: 'PageRank', size: 1e6, target: 3, inputs: size => [links(size / 10)] },
  logistic: { title: 'logistic regression', size: 1e6, target: 0.9, inputs: () => [point] },
  'k-means': { title: 'k-means', size: 3e5, inputs: () => [point] },
}

/** How each word count cuts a line. Shoal's engine recognises the first two, and cuts the text without calling them. */
export const TOKENISERS = {
  words: (line: string): string[] => line.toLowerCase().match(/[a-z']+/g) ?? [],
  'words-split': (line: string): string[] => line.split(' '),
  'words-unrecognised': (line: string): string[] => line.toLowerCase().match(/[a-z]+(?:'[a-z]+)?/g) ?? [],
}

/** Writes the inputs of a job, the same on every run. They last as long as `files`. */
export async function writeInputs(job: JobName, size: number, files: DisposableStack): Promise<string[]> {
  const paths: string[] = []
  for (const line of WORKLOADS[job].inputs(size))
    paths.push(files.use(await BenchRows.write(size, line)).path)
  return paths
}

const VOCABULARY = 560_000
const WORDS_PER_LINE = 12

/** Words are as frequent as Zipf's law says, and the frequent ones are short. */
function sentences(): Line {
  const draw = sequence(5)
  const words = Array.from({ length: VOCABULARY }, (_, rank) =>
    letters(Math.floor(2 + Math.log10(rank + 1) * (0.6 + 1.6 * draw())), draw),
  )
  return (_i, random) => {
    const chosen: string[] = []
    while (chosen.length < WORDS_PER_LINE) chosen.push(words[Math.floor(VOCABULARY ** random()) - 1]!)
    const line = chosen.join(' ')
    return `${line[0]!.toUpperCase()}${line.slice(1)}.`
  }
}

function letters(count: number, random: () => number): string {
  const units: number[] = []
  while (units.length < count) units.push(0x61 + Math.floor(random() * 26))
  return String.fromCharCode(...units)
}

function pairs(keys: number, seed: number): Line {
  const random = sequence(seed)
  return () => `k${Math.floor(random() * keys)},${Math.floor(random() * 1_000)}`
}

function links(pages: number): Line {
  return (_i, random) => `${Math.floor(random() * pages)},${Math.floor(random() * pages)}`
}

function record(_i: number, random: () => number): string {
  return `${letters(KEY_CHARACTERS, random)} `.padEnd(RECORD_BYTES - 1, 'x')
}

/** Two clouds, one of each label, so that there is something to find. */
function point(_i: number, random: () => number): string {
  const label = random() < 0.5 ? -1 : 1
  const x = Array.from({ length: DIMENSIONS }, () => (random() * 2 - 1 + label * 0.3).toFixed(4))
  return `${label},${x.join(',')}`
}
