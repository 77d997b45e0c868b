import type { Mesh, RDD } from '../../src/index.ts'
import { raceAbort } from '../../src/base/index.ts'
import { colors } from '../../src/cli/terminal/terminal.ts'
import type { Inputs } from './inputs.ts'
import * as oracle from './oracle.ts'
import { bar, whole, type Screen } from './screen.ts'

export interface DemoContext {
  screen: Screen
  mesh: Mesh
  inputs: Inputs
  signal: AbortSignal
}

/** One job of the demo. The source text of `job` is printed. */
interface ExampleJob<Answer> {
  title: string
  explanation: string
  job: (mesh: Mesh) => Promise<Answer>
  /** Shown instead of `job`. */
  source?: (mesh: Mesh) => unknown
  /** The oracle's result. */
  expected: (inputs: Inputs) => Answer
  show: (answer: Answer) => string
}

const NUMBERS = [4, 2, 67, 2, 98, 56, 43, 24, 91]
const TEN_MILLION = 10_000_000
const FLIGHTS_MIN = 50

interface Flight {
  origin: string
  delay: number
}

const flightsOf = (line: string): Flight[] => JSON.parse(line) as Flight[]

/** The fields of one line of CSV; quoted ones may hold commas and doubled quotes. */
const fieldsOf = (line: string): string[] => {
  const fields = line.matchAll(/(?:^|,)(?:"((?:[^"]|"")*)"|([^,]*))/g)
  return Array.from(fields, ([, quoted, plain]) => quoted?.replaceAll('""', '"') ?? plain ?? '')
}

/** [code, 'name, city'] */
const airportOf = (line: string): [string, string] => {
  const [code = '', name = '', city = ''] = fieldsOf(line)
  return [code, `${name}, ${city}`]
}

/** Sum and count of each partition. */
const sumAndCount = (numbers: Iterable<number>): [number, number][] => {
  let sum = 0
  let count = 0
  for (const number of numbers) {
    sum += number
    count += 1
  }
  return [[sum, count]]
}

/** Two batches of very different size, in four partitions each. */
const tenMillion = (mesh: Mesh): RDD<number> =>
  mesh.union([mesh.range(1, 9_000_001, 1, 4), mesh.range(9_000_001, TEN_MILLION + 1, 1, 4)])

/** Mean delay by airport, with airport names: two shuffles, a join and a sort. */
export const delayByAirport = (mesh: Mesh): RDD<oracle.DelayRow> => {
  const means = mesh
    .textFile('/flights/flights-20k.json')
    .flatMap(flightsOf)
    .map(({ origin, delay }) => [origin, { delay, flights: 1 }])
    .reduceByKey((a, b) => ({ delay: a.delay + b.delay, flights: a.flights + b.flights }))
    .filter(([, { flights }]) => flights >= FLIGHTS_MIN)
    .mapValues(({ delay, flights }) => delay / flights)
  const names = mesh.textFile('/flights/airports.csv').map(airportOf)
  return means.join(names).sortBy(([code, [mean]]) => [-mean, code])
}

