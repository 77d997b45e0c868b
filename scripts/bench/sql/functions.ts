import assert from 'node:assert/strict'
import { join } from 'node:path'
import { udf } from '../../../src/index.ts'
import { tempFolder } from '../../../test/support/temp-folder.ts'
import { BenchMesh, CHECKOUT, type Build } from '../bench-mesh.ts'
import { interleaved, ms, type Figures } from '../figures.ts'
import { onRelease, PREVIOUS_RELEASE } from '../releases/previous-release.ts'
import { SqlClient } from '../releases/sql-client.ts'
import { processorSeconds } from '../support/processor-time.ts'
import { Judge } from '../tpch/judge.ts'
import { bestItems } from './best-items.ts'

interface FunctionsOptions {
  rows: number[]
  rounds: number
  /** Whether the release runs too. */
  baseline: boolean
}

const FUNCTIONS = {
  item: udf('VARCHAR', (url: string) => url.split('?')[0]!),
  tail: udf('VARCHAR', (id: string) => id.slice(-4)),
  is_buy: udf('BOOLEAN', (kind: string) => kind === 'buy'),
  euros: udf('DOUBLE', (cents: number) => cents / 100),
}

/** Each call of a function, and the same with DuckDB's own. */
const ITEM = { ours: 'item(url)', theirs: `split_part(url, '?', 1)` }
const QUERIES = [
  {
    name: 'text to text',
    ...ITEM,
    query: (call: string) => `select count(distinct ${call}) as n from events`,
  },
  {
    name: 'unique text to text',
    ours: 'tail(id)',
    theirs: 'id[-4:]',
    query: (call: string) => `select count(distinct ${call}) as n from events`,
  },
  {
    name: 'filter on text',
    ours: 'is_buy(kind)',
    theirs: `kind = 'buy'`,
    query: (call: string) => `select sum(cents) as n from events where ${call}`,
  },
  {
    name: 'number to number, grouped',
    ours: 'euros(cents)',
    theirs: 'cents / 100',
    query: (call: string) =>
      `select count(s) as n, sum(round(100 * s)) as cents from (select sum(${call}) as s from events group by "user")`,
    atMost: 1.5,
  },
]
const TARGET = 4
const RDD_TARGET = 0.25
const options = { tuning: { reuse: false } }

/** Queries that call JavaScript functions, beside the same with DuckDB's own functions, and beside a detour through an RDD. */
export async function functions(
  figures: Figures,
  { rows, rounds, baseline }: FunctionsOptions,
): Promise<void> {
  for (const count of rows) {
    await using folder = await tempFolder('functions')
    const file = join(folder.path, 'events.parquet')
    await generateEvents(file, count)
    await using bench = await meshWith(file, CHECKOUT)
    bench.mesh.registerTable('events', '/events.parquet')
    const contest = { figures, rounds, title: `${count.toLocaleString('en')} rows` }
    const ours = (sql: string) => bench.mesh.sql(sql, { ...options, functions: FUNCTIONS })
    const theirs = (sql: string) => bench.mesh.sql(sql, options)

    for (const { name, query, atMost = TARGET, ...calls } of QUERIES) {
      await compare(contest, name, atMost, {
        ours: { bench, run: () => ours(query(calls.ours)).collect() },
        theirs: { bench, name: "DuckDB's function", run: () => theirs(query(calls.theirs)).collect() },
      })
    }

    const withItem = (call: string): string => `select *, ${call} as item from events`
    const answer = async (): Promise<unknown> => {
      const rowsSaved = await theirs(`select count(*), sum(hash(id, item)) from '/saved'`).collect()
      await bench.mesh.fs.rm('/saved', { recursive: true, skipTrash: true })
      return rowsSaved
    }
    await compare(contest, 'a new column, saved', TARGET, {
      ours: { bench, answer, run: () => ours(withItem(ITEM.ours)).saveAsParquet('/saved') },
      theirs: {
        bench,
        answer,
        name: "DuckDB's function",
        run: () => theirs(withItem(ITEM.theirs)).saveAsParquet('/saved'),
      },
    })

    if (!baseline) continue
    await onRelease(async build => {
      await using old = await meshWith(file, build)
      using client = await SqlClient.start(old)
      await client.call('registerTable', 'events', '/events.parquet')
      await compare(contest, 'SQL → function → SQL', RDD_TARGET, {
        ours: {
          bench,
          run: () => ours(bestItems(`(select item(url) as item, cents from events)`)).collect(),
        },
        theirs: {
          bench: old,
          name: `an RDD in ${PREVIOUS_RELEASE.version}`,
          run: () => client.call('bestItemsThroughRdd'),
        },
      })
    })
  }
}

interface Contender {
  bench: BenchMesh
  run: () => Promise<unknown>
  /** Fetches the answer after a run that returns none. It is not timed. */
  answer?: () => Promise<unknown>
}

async function compare(
  { figures, rounds, title }: { figures: Figures; rounds: number; title: string },
  name: string,
  atMost: number,
  { ours, theirs }: { ours: Contender; theirs: Contender & { name: string } },
): Promise<void> {
  const answers: unknown[] = []
  const processorMs = async ({ bench, run, answer }: Contender): Promise<number> => {
    let result: unknown
    const seconds = await processorSeconds(bench, async () => (result = await run()))
    answers.push(answer === undefined ? result : await answer())
    assert.deepEqual(answers.at(-1), answers[0], `the answers of "${name}" differ`)
    return 1000 * seconds
  }
  const spent = await interleaved(rounds, {
    ours: () => processorMs(ours),
    theirs: () => processorMs(theirs),
  })
  figures.add({
    name: `functions, ${title}, ${name}`,
    value: `${ms(spent.ours)} of processor`,
    against: `${theirs.name} ${ms(spent.theirs)}`,
    score: spent.ours / spent.theirs,
    target: { atMost },
  })
}

async function meshWith(file: string, build: Build): Promise<BenchMesh> {
  await using stack = new AsyncDisposableStack()
  const bench = stack.use(await BenchMesh.start({ peers: 3, workers: 1, memory: '2gb', build }))
  await bench.mesh.fs.upload(file, '/events.parquet')
  stack.move()
  return bench
}

/** Events of a shop with 50,000 users and 5,000 items. Nearly all URLs differ, so a function cannot run on a dictionary. */
async function generateEvents(file: string, count: number): Promise<void> {
  using duck = await Judge.open(2)
  await duck.run(
    `copy (
      select md5(i::text) as id, 'user-' || hash(i, 1) % 50000 as "user",
        ['view', 'view', 'click', 'cart', 'buy'][1 + (hash(i, 2) % 5)::int] as kind,
        ['DE', 'FR', 'JP', 'NO', 'US'][1 + (hash(i, 3) % 5)::int] as country,
        concat('/shop/item/', hash(i, 4) % 5000, '?ref=', hash(i, 5) % 100000) as url,
        1700000000000 + 250 * i as ts, (hash(i, 6) % 20000)::int as cents
      from range(${count}) t(i)) to $1`,
    [file],
  )
}