export async function runExampleJobs(context: DemoContext): Promise<void> {
  await runExample(context, {
    title: 'The odd squares of the numbers 1 to 100',
    explanation:
      'map and filter run on each partition independently; collect concatenates the results in order.',
    job: mesh =>
      mesh
        .range(1, 101)
        .map(n => n * n)
        .filter(square => square % 2 === 1)
        .collect(),
    expected: () => oracle.oddSquares(100),
    show: squares => `${squares.slice(0, 6).join(', ')}, … ${squares.at(-1)}: ${squares.length} squares`,
  })
  await runExample(context, {
    title: 'The sum of the numbers 1 to 100',
    explanation:
      'Each partition is reduced locally, then the partial results are combined in partition order.',
    job: mesh => mesh.range(1, 101).reduce((a, b) => a + b),
    expected: () => oracle.sumTo(100),
    show: String,
  })
  await runExample(context, {
    title: `The maximum of ${NUMBERS.join(', ')}`,
    explanation: 'The same with another function. NUMBERS is a variable of this program.',
    job: mesh => mesh.parallelize(NUMBERS).reduce((a, b) => (a > b ? a : b)),
    expected: () => oracle.maximum(NUMBERS),
    show: String,
  })
  await runMeanExample(context)
  await runExample(context, {
    title: 'The ten most frequent words of Moby-Dick',
    explanation:
      'Words are counted in each partition first, so that only partial counts are shuffled (a map-side combine).',
    job: mesh =>
      mesh
        .textFile('/books/moby-dick.txt')
        .flatMap(line => line.toLowerCase().match(/[a-z']+/g) ?? [])
        .map(word => [word, 1])
        .reduceByKey((a, b) => a + b)
        .takeOrdered(10, ([word, count]) => [-count, word]),
    expected: ({ book }) => oracle.mostFrequent(oracle.countWords(book.toString()), 10),
    show: counts =>
      counts
        .map(([word, n]) => `${word.padEnd(6)}${whole.format(n).padStart(7)} ${bar(n, counts[0]![1], 40)}`)
        .join('\n'),
  })
  await runExample(context, {
    title: 'Mean delay by airport, with airport names',
    explanation: `A join of two files. Airports with at least ${FLIGHTS_MIN} departures, longest delay first.`,
    job: mesh => delayByAirport(mesh).collect(),
    source: delayByAirport,
    expected: ({ flights, airports }) =>
      oracle.meanDelays(flights.toString(), airports.toString(), FLIGHTS_MIN),
    show: rows =>
      [
        ...rows
          .slice(0, 5)
          .map(([code, [mean, name]]) => `${code} ${mean.toFixed(1).padStart(6)} min  ${name}`),
        `… ${rows.length} airports in all`,
      ].join('\n'),
  })
}

async function runMeanExample(context: DemoContext): Promise<void> {
  await runExample(context, {
    title: 'The mean of ten million numbers',
    explanation:
      'Each partition gives its sum and its count; the pairs are added up, and divided only at the end.',
    job: async mesh => {
      const [sum, count] = await tenMillion(mesh)
        .mapPartitions(sumAndCount)
        .reduce(([sum, count], [more, others]) => [sum + more, count + others])
      return sum / count
    },
    expected: () => oracle.meanTo(TEN_MILLION),
    show: mean => whole.format(Math.floor(mean)) + String(mean % 1).slice(1),
  })
  const averages = tenMillion(context.mesh)
    .mapPartitions(sumAndCount)
    .map(([sum, count]) => sum / count)
  const wrong = await averages.mean({ signal: context.signal })
  context.screen.say(
    colors.dim(
      `The average of the partitions' averages would be ${whole.format(Math.floor(wrong))}: four of the eight partitions\n` +
        'hold nine tenths of the numbers, and would weigh no more than the other four.',
    ),
  )
}

async function runExample<Answer>(
  { screen, mesh, inputs, signal }: DemoContext,
  example: ExampleJob<Answer>,
): Promise<void> {
  screen.say()
  screen.say(colors.bold(example.title))
  screen.say(example.explanation)
  screen.quote(sourceOf(example.source ?? example.job))
  const startMs = performance.now()
  using _ = showProgress(screen, mesh)
  const answer = await raceAbort(example.job(mesh), signal)
  const tookMs = performance.now() - startMs
  screen.say(example.show(answer))
  screen.check('matches a plain loop in one process', answer, example.expected(inputs), tookMs)
}

/** Shows the count of finished tasks, on a terminal. */
export function showProgress(screen: Screen, mesh: Mesh): Disposable {
  return mesh.onJobEvent(event => {
    if (event.type !== 'progress') return
    const { done, tasks } = totalOf(event.progress.stages)
    screen.progress(`${done} of ${tasks} tasks done …`)
  })
}

export function totalOf(stages: readonly { tasks: number; done: number }[]): { tasks: number; done: number } {
  let tasks = 0
  let done = 0
  for (const stage of stages) {
    tasks += stage.tasks
    done += stage.done
  }
  return { tasks, done }
}

/** The source text of a function's body, dedented. */
function sourceOf(job: (mesh: Mesh) => unknown): string {
  const [first = '', ...others] = job
    .toString()
    .replace(/^(?:async )?\(?mesh\s*\)?\s*=>\s*/, '')
    .split('\n')
  const isBlock = first === '{'
  const body = isBlock ? others.slice(0, -1) : others
  const margin = Math.min(...body.map(line => line.search(/\S/)))
  const moved = body.map(line => (isBlock ? '' : '  ') + line.slice(margin))
  return (isBlock ? moved : [first, ...moved]).join('\n')
}
